package job

import (
	"errors"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/observe"
)

// The messages between a call of Once and the throttle of its batcher.
type (
	// firstRead is the first request of a call. The throttle may hold it back.
	firstRead struct{ request *backend.ReadNotesRequest }
	// throttled tells a call that the throttle counts it, and needs its callEnded.
	throttled struct{ waits bool }
	// recordBegan says that the function of a call has succeeded.
	recordBegan struct{ call actor.Ref }
	// callEnded follows throttled or recordBegan.
	callEnded struct {
		call     actor.Ref
		recorded bool // the store has confirmed a record of the call
	}
	// keepTrying tells a call whose record is late that the store is working off such records.
	keepTrying struct{}

	checkThrottle struct{}
)

const (
	// minWindow is the number of calls that may be under way even if the store confirms no record.
	minWindow = 16
	// oldestEvery says how often the call that has waited longest is let in, instead of the newest.
	oldestEvery = 16
	// backlogShare is the part of the window that calls may fill that have waited for over a
	// Timeout. The rest stays free for new calls, which are then served promptly as soon as the
	// load is normal.
	backlogShare = 0.5
)

var errOverloaded = errors.New("simba: the store is behind with the records of finished work, so new work waits")

// throttle is the part of the batcher that makes new calls of Once wait while the store is behind
// with their records. Work that ran meanwhile could not be recorded in time, and would run again.
//
// It is off until a record is late, which means that it has taken more than a Timeout. It then
// allows a window of calls: as many as the store has recently recorded in half of a Timeout. The
// window grows with each record that is in time. Most places go to the newest caller, which has the
// most time left, so that the store's effort is not spent on callers that are about to give up.
//
// Invariant: a call is in at most one of the three lists. The timer runs while the throttle is on
// or a call records.
type throttle struct {
	BatcherConfig
	window float64 // 0 while the throttle is off

	waiting   callList
	starting  callList // let in less than a Timeout ago; after that, a call is not counted
	recording callList
	admitted  int // calls that have waited

	timer  actor.Timer // ends the period, which is half of a Timeout; or nil
	period throttlePeriod
	rate   float64 // records per period, on average
}

// throttlePeriod is what has happened since the last check.
type throttlePeriod struct {
	recorded     int
	recordedLate bool
	hadWaiters   bool
}

func (t *throttle) isOn() bool { return t.window > 0 }

func (t *throttle) underWay() float64 { return float64(t.starting.len() + t.recording.len()) }

func (t *throttle) hasRoom() bool { return t.underWay() < t.window }

// hasOnlyBacklog reports whether each waiting call has waited for over a Timeout. There must be
// one.
func (t *throttle) hasOnlyBacklog(ctx actor.Context) bool {
	return ctx.Now().Sub(t.waiting.newest().since) > t.Timeout
}

// arrive takes the first read of a call while the throttle is on. [throttle.next] returns it.
func (t *throttle) arrive(ctx actor.Context, read *backend.ReadNotesRequest) {
	waits := !t.hasRoom()
	if waits && !t.period.hadWaiters {
		t.period.hadWaiters = true
		t.Sink(observe.StoreWarning{Cause: "overload", Text: "the store is behind with the records of finished work, " +
			"so new calls of Once wait; lower the load, or give the store more capacity"})
	}
	ctx.Send(read.ReplyTo, throttled{waits})
	t.waiting.add(listedCall{ref: read.ReplyTo, since: ctx.Now(), read: read})
}

// next lets a waiting call in, and returns its read. It returns nil if no call may begin.
func (t *throttle) next(ctx actor.Context) *backend.ReadNotesRequest {
	if t.waiting.len() == 0 || !t.hasRoom() {
		return nil
	}
	if t.hasOnlyBacklog(ctx) && t.underWay() >= t.window*backlogShare {
		return nil
	}
	t.admitted++
	call := t.waiting.newest()
	if t.admitted%oldestEvery == 0 {
		call = t.waiting.oldest()
	}
	t.waiting.remove(call.ref)
	t.starting.add(listedCall{ref: call.ref, since: ctx.Now()})
	return call.read
}

func (t *throttle) recordBegan(ctx actor.Context, call actor.Ref) {
	t.starting.remove(call)
	t.recording.add(listedCall{ref: call, since: ctx.Now()})
	if t.timer == nil {
		t.timer = ctx.After(t.Timeout/2, checkThrottle{})
	}
}

func (t *throttle) callEnded(ctx actor.Context, m callEnded) {
	t.waiting.remove(m.call)
	t.starting.remove(m.call)
	call, wasRecording := t.recording.remove(m.call)
	if !wasRecording || !m.recorded {
		return
	}
	t.period.recorded++
	if !t.isOn() {
		return
	}
	switch took := ctx.Now().Sub(call.since); {
	case took > t.Timeout:
		t.period.recordedLate = true
	case t.waiting.len() == 0: // the window is large enough
	case took < t.Timeout/8, took < t.Timeout/4 && !t.hasOnlyBacklog(ctx):
		t.window++
	case took < t.Timeout/2 && !t.hasOnlyBacklog(ctx):
		t.window += 1.0 / 8
	default: // the store may be far away instead of busy
		t.window += 1.0 / 64
	}
}

// check ends a period, and adapts the window.
func (t *throttle) check(ctx actor.Context) {
	cutoff, period := ctx.Now().Add(-t.Timeout), t.period
	t.rate, t.period = (t.rate+float64(period.recorded))/2, throttlePeriod{}
	for t.starting.len() > 0 && t.starting.oldest().since < cutoff {
		t.starting.remove(t.starting.oldest().ref)
	}
	switch {
	case period.recordedLate, t.recording.len() > 0 && t.recording.oldest().since < cutoff:
		t.window = max(minWindow, t.rate, t.window*3/4)
	case t.waiting.len() == 0 && !period.hadWaiters:
		t.window, t.starting = 0, callList{}
	case t.recording.len() == 0 && t.waiting.len() > 0 && t.underWay() >= t.window*backlogShare:
		t.window *= 2 // the functions take long, so no record shows how busy the store is
	}
	if period.recordedLate {
		for call := range t.recording.all {
			ctx.Send(call.ref, keepTrying{})
		}
	}
	t.timer = nil
	if t.isOn() || t.recording.len() > 0 {
		t.timer = ctx.After(t.Timeout/2, checkThrottle{})
	}
}
