package sim

import (
	"cmp"
	"errors"
	"sync/atomic"

	"github.com/simba-go/simba/internal/job/crashloop"
	"github.com/simba-go/simba/observe"
)

// noteOutage records when the process could not keep its session, as a real client does.
func (c *Client) noteOutage(e observe.Event) {
	switch e.(type) {
	case observe.SessionSuspended, observe.SessionEnded, observe.OpenFailed:
		c.lastOutage.Store(c.wallNanos())
	}
}

// crashesPart returns the part of an election for [UserCode.CrashBackoff]. member is nil unless name
// is a partition.
func (c *Client) crashesPart(name string, member *Group) *crashloop.Config {
	survived, leaving := new(atomic.Uint64), c.departure
	if member != nil {
		member.survived[name] = cmp.Or(member.survived[name], survived)
		survived, leaving = member.survived[name], &member.departure
	}
	return &crashloop.Config{
		Env:        c.jobEnv(),
		Wall:       c.wallNanos,
		LastOutage: c.lastOutage,
		Survived:   survived,
		AfterClose: leaving.afterFunc,
		IsPanic:    func(err error) bool { return errors.Is(err, errTaskPanicked) },
		Delayed:    func(observe.TaskDelayed) {}, // the sink gets the event too
		Log:        func(crashloop.Unrecorded) {},
	}
}

// A departure is the moment at which a process begins to close, or a member begins to leave.
type departure struct {
	hasBegun bool
	waiting  []func()
}

func (d *departure) begin() {
	d.hasBegun = true
	for _, call := range d.waiting {
		call()
	}
}

// afterFunc is like context.AfterFunc, but starts no goroutine.
func (d *departure) afterFunc(f func()) (stop func() bool) {
	pending := true
	stop = func() bool {
		stopped := pending
		pending = false
		return stopped
	}
	call := func() {
		if stop() {
			f()
		}
	}
	if d.hasBegun {
		call()
	} else {
		d.waiting = append(d.waiting, call)
	}
	return stop
}
