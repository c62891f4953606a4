//deterministic:ignore it runs simulations on all processors

package swarm

import (
	"context"
	"errors"
	"fmt"
	"runtime"
	"sync"
	"sync/atomic"
	"time"

	"github.com/simba-go/simba/sim"
)

// Most seeds have three clients with elections, locks and schedules. Others have up to 30 clients
// with many locks, or groups, jobs, sets with differing lists, limiters, semaphores and read-write locks. In
// seven of eight seeds, elections have all the parts that they have in a program, including the
// gate for operators; the others are those of Lead.
//
// The sizes of semaphores and the steps of limiters lie on both sides of the constants in their
// code, and their callers use OrLocal and WaitAtMost.
//
// Each class of faults occurs in half of the seeds, because some faults hide others. In the end the
// faults stop, and everything must recover: sessions open, each name gets a leader, all calls
// return, and one dropped renewal costs no term.

// Sweep runs random simulations with many seeds, several at once, until one of them
// violates an invariant.
type Sweep struct {
	From  uint64 // the first seed
	Seeds uint64 // the number of seeds
	// Workers is the number of simulations at once; zero means one per processor.
	Workers int
	// Twice runs each simulation twice and compares the hashes.
	//
	// They cover the order and types of all messages, and the contents of those between sessions,
	// elections, locks and the store.
	Twice bool
	// Config is the configuration of all simulations; nil means the zero value.
	Config *Config
}

// Result is the result of a sweep.
type Result struct {
	Seeds    uint64        // the number of simulations that have run
	Events   uint64        // the number of messages and timers that actors have handled
	Virtual  time.Duration // total virtual time
	Occurred sim.Counts    // how often each situation occurred
	// Failure is the failure with the smallest seed, or nil. Simulations with larger seeds
	// may not have run.
	Failure *Failure
}

// Failure is a simulation that failed.
type Failure struct {
	Seed uint64 // of the simulation
	Err  error  // a [*sim.Violation] or a [*DivergedError]
}

// DivergedError is the error of a seed that gave two different simulations, so that
// something other than the seed must have influenced them.
type DivergedError struct {
	Seed          uint64 // of both simulations
	First, Second uint64 // their hashes
}

// Error names the seed and both hashes.
func (e *DivergedError) Error() string {
	return fmt.Sprintf("swarm: two simulations with seed %d differ, with the hashes %x and %x: some code depends on a clock, a random source or the order of a map",
		e.Seed, e.First, e.Second)
}

// chunk is the number of seeds that a worker takes at a time.
const seedsPerChunk = 32

// Run runs the sweep. It calls progress with the result so far after each few seeds, and
// never from two goroutines at once; progress may be nil. If ctx ends, Run returns the result
// so far and the error of ctx.
func (s Sweep) Run(ctx context.Context, progress func(Result)) (Result, error) {
	if s.Config == nil {
		s.Config = &Config{}
	}
	r := &sweepRun{Sweep: s, progress: progress}
	r.end.Store(s.Seeds)
	workers := s.Workers
	if workers <= 0 {
		workers = runtime.GOMAXPROCS(0)
	}
	var wg sync.WaitGroup
	for range workers {
		wg.Go(func() { r.work(ctx) })
	}
	wg.Wait()
	return r.result, ctx.Err()
}

type sweepRun struct {
	Sweep
	progress func(Result)
	next     atomic.Uint64 // the offset of the next seed to run
	end      atomic.Uint64 // the offset after the last seed to run

	mu     sync.Mutex
	result Result
}

func (r *sweepRun) work(ctx context.Context) {
	for ctx.Err() == nil {
		from := r.next.Add(seedsPerChunk) - seedsPerChunk
		var part Result
		for i := from; i < min(from+seedsPerChunk, r.end.Load()) && part.Failure == nil; i++ {
			part.runSeed(*r.Config, r.From+i, r.Twice)
		}
		if part.Seeds == 0 {
			return
		}
		r.merge(&part)
	}
}

// runSeed runs the simulation of a seed and adds its result.
func (f *Result) runSeed(config Config, seed uint64, twice bool) {
	s := config.New(sim.Random(seed), nil)
	err := s.Run()
	if twice {
		again := config.New(sim.Random(seed), nil)
		if againErr := again.Run(); again.Hash() != s.Hash() || (err == nil) != (againErr == nil) {
			err = errors.Join(&DivergedError{Seed: seed, First: s.Hash(), Second: again.Hash()}, err)
		}
	}
	f.Seeds++
	f.Events += s.Steps()
	f.Virtual += time.Duration(s.Now())
	f.Occurred.Add(&s.Monitor.Occurred)
	if err != nil {
		f.Failure = &Failure{seed, err}
	}
}

// merge adds the result of a chunk of seeds.
func (r *sweepRun) merge(part *Result) {
	r.mu.Lock()
	defer r.mu.Unlock()
	f := &r.result
	f.Seeds += part.Seeds
	f.Events += part.Events
	f.Virtual += part.Virtual
	f.Occurred.Add(&part.Occurred)
	if part.Failure != nil && (f.Failure == nil || part.Failure.Seed < f.Failure.Seed) {
		f.Failure = part.Failure
		r.end.Store(part.Failure.Seed - r.From)
	}
	if r.progress != nil {
		r.progress(*f)
	}
}
