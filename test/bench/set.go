package main

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/simba-go/simba/internal/testkit/testprocess"
)

// setReplicas is the number of processes that share a set of schedules.
const setReplicas = 3

// setRun has the figures of one set of schedules that loses two of its replicas.
type setRun struct {
	Entries int
	// Start ends when the jobs are spread evenly. Kill and Close end at the first moment at which
	// all jobs have a leader again.
	Start, Kill, Close setPhase
	CPU                time.Duration // of the server, from the kill to the end
	Calls              callCounts    // of all replicas and phases
}

// setPhase is the wait for the leaders of a set.
type setPhase struct {
	Took       time.Duration
	Leaderless int // jobs when the wait ended; above zero only if it has reached its deadline
}

// measureSet starts a store and the replicas of a set. It kills the busiest replica, and then
// closes the busier of the others. A set that does not start has only its first phase.
func measureSet(ctx context.Context, c config, storeName string, entries int) (r setRun, err error) {
	r.Entries = entries
	s, err := startPrepared(ctx, c, storeName)
	if err != nil {
		return r, err
	}
	defer func() { err = errors.Join(err, s.stop()) }()
	if s.sharedURL() == "" {
		return r, fmt.Errorf("processes cannot share the store %s", storeName)
	}
	cluster := &setCluster{entries: entries}
	defer cluster.stop()
	for range setReplicas {
		if err := cluster.start(s.sharedURL(), c.lease); err != nil {
			return r, err
		}
	}
	r.Start = cluster.await(ctx, 2*c.deadline, cluster.isSpread)
	if r.Start.Leaderless > 0 {
		r.Calls = cluster.callCounts()
		return r, ctx.Err()
	}
	sleep(ctx, c.settle)

	before, err1 := storeCPU(s, cluster)
	err2 := cluster.removeBusiest().kill()
	r.Kill = cluster.await(ctx, c.deadline, cluster.isLed)
	sleep(ctx, c.settle)

	closed := cluster.removeBusiest()
	err3 := closed.input.Close()
	r.Close = cluster.await(ctx, c.deadline, cluster.isLed)
	err4 := closed.wait()
	after, err5 := storeCPU(s, cluster)
	r.CPU, r.Calls = after-before, cluster.callCounts()
	return r, errors.Join(err1, err2, err3, err4, err5, ctx.Err())
}

// storeCPU returns for how long the server has computed. Without a server, the replicas do its work.
func storeCPU(s *store, cluster *setCluster) (total time.Duration, err error) {
	if s.server == nil {
		return cluster.cpu()
	}
	for server := s.server; server != nil; server = server.Storage() {
		cpu, _, err := testprocess.Usage(server.Pid())
		if err != nil {
			return 0, err
		}
		total += cpu
	}
	return total, nil
}
