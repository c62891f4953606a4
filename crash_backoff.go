package simba

import (
	"context"
	"sync/atomic"

	"github.com/simba-go/simba/internal/job/crashloop"
	"github.com/simba-go/simba/observe"
)

// CrashBackoff slows a task that keeps killing its process, for example because one message uses up
// the memory. Without it, such a task takes down one replica after another.
//
// It counts the starts of the task that were followed by neither a return nor a minute of work. From
// the third in a row, the next owner keeps the lease, and waits before the task: 40 to 80 s at first,
// and up to six minutes later. The pauses differ by name, so healthy partitions get away from a fatal
// one. The task is never given up. A step-down, as by simba stepdown, ends the wait.
//
// A task that runs for over a minute before each death is not slowed. Handovers, kills after
// [Client.Close] or [Group.Leave] has begun, and outages of the store that the next owner has noticed
// do not count. Neither does a panic on the task's own goroutine, which the process survives.
//
// It costs a few calls to the store in each term. If they fail or take more than a renew interval,
// the task starts anyway. It cannot be combined with [OnSchedule], where [Reliable] does the same.
func CrashBackoff() RunOption { return func(c *electionConfig) { c.crashBackoff = true } }

// crashConfig returns the part of an election for [CrashBackoff], or nil without that option.
func (c *Client) crashConfig(cfg *electionConfig) *crashloop.Config {
	if !cfg.crashBackoff {
		return nil
	}
	survived, leaving := cfg.survived, cfg.leaving
	if cfg.gate == nil { // a task of Run
		survived, leaving = new(atomic.Uint64), c.life.Closing
	}
	return &crashloop.Config{
		Env:        c.jobEnv(),
		Wall:       wallNanos,
		LastOutage: &c.lastOutage,
		Survived:   survived,
		AfterClose: func(f func()) func() bool { return context.AfterFunc(leaving, f) },
		IsPanic:    isPanic,
		Delayed:    func(e observe.TaskDelayed) { cfg.results.Delayed(e, crashloop.Probation) },
		Log:        func(e crashloop.Unrecorded) { c.events.Log(&cfg.about, e) },
	}
}

func isPanic(err error) bool {
	_, ok := err.(*PanicError)
	return ok
}
