package main

import (
	"context"
	"errors"
	"sync/atomic"
	"time"
)

// These workloads read the server's CPU time and memory from Linux's /proc. "clients/core" is the
// number of clients that would fill a core, and "KB/client" the growth of the server's memory. "%
// late" counts renewals more than half a lease duration apart. 10,000 clients need two free cores,
// and are skipped on ZooKeeper, whose client reserves 3 MB per session.

// processes is how many sets of connections the clients of the measurement clients share. A server cannot carry a set for each of 10,000
// clients on a small machine.
const processes = 100

// clients measures what it costs a server that n clients hold a lock each, and do nothing else.
func clients(n int) func(context.Context, config, *store, library) (figures, error) {
	return func(ctx context.Context, c config, s *store, l library) (figures, error) {
		idle, err := usageOf(s.server)
		if err != nil {
			return nil, err
		}
		var renewals, late atomic.Int64
		o := s.options()
		o.sessions = n / processes
		o.renewed = func(interval time.Duration) {
			renewals.Add(1)
			if interval > o.lease/2 { // instead of a third
				late.Add(1)
			}
		}
		locks, closeAll, err := openClients(ctx, l, o, processes)
		if err != nil {
			return nil, err
		}
		unlockAll, err := lockAll(ctx, locks, n)
		sleep(ctx, c.observe/4) // until the work of the beginning is done

		before, err1 := usageOf(s.server)
		renewals.Store(0)
		late.Store(0)
		calls, err2 := callsPerSecond(ctx, c, s)
		after, err3 := usageOf(s.server)
		cores := (after.cpu - before.cpu).Seconds() / c.observe.Seconds()
		f := figures{
			callsPerSec:   calls,
			"% of a core": 100 * cores,
			"connections": after.connections,
			"KB/client":   (after.memory - idle.memory) / 1000 / float64(n),
		}
		if cores > 0 {
			f["clients/core"] = float64(n) / cores
		}
		if all := renewals.Load(); all > 0 { // not all libraries tell
			f["% late"] = 100 * float64(late.Load()) / float64(all)
		}
		return f, errors.Join(err, err1, err2, err3, unlockAll(), ctx.Err(), closeAll())
	}
}
