package main

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"sync"
	"syscall"
	"time"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/internal/testkit/testprocess"
	"github.com/simba-go/simba/test/chaos/deployment"
)

// storyReplica is a client in this process, with the schedules and the lock, and a process of simba
// cron.
type storyReplica struct {
	*story
	label   string
	store   deployment.Store
	client  *simba.Client
	cron    *testprocess.Child // nil until startJobs
	journal *journal

	ctx     context.Context // ends with the replica
	cancel  context.CancelFunc
	running sync.WaitGroup
}

// connect starts a replica that has no work yet.
func (s *story) connect() *storyReplica {
	s.connected++
	r := &storyReplica{story: s, label: fmt.Sprint("replica-", s.connected)}
	logger := slog.New(slog.NewTextHandler(&s.log, nil)).With("replica", r.label)
	must(s, persist(s.Context(), stagePatience, func(ctx context.Context) (err error) {
		if r.store, err = s.d.Open(ctx); err != nil {
			return err
		}
		r.client, err = simba.Open(ctx, r.store, simba.WithLease(storyLease), simba.WithLabel(r.label), simba.WithLogger(logger))
		if err != nil {
			r.store.Close()
		}
		return err
	}))
	r.ctx, r.cancel = context.WithCancel(context.Background())
	s.replicas = append(s.replicas, r)
	file, err := os.CreateTemp(s.dir, "")
	must(s, err)
	r.journal = &journal{file: file}
	return r
}

func (r *storyReplica) startJobs() {
	// The tick is a multiple of the interval, and so the only one within an hour.
	times := fmt.Sprintf("@every %ds", rareInterval(r.tick))
	for name, options := range map[string][]simba.ScheduleOption{defaultJob: nil, reliableJob: {simba.Reliable()}} {
		switch r.row.tick {
		case tickInJitter:
			options = append(options, simba.Jitter(storyJitter))
		case tickForPermit:
			options = append(options, simba.LimitRuns(storyLimit, 1))
		}
		schedule, err := r.client.Schedule(name, simba.Cron(times, "UTC"), func(ctx context.Context, _ *simba.Term) error {
			return r.noteRun(name, simba.TickOf(ctx).Time)
		}, options...)
		must(r, err)
		r.running.Go(func() {
			for ; r.ctx.Err() == nil; time.Sleep(20 * time.Millisecond) {
				if t := schedule.Term(); t != nil && t.Valid() {
					r.hold(r.ctx, t)
				}
			}
		})
	}

	crontab := filepath.Join(r.dir, r.label+".crontab")
	settings := "name=line"
	if r.row.tick.isWaiting() {
		settings += " jitter=" + storyJitter.String()
	}
	line := fmt.Sprintf("# simba: %s\n%s echo %s $SIMBA_TICK >>'%s'\n", settings, times, cronJob, r.runsPath())
	must(r, os.WriteFile(crontab, []byte(line), 0o600))
	cmd := r.command(context.Background(), "cron", "--failover", "--name=shop", "--tz=UTC", "--id="+r.label, "--log-level=info", crontab)
	cmd.Stderr = &r.log
	var err error
	r.cron, err = testprocess.Launch(cmd)
	must(r, err)
}

// holdLongLease starts a process that holds a lock with a lease of an hour, and makes no other call.
// The result ends it, and checks that it has kept the lock.
func (s *story) holdLongLease() (end func()) {
	store, err := s.d.Open(s.Context())
	must(s, err)
	logger := slog.New(slog.NewTextHandler(&s.log, nil)).With("replica", "long")
	client, err := simba.Open(s.Context(), store, simba.WithLease(time.Hour), simba.WithLabel("long"), simba.WithLogger(logger))
	must(s, err)
	lock, err := client.Lock(s.Context(), "export")
	must(s, err)
	return func() {
		if !lock.Valid() {
			s.Error("the process with the long lease has lost its lock")
		}
		ctx, cancel := context.WithTimeout(context.Background(), storyLease)
		defer cancel()
		client.Close(ctx) // the store may be down
		store.Close()
	}
}

// contend keeps the lock whenever the replica gets it.
func (r *storyReplica) contend() {
	r.running.Go(func() {
		for ; r.ctx.Err() == nil; time.Sleep(100 * time.Millisecond) {
			// The judge notices calls that keep failing, because the lock then has no holder.
			r.client.WithLock(r.ctx, storyLock, func(ctx context.Context, t *simba.Term) error {
				r.hold(ctx, t)
				return nil
			})
		}
	})
}

func (r *storyReplica) hold(ctx context.Context, t *simba.Term) {
	if err := r.journal.hold(ctx, t, time.Hour); err != nil {
		r.Error(err)
	}
}

// awaitGrant asks for unused names until it gets one, or its patience ends.
func (r *storyReplica) awaitGrant() (withheld bool) {
	attempt := 0
	persist(r.ctx, stagePatience, func(ctx context.Context) error {
		attempt++
		_, err := r.client.TryLock(ctx, fmt.Sprint(r.label, ".", attempt)) // the client's end releases it
		withheld = withheld || errors.As(err, new(*backend.WithheldError))
		return err
	})
	return withheld
}

// stop ends the replica as a deployment does.
func (r *storyReplica) stop() {
	if r.cron != nil {
		r.cron.Cmd.Process.Signal(syscall.SIGTERM) // fails if the process has ended
		select {
		case <-r.cron.Ended:
		case <-time.After(stagePatience):
			r.Error("simba cron has not ended after SIGTERM")
		}
	}
	r.cancel()
	ctx, cancel := context.WithTimeout(context.Background(), storyLease)
	defer cancel()
	r.client.Close(ctx) // leases that it cannot release expire
	r.kill()
}

// kill ends the replica without a chance to release anything.
func (r *storyReplica) kill() {
	if r.cron != nil {
		r.cron.Kill()
	}
	r.store.Close()
	r.cancel()
	r.dying.Go(func() { // Close waits for the store, for up to a lease duration
		r.client.Close(r.ctx)
		r.running.Wait()
		r.journal.file.Close()
	})
}
