package main

import (
	"context"
	"errors"
	"slices"
	"strconv"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/simba-go/simba/internal/testkit/proxy"
)

var measurements = map[string]measurement{
	"alone":        {run: busy{1, 1, 1, 0}.run, clients: 1},
	"names":        {run: busy{1, goroutines, goroutines, 0}.run, clients: 1},
	"names256":     {run: busy{1, manyGoroutines, manyGoroutines, 0}.run, clients: 1},
	"fresh":        {run: busy{1, goroutines, newNames, 0}.run, clients: 1},
	"hot1":         {run: busy{4, 16, 1, 0}.run, waits: true, clients: 4},
	"hot20":        {run: busy{4, 64, 20, 0}.run, waits: true, clients: 4},
	"work":         {run: busy{4, 8, 20, 5 * time.Millisecond}.run, waits: true, clients: 4},
	"work50":       {run: busy{4, 8, 20, 50 * time.Millisecond}.run, waits: true, clients: 4},
	"command":      {run: command, commands: true, clients: 1},
	"contend":      {run: contend, waits: true, clients: contenders},
	"queue8":       {run: queue(8), waits: true, clients: 9},
	"queue10":      {run: queue(10), waits: true, clients: 11},
	"queue100":     {run: queue(100), waits: true, clients: 101, rounds: 3},
	"queue1000":    {run: queue(1000), waits: true, clients: 1001, rounds: 1},
	"unlock":       {run: takeover(nil), waits: true, clients: 2 * owners, rounds: 1},
	"killed":       {run: takeover(kill), waits: true, server: true, clients: 2 * owners, rounds: 1, together: true},
	"cutoff":       {run: takeover((*proxy.Proxy).Stall), waits: true, server: true, clients: 2 * owners, rounds: 1, together: true},
	"crash":        {run: crash, onlySimba: true, processes: true, clients: 2, rounds: 1},
	"held1":        {run: held(1), lease: true, clients: 1, rounds: 1},
	"held100":      {run: held(100), lease: true, clients: 1, rounds: 1},
	"held10000":    {run: held(10_000), lease: true, clients: 1, rounds: 1},
	"clients100":   {run: clients(100), lease: true, server: true, clients: processes, rounds: 1},
	"clients1000":  {run: clients(1000), lease: true, server: true, clients: processes, rounds: 1},
	"clients10000": {run: clients(10_000), lease: true, server: true, clients: processes, rounds: 1},
	"million":      {run: million, onlySimba: true, clients: 1, rounds: 1},
	"once":         {run: newKeys, once: true, clients: 1},
	"keys":         {run: millionKeys, once: true, onlySimba: true, clients: 1, rounds: 1},
	"cron":         {run: cron, onlySimba: true, server: true, processes: true, clients: cronProcesses, rounds: 1},
	"ticks":        {run: ticks, once: true, onlySimba: true, clients: 1, rounds: 1},

	"reqlocks":      requests{"locks", 120, 50 * time.Millisecond}.measurement(),
	"reqhot":        requests{"hot", 20, 5 * time.Millisecond}.measurement(),
	"reqread":       requests{"read", 120, 50 * time.Millisecond}.measurement(),
	"reqmixed":      requests{"mixed", 20, 25 * time.Millisecond}.measurement(),
	"reqfull":       requests{"full", 30, 50 * time.Millisecond}.measurement(),
	"reqover":       requests{"overloaded", 200, 50 * time.Millisecond}.measurement(),
	"reqpermits":    requests{"permits", 120, 50 * time.Millisecond}.measurement(),
	"reqpermits600": requests{"permits", 600, 50 * time.Millisecond}.measurement(),

	"ratehot":     rateLoad{rate{100, time.Second, 20}, 4, false}.measurement(),
	"ratehot1000": rateLoad{rate{1000, time.Second, 200}, 4, false}.measurement(),
	"rateopen":    rateLoad{rate{1_000_000, time.Second, 1_000_000}, 4, false}.measurement(),
	"ratenew":     rateLoad{rate{100, time.Second, 20}, 1, true}.measurement(),
	"rateusers":   rateLoad{rate{100, time.Second, 20}, 32, true}.measurement(),
	"ratequotas":  rateLoad{rate{1000, 24 * time.Hour, 1000}, 32, true}.measurement(),
	"ratekeys":    {run: manyRateKeys, limiters: true, clients: 1, rounds: 1},

	"fleetonce3":    fleet{3, completeKey}.measurement(),
	"fleetonce20":   fleet{20, completeKey}.measurement(),
	"fleetonce100":  fleet{100, completeKey}.measurement(),
	"fleetlocks3":   fleet{3, lockAndUnlock}.measurement(),
	"fleetlocks20":  fleet{20, lockAndUnlock}.measurement(),
	"fleetlocks100": fleet{100, lockAndUnlock}.measurement(),
	"fleetidle3":    fleet{3, nil}.measurement(),
	"fleetidle20":   fleet{20, nil}.measurement(),
	"fleetidle100":  fleet{100, nil}.measurement(),
}

// measurement is a use of locks that can be measured.
type measurement struct {
	// run measures a library for one turn.
	run       func(context.Context, config, *store, library) (figures, error)
	waits     bool // only for libraries that can wait for a name
	lease     bool // only for libraries whose locks have a lease
	server    bool // only for stores with a server
	onlySimba bool
	processes bool // only for stores that a second process can open
	once      bool // with the libraries for Once, and only for stores that have them
	limiters  bool // with the rate limiters, and only for stores that have them
	commands  bool // with the commands, and only for stores that have them
	requests  bool // with the versions of Simba, and only for stores that have them
	permits   bool // like requests, and with the other semaphores
	clients   int  // how many clients with connections of their own are open at the same time
	rounds    int  // the most turns of a library, because they are long; 0 means no limit
	together  bool // the libraries are measured at the same time, because they mostly wait

	variants []library // further uses of the working tree, which a store with its versions has
}

// of returns the libraries that are measured, beginning with Simba.
func (m measurement) of(s *store) []library {
	var libraries []library
	all := s.libraries
	switch {
	case m.once:
		all = s.once
	case m.limiters:
		all = s.limiters
	case m.commands:
		all = s.commands
	case m.requests && len(s.versions) == 0:
		return nil
	case m.permits:
		all = slices.Concat(s.versions, m.variants, s.semaphores)
	case m.requests:
		all = slices.Concat(s.versions, m.variants)
	}
	for i, l := range all {
		if i == 0 || !m.onlySimba && (l.waits || !m.waits) && (l.lease || !m.lease) {
			libraries = append(libraries, l)
		}
	}
	return libraries
}

// goroutines is how many goroutines lock names of their own.
const goroutines, manyGoroutines = 32, 256

// patience is how long a worker may wait for a name that the others have stopped to lock.
const patience = 5 * time.Second

func nameOf(i int) string { return "name-" + strconv.Itoa(i) }

// repeat lets workers call lock again and again. It returns their speed and the number of locks of each worker, which do not
// include the time in which they warm up. A worker that waits for a name when the turn ends gets it within patience. Otherwise, the library has
// forgotten to wake it, and counts as stuck.
func repeat(ctx context.Context, c config, s *store, workers int, lock func(ctx context.Context, worker int) error) (figures, []float64, error) {
	callsBefore, err1 := s.calls(ctx)
	group, groupCtx := errgroup.WithContext(ctx)
	lockCtx, giveUp := context.WithCancel(groupCtx)
	defer giveUp()
	var stop atomic.Bool
	var stuck atomic.Int64
	counts := make([]atomic.Int64, workers)
	for i := range workers {
		group.Go(func() error {
			for !stop.Load() {
				if err := lock(lockCtx, i); err != nil {
					if lockCtx.Err() != nil && groupCtx.Err() == nil {
						stuck.Add(1)
						return nil
					}
					return err
				}
				counts[i].Add(1)
			}
			return nil
		})
	}
	read := func() (locks []float64, total float64) {
		for i := range counts {
			n := float64(counts[i].Load())
			locks, total = append(locks, n), total+n
		}
		return locks, total
	}
	sleep(groupCtx, c.turn/5)
	begun := time.Now()
	before, totalBefore := read()
	sleep(groupCtx, c.turn)
	locks, total := read()
	f := figures{}
	f.setSpeed(total-totalBefore, time.Since(begun))
	for i := range locks {
		locks[i] -= before[i]
	}

	stop.Store(true)
	defer time.AfterFunc(patience, giveUp).Stop()
	err2 := group.Wait()
	if n := stuck.Load(); n > 0 {
		f["stuck"] = float64(n)
	}
	calls, err3 := s.calls(ctx)
	_, total = read()
	f.setCalls(calls-callsBefore, total)
	return f, locks, errors.Join(err1, err2, err3)
}

// sleep pauses for a time, or until ctx is done.
func sleep(ctx context.Context, d time.Duration) {
	select {
	case <-ctx.Done():
	case <-time.After(d):
	}
}

// lockOnce locks a name, keeps it for a time, and unlocks it.
func lockOnce(ctx context.Context, lock lockFunc, name string, work time.Duration) error {
	unlock, err := lock(ctx, name)
	if err != nil {
		return err
	}
	if work > 0 {
		time.Sleep(work)
	}
	return unlock(ctx)
}

// forEach calls f with 0 to n-1, in this order, on several goroutines.
func forEach(n int, f func(i int) error) error {
	var group errgroup.Group
	var next atomic.Int64
	for range goroutines {
		group.Go(func() error {
			for {
				i := int(next.Add(1)) - 1
				if i >= n {
					return nil
				}
				if err := f(i); err != nil {
					return err
				}
			}
		})
	}
	return group.Wait()
}
