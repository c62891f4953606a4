// Package throttle makes new calls of Once wait while the store is behind with the records of
// finished work (ADR 59). The [Throttle] lives in the batcher of package notestore, which sees how
// long the store takes. The calls of package once send it the messages of this package.
package throttle

import (
	"errors"
	"fmt"
	"time"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/observe"
	"github.com/simba-go/simba/session"
)

// The messages between a call of Once and the throttle of its batcher. A call has up to two steps
// in which it waits for the store: its start, until it has an answer for its key, and its record.
type (
	// FirstRead is the first request of a call. The throttle may hold it back.
	FirstRead struct {
		Request *backend.ReadNotesRequest // goes on to the store
	}
	// Counted tells a call that the throttle counts its start, and needs its [StepEnded].
	Counted struct {
		WaitsFor error // nil if the call need not wait
	}
	// AttemptBegan says that a call that was not throttled asks for the lease of its key. Its start
	// counts from now on, so that a call for a complete key costs the throttle nothing.
	AttemptBegan struct {
		Call actor.Ref // the sender
	}
	// RecordBegan says that the function of a call has succeeded.
	RecordBegan struct {
		Call actor.Ref // the sender
	}
	// StepEnded follows [Counted], [AttemptBegan] or [RecordBegan].
	StepEnded struct {
		Call     actor.Ref // the sender
		Answered bool      // the store has done the step, so its duration shows how busy the store is
	}
	// KeepTrying tells a call whose record is late that the store is working off such records.
	KeepTrying struct{}

	checkThrottle struct{}
)

const (
	// minWindow is the number of calls that may be under way even if the store does no step.
	// So if it takes no writes at all, each process still runs some keys, which get ErrUnknown.
	minWindow = 8
	// oldestEvery says how often the call that has waited longest is let in, instead of the newest.
	oldestEvery = 16
	// backlogShare is the part of the window that calls may fill that have waited for over a
	// Timeout. The rest stays free for new calls, which are then served promptly as soon as the
	// load is normal.
	backlogShare = 0.5
	// overloadPeriods is how long the store must be behind before a warning. Catching up after an
	// outage takes less.
	overloadPeriods = 3
	// stepTrips is the number of round trips that a step may take on an idle store.
	stepTrips = 4
)

var errOverloaded = errors.New("simba: the store is behind with the records of finished work, so new work waits")

// Throttle is the part of the batcher that makes new calls of Once wait while the store is behind.
// More calls would only time out, and work that ran meanwhile could not be recorded.
//
// It is off until a step has taken a quarter of a Timeout. That is early enough to keep the calls
// to the store from timing out, which wastes what they have cost. It then allows a window of calls
// that wait for the store, at first as many as there are. A call does not count while its function
// runs, or while another process has its key. Prompt steps widen the window, and slow ones narrow
// it. Most places go to the newest caller, which has the most time left, so that the store's effort
// is not spent on callers that are about to give up.
//
// A step that takes only the round trips that it needs anyway is prompt, because fewer calls do not
// bring a distant store any closer.
//
// Invariant: a call is in at most one of waiting, starting and recording. The timer runs while the
// throttle is on or a call records.
//
// Calls wait before their first read, which would otherwise use up the store. A record is not given
// up while the store works off late records.
//
// Limits: each client decides for itself. Calls that began before the first slow answer all run, so
// a burst may take long to record. Slow functions begin in waves, because the window fills only
// with their records. A store that moves much further away while a client is open is treated as
// busy.
type Throttle struct {
	Timeout time.Duration            // of one call to the store
	Session func() *session.Snapshot // returns the state of the client's session; nil before it has one
	Sink    observe.Sink             // receives the warning about an overload

	window float64 // 0 while the throttle is off
	behind int     // periods with records, since the last one in which no new call had to wait

	writeErr error // of the batcher's last write; nil if that has succeeded

	roundTrip time.Duration // of the fastest call so far; 0 before the first

	waiting, starting, recording callList
	admitted                     int // calls that have waited

	timer  actor.Timer // ends the period, which is half of a Timeout; or nil
	period throttlePeriod
	rate   float64 // pairs of steps per period, on average
}

// throttlePeriod is what has happened since the last check.
type throttlePeriod struct {
	steps        int           // that the store has done
	recorded     bool          // one of those is a record
	slowest      time.Duration // of those
	recordedLate bool          // a record has taken over a Timeout
	recordedLong bool          // the same, even if round trips explain it
	hadWaiters   bool
}

// Receive handles the messages of this package, and reports whether msg is one. The batcher sends
// the read of a [FirstRead] itself while the throttle is off.
func (t *Throttle) Receive(ctx actor.Context, msg actor.Message) bool {
	switch m := msg.(type) {
	case FirstRead:
		t.arrive(ctx, m.Request)
	case AttemptBegan:
		t.starting.add(listedCall{ref: m.Call, since: ctx.Now()})
	case RecordBegan:
		t.recording.add(listedCall{ref: m.Call, since: ctx.Now()})
		t.planCheck(ctx)
	case StepEnded:
		t.stepEnded(ctx, m)
	case checkThrottle:
		t.check(ctx)
	default:
		return false
	}
	return true
}

// WriteEnded takes in the error of a write, or nil.
func (t *Throttle) WriteEnded(err error) { t.writeErr = err }

// IsOn reports whether the store is behind, so that new calls have to pass the throttle.
func (t *Throttle) IsOn() bool { return t.window > 0 }

func (t *Throttle) underWay() float64 { return float64(t.starting.len() + t.recording.len()) }

func (t *Throttle) hasRoom() bool { return t.underWay() < t.window }

// hasOnlyBacklog reports whether each waiting call has waited for over a Timeout. There must be
// one.
func (t *Throttle) hasOnlyBacklog(ctx actor.Context) bool {
	return ctx.Now().Sub(t.waiting.newest().since) > t.Timeout
}

// oldestRecord returns for how long the oldest record has been under way, or 0 if there is none.
func (t *Throttle) oldestRecord(ctx actor.Context) time.Duration {
	if t.recording.len() == 0 {
		return 0
	}
	return t.delayOf(ctx, t.recording.oldest())
}

// delayOf returns for how long a step has been under way, or 0 if its round trips explain that.
func (t *Throttle) delayOf(ctx actor.Context, call listedCall) time.Duration {
	if took := ctx.Now().Sub(call.since); took > stepTrips*t.roundTrip {
		return took
	}
	return 0
}

// CallTook takes in the duration of a successful call to the store.
func (t *Throttle) CallTook(d time.Duration) {
	if d = max(d, 1); t.roundTrip == 0 || d < t.roundTrip {
		t.roundTrip = d
	}
}

// arrive takes the first read of a call while the throttle is on. [Throttle.Next] returns it.
func (t *Throttle) arrive(ctx actor.Context, read *backend.ReadNotesRequest) {
	var answer Counted
	if !t.hasRoom() {
		t.period.hadWaiters = true
		answer.WaitsFor = t.causeOfWait()
	}
	ctx.Send(read.ReplyTo, answer)
	t.waiting.add(listedCall{ref: read.ReplyTo, since: ctx.Now(), read: read})
}

// causeOfWait tells a refusal from load. Records are written by the batcher, or with a release.
func (t *Throttle) causeOfWait() error {
	failures := []error{t.writeErr}
	if s := t.Session(); s != nil {
		failures = append(failures, s.FailedReleases.Err)
	}
	for _, err := range failures {
		if errors.Is(err, backend.ErrPermission) {
			return fmt.Errorf("simba: the store refuses the records of finished work, so new work waits: %w", err)
		}
	}
	return errOverloaded
}

// Next lets a waiting call in, and returns its read. It returns nil if no call may begin.
func (t *Throttle) Next(ctx actor.Context) *backend.ReadNotesRequest {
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

func (t *Throttle) stepEnded(ctx actor.Context, m StepEnded) {
	t.waiting.remove(m.Call)
	call, isStart := t.starting.remove(m.Call)
	isRecord := false
	if !isStart {
		call, isRecord = t.recording.remove(m.Call)
	}
	if !m.Answered || !isStart && !isRecord {
		return
	}
	took := t.delayOf(ctx, call)
	switch {
	case !t.IsOn() && took > t.Timeout/4 && t.underWay() >= minWindow:
		t.turnOn(ctx)
	case t.waiting.len() == 0: // the window is large enough
	case isStart: // a prompt start means nothing while records are stuck
		t.window += t.growth(ctx, max(took, t.oldestRecord(ctx)))
	default:
		t.window += t.growth(ctx, took)
	}
	if t.timer != nil {
		t.period.steps++
		t.period.recorded = t.period.recorded || isRecord
		t.period.slowest = max(t.period.slowest, took)
		t.period.recordedLate = t.period.recordedLate || isRecord && took > t.Timeout
		t.period.recordedLong = t.period.recordedLong || isRecord && ctx.Now().Sub(call.since) > t.Timeout
	}
}

func (t *Throttle) turnOn(ctx actor.Context) {
	t.window = max(minWindow, t.underWay())
	t.planCheck(ctx)
}

// growth returns by how much a step widens the window. With two steps for each call, 1/2 doubles
// the window each time that it is used.
func (t *Throttle) growth(ctx actor.Context, took time.Duration) float64 {
	switch {
	case took < t.Timeout/8:
		return 1.0 / 2
	case max(took, t.period.slowest) >= t.Timeout/2, t.hasOnlyBacklog(ctx):
		return 1.0 / 128 // the store may be far away instead of busy
	case took < t.Timeout/4:
		return 1.0 / 4
	}
	return 1.0 / 16
}

func (t *Throttle) planCheck(ctx actor.Context) {
	if t.timer == nil {
		t.timer = ctx.After(t.Timeout/2, checkThrottle{})
	}
}

// check ends a period, and adapts the window.
func (t *Throttle) check(ctx actor.Context) {
	period := t.period
	t.rate, t.period, t.timer = (t.rate+float64(period.steps)/2)/2, throttlePeriod{}, nil
	recordIsLate := period.recordedLate || t.oldestRecord(ctx) > t.Timeout
	if recordIsLate && !t.IsOn() {
		t.turnOn(ctx)
	}
	switch {
	case recordIsLate, t.IsOn() && period.slowest > t.Timeout*3/4:
		// The window narrows by a quarter, and stays between the calls that the store completes in
		// half of a Timeout and those that it completes in a whole one.
		t.window = max(minWindow, t.rate, min(2*t.rate, t.window*3/4))
	case t.waiting.len() == 0 && !period.hadWaiters && period.slowest <= t.Timeout/4:
		t.window = 0
	}
	switch {
	case !period.hadWaiters:
		t.behind = 0
	case period.recorded: // a store that records nothing is down, or refuses to write
		t.behind++
	}
	if t.behind >= overloadPeriods {
		t.Sink(observe.StoreWarning{Cause: "overload", Text: "the store is behind with the records of finished work, " +
			"so new calls of Once wait; lower the load, or give the store more capacity"})
	}
	if period.recordedLong {
		for call := range t.recording.all {
			ctx.Send(call.ref, KeepTrying{})
		}
	}
	if t.IsOn() || t.recording.len() > 0 {
		t.planCheck(ctx)
	}
}
