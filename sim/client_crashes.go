package sim

import (
	"sync/atomic"

	"github.com/simba-go/simba/internal/crashloop"
	"github.com/simba-go/simba/observe"
)

// noteOutage records when the process could not keep its session, as a real client does.
func (c *Client) noteOutage(e observe.Event) {
	switch e.(type) {
	case observe.SessionSuspended, observe.SessionEnded, observe.OpenFailed:
		c.lastOutage.Store(c.wallNanos())
	}
}

// outageForSchedules returns the time of the last outage, or nil without [Cluster.TracksOutages].
func (c *Client) outageForSchedules() *atomic.Int64 {
	if !c.cluster.TracksOutages {
		return nil
	}
	return c.lastOutage
}

// crashesPart returns the part of an election for [UserCode.CrashBackoff].
func (c *Client) crashesPart() *crashloop.Config {
	return &crashloop.Config{
		Env:        c.jobEnv(),
		Wall:       c.wallNanos,
		LastOutage: c.lastOutage,
		Survived:   new(atomic.Uint64),
		AfterClose: c.afterClose,
		IsPanic:    func(error) bool { return false },
		Delayed:    func(observe.TaskDelayed) {}, // the sink gets the event too
		Log:        func(crashloop.Unrecorded) {},
	}
}

// afterClose calls f when the current process begins to close, unless stop is called before that.
func (c *Client) afterClose(f func()) (stop func() bool) {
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
	if c.closing {
		call()
	} else {
		c.onClosing = append(c.onClosing, call)
	}
	return stop
}
