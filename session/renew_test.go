package session_test

import (
	"errors"
	"fmt"
	"math"
	"slices"
	"testing"
	"time"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/observe"
	"github.com/simba-go/simba/session"
	"github.com/simba-go/simba/term"
)

var errStore = errors.New("the store has failed")

// deadline returns the time between from and the session's deadline.
func (h *harness) deadline(from time.Duration) time.Duration {
	h.t.Helper()
	at, open := h.view.Load().Deadline.At()
	if !open {
		h.t.Fatal("the deadline has passed")
	}
	return at.Sub(h.node.Now()) + (time.Duration(h.Now()) - from)
}

func (h *harness) state() session.State { return h.view.Load().State }

// R1: the session sends one renewal per interval, however many leases it holds.
func TestOneRenewalForAllLeases(t *testing.T) {
	h := newOpenHarness(t)
	var leases []backend.Lease
	for i := range 50 {
		name := fmt.Sprint("n", i)
		h.win(name, 7)
		leases = append(leases, backend.Lease{Name: name, Token: 7})
	}
	for i := range 20 {
		h.runTo(0, time.Duration(i+1)*params.RenewInterval-1)
		wantNone[*backend.RenewRequest](h)
		h.RunFor(1)
		h.answerRenewal(takeRequest[*backend.RenewRequest](h), 1, leases...)
	}
	check(t, "leases", h.view.Load().Leases, 50)
	check(t, "sessions ended", len(eventsOf[observe.SessionEnded](h)), 0)
}

// R7, R8: the deadline counts from when the request was sent, and is exact to the nanosecond.
func TestDeadlineCountsFromSending(t *testing.T) {
	for _, slow := range []time.Duration{0, 1, time.Second, 3*time.Second - 1} {
		t.Run(slow.String(), func(t *testing.T) {
			h := newHarness(t, params)
			h.RunFor(slow)
			h.open(params.Lease)
			check(t, "deadline after opening", h.deadline(0), localValidity)

			h.runTo(0, params.RenewInterval)
			m := takeRequest[*backend.RenewRequest](h)
			h.RunFor(slow)
			h.tell(&backend.RenewAnswer{ID: m.ID, Renewal: backend.Renewal{Remaining: 10*time.Second - 1}})
			// A tenth of the remaining time is subtracted, rounded up: one nanosecond less
			// remaining makes the deadline one earlier.
			check(t, "deadline after renewing", h.deadline(params.RenewInterval), localValidity-1)
			// The next renewal is also scheduled from when the last one was sent.
			h.runTo(0, 2*params.RenewInterval-1)
			wantNone[*backend.RenewRequest](h)
			h.RunFor(1)
			takeRequest[*backend.RenewRequest](h)
		})
	}
}

// R7, R10: an answer that arrives one nanosecond before the deadline extends it. At the deadline it
// is too late, even if no reader has seen the term invalid.
func TestAnswerAtTheDeadline(t *testing.T) {
	p := params
	p.RenewInterval = 4 * time.Second
	for _, tt := range []struct {
		name string
		at   time.Duration
		ok   bool
	}{
		{"just before", localValidity - 1, true},
		{"at", localValidity, false},
		{"after", localValidity + time.Second, false},
	} {
		t.Run(tt.name, func(t *testing.T) {
			h := newHarness(t, p)
			h.open(p.Lease)
			_, tm := h.win("x", 7)
			h.runTo(0, 4*time.Second)
			h.tell(&backend.RenewAnswer{ID: takeRequest[*backend.RenewRequest](h).ID, Err: errStore})
			h.runTo(0, 8*time.Second) // the retry has not timed out at the deadline
			renewals := takeAll[*backend.RenewRequest](h)
			last := renewals[len(renewals)-1]
			// The machine sleeps until the answer has arrived, so that no timer fires before.
			h.node.Pause()
			h.runTo(0, tt.at)
			h.session.Tell(&backend.RenewAnswer{ID: last.ID, Renewal: backend.Renewal{Remaining: p.Lease}})
			h.node.Resume()
			h.RunFor(0)
			check(t, "term valid", tm.Valid(), tt.ok)
			if tt.ok {
				check(t, "state", h.state(), session.Live)
				return
			}
			check(t, "reason", tm.Reason(), term.DeadlinePassed)
			check(t, "state", h.state(), session.Opening)
			h.RunFor(time.Hour)
			check(t, "term valid an hour later", tm.Valid(), false)
		})
	}
}

// R10: if a reader sees the term invalid while the session handles an answer, the answer does not
// extend the deadline, although it has arrived in time.
func TestLatchedDeadlineStays(t *testing.T) {
	h := newOpenHarness(t)
	o, tm := h.win("x", 7)
	h.runTo(0, params.RenewInterval)
	h.tell(&backend.RenewAnswer{ID: takeRequest[*backend.RenewRequest](h).ID, Err: errStore})
	m := h.nextRenewal()
	// The session calls its sink after it has checked the deadline, and before it extends it.
	sink := h.sink
	h.sink = func(e observe.Event) {
		if _, ok := e.(observe.Renewed); ok {
			h.view.Load().Deadline.MarkPassed()
		}
		sink(e)
	}
	h.answerRenewal(m, 1, backend.Lease{Name: "x", Token: 7})
	check(t, "term valid", tm.Valid(), false)
	ended := received[session.TermLost](o)
	if len(ended) != 1 || ended[0].Reason != term.DeadlinePassed {
		t.Errorf("the owner received %v, want one TermLost with DEADLINE_PASSED", ended)
	}
	check(t, "resumed", len(eventsOf[observe.SessionResumed](h)), 0)
}

// R11: a renewal that hangs times out after the interval, and the next one is sent only after that.
func TestHungRenewalTimesOut(t *testing.T) {
	h := newOpenHarness(t)
	h.runTo(0, params.RenewInterval)
	m := takeRequest[*backend.RenewRequest](h)
	check(t, "timeout", m.Timeout, params.RenewInterval)
	h.runTo(0, 2*params.RenewInterval-1)
	wantNone[*backend.RenewRequest](h)
	check(t, "state", h.state(), session.Live)
	h.RunFor(1)
	check(t, "state", h.state(), session.Suspended)
	h.runTo(0, localValidity-1)
	if got := len(takeAll[*backend.RenewRequest](h)); got == 0 {
		t.Error("no other renewal was sent between the timeout and the deadline")
	}
}

// R12: a failed renewal is repeated after half of the remaining time, but not before the minimum
// back-off, and not after the interval.
func TestRetryOfRenewals(t *testing.T) {
	for _, tt := range []struct{ failAt, retryAt time.Duration }{
		{3000 * time.Millisecond, 5950 * time.Millisecond}, // half of 5.9 s
		{4000 * time.Millisecond, 6450 * time.Millisecond}, // half of 4.9 s
		{6000 * time.Millisecond, 7450 * time.Millisecond}, // half of 2.9 s: the renewal has timed out
	} {
		t.Run(tt.failAt.String(), func(t *testing.T) {
			h := newOpenHarness(t)
			h.runTo(0, params.RenewInterval)
			m := takeRequest[*backend.RenewRequest](h)
			h.runTo(0, tt.failAt)
			h.tell(&backend.RenewAnswer{ID: m.ID, Err: errStore})
			h.runTo(0, tt.retryAt-1)
			wantNone[*backend.RenewRequest](h)
			h.RunFor(1)
			m = takeRequest[*backend.RenewRequest](h)
			// Half of the remaining time is less than the minimum back-off here.
			h.runTo(0, localValidity-300*time.Millisecond)
			h.tell(&backend.RenewAnswer{ID: m.ID, Err: errStore})
			h.runTo(0, localValidity-300*time.Millisecond+params.MinBackoff-1)
			wantNone[*backend.RenewRequest](h)
			h.RunFor(1)
			takeRequest[*backend.RenewRequest](h)
		})
	}
	t.Run("not later than the interval", func(t *testing.T) {
		p := params
		p.Lease = 100 * time.Second
		h := newHarness(t, p)
		h.open(p.Lease)
		h.RunFor(p.RenewInterval)
		h.tell(&backend.RenewAnswer{ID: takeRequest[*backend.RenewRequest](h).ID, Err: errStore})
		h.RunFor(p.RenewInterval - 1)
		wantNone[*backend.RenewRequest](h)
		h.RunFor(1)
		takeRequest[*backend.RenewRequest](h)
	})
}

// R13: the newest answer sets the deadline, even to an earlier instant.
func TestRenewalMovesTheDeadlineBack(t *testing.T) {
	h := newOpenHarness(t)
	_, tm := h.win("x", 7)
	h.runTo(0, params.RenewInterval)
	m := takeRequest[*backend.RenewRequest](h)
	h.tell(&backend.RenewAnswer{ID: m.ID, Renewal: backend.Renewal{Remaining: 2 * time.Second}})
	check(t, "deadline", h.deadline(params.RenewInterval), 1700*time.Millisecond)
	h.runTo(0, params.RenewInterval+1700*time.Millisecond-1)
	check(t, "valid before", tm.Valid(), true)
	h.RunFor(1)
	check(t, "valid after", tm.Valid(), false)
	check(t, "reason", tm.Reason(), term.DeadlinePassed)
}

// R13: if no valid time is left of the lease, the session ends.
func TestRenewalWithoutTimeLeft(t *testing.T) {
	for _, remaining := range []time.Duration{0, -time.Second, 111 * time.Millisecond} {
		h := newOpenHarness(t)
		_, tm := h.win("x", 7)
		h.runTo(0, params.RenewInterval)
		m := takeRequest[*backend.RenewRequest](h)
		h.tell(&backend.RenewAnswer{ID: m.ID, Renewal: backend.Renewal{Remaining: remaining}})
		check(t, "valid", tm.Valid(), false)
		check(t, "reason", tm.Reason(), term.DeadlinePassed)
		check(t, "state", h.state(), session.Opening)
	}
}

// R14: the late answer to a renewal that has timed out does not move the deadline.
func TestLateRenewalIsIgnored(t *testing.T) {
	h := newOpenHarness(t)
	h.runTo(0, params.RenewInterval)
	m := takeRequest[*backend.RenewRequest](h)
	h.runTo(0, 2*params.RenewInterval) // it has timed out
	h.answerRenewal(m, 1)
	check(t, "deadline", h.deadline(0), localValidity)
	check(t, "state", h.state(), session.Suspended)
	// It does not count as the answer to the next renewal either, and neither does a repeated
	// answer.
	h.RunFor(1450 * time.Millisecond)
	next := takeRequest[*backend.RenewRequest](h)
	h.answerRenewal(m, 1)
	check(t, "state", h.state(), session.Suspended)
	h.answerRenewal(next, 1)
	check(t, "state", h.state(), session.Live)
	at := h.deadline(0)
	h.RunFor(time.Second)
	h.answerRenewal(next, 1)
	check(t, "deadline after a repeated answer", h.deadline(0), at)
}

// R2, R14: the answer that the session has expired counts even if the renewal has timed out, but
// not if it is for a previous session.
func TestLateExpiredCounts(t *testing.T) {
	h := newOpenHarness(t)
	o, tm := h.win("x", 7)
	h.runTo(0, params.RenewInterval)
	m := takeRequest[*backend.RenewRequest](h)
	h.runTo(0, 2*params.RenewInterval)
	h.tell(&backend.RenewAnswer{ID: m.ID, Err: fmt.Errorf("wrapped: %w", backend.ErrExpired)})
	check(t, "reason", tm.Reason(), term.SessionExpired)
	if ended := received[session.TermLost](o); len(ended) != 1 || ended[0].Reason != term.SessionExpired {
		t.Errorf("the owner received %v, want one TermLost with SESSION_EXPIRED", ended)
	}
	h.RunFor(time.Second)
	h.open(params.Lease)
	h.tell(&backend.RenewAnswer{ID: m.ID, Err: backend.ErrExpired})
	check(t, "state of the next session", h.state(), session.Live)
}

// R2: if the answer to any call is that the session has expired, the client opens a new one and
// competes from the start.
func TestExpiredIsFinal(t *testing.T) {
	for _, tt := range []struct {
		name string
		news func(h *harness)
	}{
		{"renew", func(h *harness) {
			h.runTo(0, params.RenewInterval)
			h.tell(&backend.RenewAnswer{ID: takeRequest[*backend.RenewRequest](h).ID, Err: backend.ErrExpired})
		}},
		{"acquire", func(h *harness) {
			h.join("y").contend(1)
			h.tell(&backend.AcquireAnswer{ID: takeRequest[*backend.AcquireRequest](h).ID, Err: backend.ErrExpired})
		}},
		{"release", func(h *harness) {
			o, tm := h.win("y", 8)
			o.release(tm)
			h.tell(&backend.ReleaseAnswer{ID: takeRequest[*backend.ReleaseRequest](h).ID, Err: backend.ErrExpired})
			check(h.t, "Released messages", len(received[session.Released](o)), 1)
		}},
	} {
		t.Run(tt.name, func(t *testing.T) {
			h := newOpenHarness(t)
			o, tm := h.win("x", 7)
			waits := h.join("z")
			waits.contend(1)
			h.answerAttempt(takeRequest[*backend.AcquireRequest](h), 0)
			h.checkInvalidAtEnd(tm)
			tt.news(h)
			check(t, "valid", tm.Valid(), false)
			check(t, "reason", tm.Reason(), term.SessionExpired)
			check(t, "Ended messages", len(received[session.TermLost](o)), 1)
			check(t, "state", h.state(), session.Opening)
			h.RunFor(2 * params.MinBackoff)
			takeAll[*backend.AcquireRequest](h)
			id := h.open(params.Lease)
			m := takeRequest[*backend.AcquireRequest](h)
			if m.Session != id || m.Names[len(m.Names)-1] != "z" {
				t.Errorf("with the new session the store got %+v, want an attempt for z", m)
			}
		})
	}
}

// checkInvalidAtEnd checks that a term is invalid when the sink gets SessionEnded.
func (h *harness) checkInvalidAtEnd(tm *term.Term) {
	sink := h.sink
	h.sink = func(e observe.Event) {
		if _, ok := e.(observe.SessionEnded); ok {
			check(h.t, "valid when the sink gets SessionEnded", tm.Valid(), false)
		}
		sink(e)
	}
}

// R15: opening a session is retried after a back-off that doubles, with jitter.
func TestOpenBackoff(t *testing.T) {
	seen := make(map[time.Duration]bool)
	for range 3 {
		h := newHarness(t, params)
		upper := 2 * params.MinBackoff
		for i := range 8 {
			from := h.Now()
			h.tell(&backend.OpenAnswer{ID: takeRequest[*backend.OpenRequest](h).ID, Err: errStore})
			lower := max(params.MinBackoff, upper/2)
			h.runTo(from, lower-1)
			wantNone[*backend.OpenRequest](h)
			if !h.RunUntil(upper-lower+1, func() bool { return len(h.requests) > 0 }) {
				t.Fatalf("failure %d: no retry within %v", i+1, upper)
			}
			seen[h.Now().Sub(from)] = true
			upper = min(2*upper, params.RenewInterval)
		}
		failed := eventsOf[observe.OpenFailed](h)
		check(t, "events", len(failed), 8)
		check(t, "attempt of the last", failed[7].Attempt, 8)
		check(t, "cause of the last", failed[7].Err, errStore)
		if got := h.view.Load().LastErr; got != errStore {
			t.Errorf("the snapshot shows %v, want %v", got, errStore)
		}
		if len(seen) < 8 {
			t.Errorf("the delays %v have no jitter", seen)
		}
	}
}

func TestBackoffIsNotBelowALargeMinimum(t *testing.T) {
	p := params
	p.MinBackoff = p.RenewInterval
	h := newHarness(t, p)
	h.tell(&backend.OpenAnswer{ID: takeRequest[*backend.OpenRequest](h).ID, Err: errStore})
	check(t, "pause", eventsOf[observe.OpenFailed](h)[0].Retry, p.MinBackoff)
}

// R15: a grant that has no valid time left when it arrives counts as a failure, and so does one
// without an ID. A call that hangs times out.
func TestOpenFailures(t *testing.T) {
	for _, tt := range []struct {
		name  string
		grant backend.Grant
		slow  time.Duration
	}{
		{"nothing granted", backend.Grant{Session: "s"}, 0},
		{"no more than the margin", backend.Grant{Session: "s", Remaining: 111 * time.Millisecond}, 0},
		{"over when it arrives", backend.Grant{Session: "s", Remaining: 2 * time.Second}, 1700 * time.Millisecond},
		{"no ID", backend.Grant{Remaining: params.Lease}, 0},
		{"timed out", backend.Grant{Session: "s", Remaining: params.Lease}, params.RenewInterval},
	} {
		t.Run(tt.name, func(t *testing.T) {
			h := newHarness(t, params)
			wait := h.ask(session.AwaitOpen{})
			m := takeRequest[*backend.OpenRequest](h)
			h.RunFor(tt.slow)
			h.tell(&backend.OpenAnswer{ID: m.ID, Grant: tt.grant})
			check(t, "state", h.state(), session.Opening)
			check(t, "failures", len(eventsOf[observe.OpenFailed](h)), 1)
			if tt.grant.Session != "" {
				check(t, "closed", takeRequest[*backend.CloseRequest](h).Session, "s")
			}
			check(t, "answered", wait.Done(), false)
			h.RunFor(2 * params.MinBackoff)
			h.open(params.Lease)
			check(t, "answer", wait.Answer, (any)(session.Done{}))
		})
	}
	t.Run("just in time", func(t *testing.T) {
		h := newHarness(t, params)
		h.RunFor(1700*time.Millisecond - 1)
		h.open(2 * time.Second)
		check(t, "state", h.state(), session.Live)
	})
}

// If the network delivers the answer that opened the session twice, the session stays open. If the
// second answer grants another session, that one is closed.
func TestOpenAnsweredTwice(t *testing.T) {
	h := newHarness(t, params)
	m := takeRequest[*backend.OpenRequest](h)
	a := &backend.OpenAnswer{ID: m.ID, Grant: backend.Grant{Session: "s", Remaining: params.Lease}}
	h.tell(a)
	h.tell(a)
	wantNone[*backend.CloseRequest](h)
	h.tell(&backend.OpenAnswer{ID: m.ID, Grant: backend.Grant{Session: "s2", Remaining: params.Lease}})
	check(t, "closed", takeRequest[*backend.CloseRequest](h).Session, "s2")
	check(t, "current", h.view.Load().Session, "s")
}

// If the store grants sessions and reports them as expired before their first renewal, the client
// opens the next one after a back-off. After a session that was renewed, it does so at once.
func TestSessionsThatEndAtOnce(t *testing.T) {
	h := newHarness(t, params)
	h.join("x").contend(1)
	for h.Now() < 0+30*1e9 {
		h.open(params.Lease)
		h.tell(&backend.AcquireAnswer{ID: takeRequest[*backend.AcquireRequest](h).ID, Err: backend.ErrExpired})
		wantNone[*backend.OpenRequest](h)
		if !h.RunUntil(params.RenewInterval, func() bool { return len(h.requests) > 0 }) {
			t.Fatal("no new session was opened within an interval")
		}
	}
	if h.opened > 25 {
		t.Errorf("%d sessions were opened in 30 s", h.opened)
	}
	h.open(params.Lease)
	h.RunFor(params.RenewInterval)
	h.answerRenewal(takeRequest[*backend.RenewRequest](h), 1)
	h.tell(&backend.AcquireAnswer{ID: takeRequest[*backend.AcquireRequest](h).ID, Err: backend.ErrExpired})
	takeRequest[*backend.OpenRequest](h)
}

// R49: if two renewals do not fit into the local validity, the interval is a third of it. The sink
// gets one event for each session.
func TestShortLease(t *testing.T) {
	h := newHarness(t, params)
	x := h.join("x")
	h.open(6 * time.Second) // valid for 5.3 s
	check(t, "events before the first renewal", len(eventsOf[observe.SessionShortened](h)), 1)
	const interval = 5300 * time.Millisecond / 3
	for i := range 3 {
		h.runTo(0, time.Duration(i+1)*interval-1)
		wantNone[*backend.RenewRequest](h)
		h.RunFor(1)
		m := takeRequest[*backend.RenewRequest](h)
		check(t, "timeout", m.Timeout, interval)
		h.tell(&backend.RenewAnswer{ID: m.ID, Renewal: backend.Renewal{Remaining: 6 * time.Second}})
	}
	short := eventsOf[observe.SessionShortened](h)
	if len(short) != 1 || short[0] != (observe.SessionShortened{Session: "session-1", Asked: params.Lease, Granted: 6 * time.Second, Interval: interval}) {
		t.Errorf("events %+v, want one", short)
	}
	check(t, "interval shown", h.view.Load().RenewInterval, interval)
	// Other calls also time out after the effective interval (R11).
	x.contend(1)
	check(t, "timeout of an attempt", takeRequest[*backend.AcquireRequest](h).Timeout, interval)
	// With the full lease, the interval is the configured one again.
	h.RunFor(interval)
	m := takeRequest[*backend.RenewRequest](h)
	h.tell(&backend.RenewAnswer{ID: m.ID, Renewal: backend.Renewal{Remaining: params.Lease}})
	check(t, "interval shown", h.view.Load().RenewInterval, params.RenewInterval)
}

// R49: if the store grants less than the full lease, SessionShortened is emitted only when the client
// has an election or lock: with the first renewal after one has joined.
func TestShortLeaseWithoutOwners(t *testing.T) {
	h := newHarness(t, params)
	h.open(6 * time.Second)
	renew := func() {
		t.Helper()
		h.RunFor(h.view.Load().RenewInterval)
		h.tell(&backend.RenewAnswer{ID: takeRequest[*backend.RenewRequest](h).ID, Renewal: backend.Renewal{Remaining: 6 * time.Second}})
	}
	renew()
	check(t, "events before an owner has joined", len(eventsOf[observe.SessionShortened](h)), 0)
	h.join("x")
	renew()
	check(t, "events after that", len(eventsOf[observe.SessionShortened](h)), 1)
}

// R49: the interval becomes shorter only if there is no time for one lost renewal, the delay after
// it, and as long again for the answer to the next.
func TestTwoRenewalsJustFit(t *testing.T) {
	for _, tt := range []struct{ granted, interval time.Duration }{
		// (6 s + 2 x 200 ms + 100 ms) / 0.9, rounded up to the next nanosecond
		{7222222223, 3 * time.Second},
		{7222222222, 6399999999 / 3},
		// One nanosecond is left, and the interval must not be zero.
		{111111113, 1},
		{math.MaxInt64, 3 * time.Second},
	} {
		h := newHarness(t, params)
		h.open(tt.granted)
		check(t, fmt.Sprint("interval for ", tt.granted), h.view.Load().RenewInterval, tt.interval)
	}
}

// Whatever is granted and configured, one lost renewal costs no term: there is time for another one
// and for its answer.
func TestOneLostRenewal(t *testing.T) {
	for _, minBackoff := range []time.Duration{params.MinBackoff, params.RenewInterval / 2, params.RenewInterval} {
		for granted := time.Second; granted <= params.Lease; granted += 10 * time.Millisecond {
			p := params
			p.MinBackoff = minBackoff
			h := newHarness(t, p)
			h.open(granted)
			interval := h.view.Load().RenewInterval
			h.RunFor(interval)
			takeRequest[*backend.RenewRequest](h)
			h.RunFor(interval)
			at, open := h.view.Load().Deadline.At()
			left := at.Sub(h.node.Now())
			h.RunFor(left / 2)
			if m := takeAll[*backend.RenewRequest](h); !open || left < interval/20 || len(m) == 0 {
				t.Fatalf("granted %v, minimum back-off %v, interval %v: after a lost renewal %v are left, and %d renewals were sent in the first half of that",
					granted, minBackoff, interval, left, len(m))
			}
		}
	}
}

// R49: a renew interval of half the lease never fits twice into the local validity, so the session
// renews more often. It emits SessionShortened only if the store grants less than the full lease.
func TestIntervalTooLongForAFullLease(t *testing.T) {
	p := params
	p.RenewInterval = p.Lease / 2
	h := newHarness(t, p)
	h.join("x")
	h.open(p.Lease)
	check(t, "interval", h.view.Load().RenewInterval, localValidity/3)
	if short := eventsOf[observe.SessionShortened](h); len(short) != 0 {
		t.Errorf("the full lease was granted, but the sink got %+v", short)
	}
	h.RunFor(localValidity / 3)
	m := takeRequest[*backend.RenewRequest](h)
	h.tell(&backend.RenewAnswer{ID: m.ID, Renewal: backend.Renewal{Remaining: p.Lease - 1}})
	check(t, "shortened", len(eventsOf[observe.SessionShortened](h)), 1)
}

// When a machine wakes up after the deadline, many timers are due. The session ends before it
// handles the first of them, so none has an effect.
func TestTimersAfterTheDeadline(t *testing.T) {
	for at := time.Duration(0); at < localValidity; at += 250 * time.Millisecond {
		h := newOpenHarness(t)
		o, tm := h.win("x", 7)
		p, tm2 := h.win("y", 7)
		waits := h.join("z")
		waits.contend(1)
		h.answerAttempt(takeRequest[*backend.AcquireRequest](h), 0)
		p.release(tm2)
		hangs, attempts := h.join("w"), 0
		h.OnSend(func(_, _ actor.Ref, msg actor.Message) {
			if m, ok := msg.(*backend.AcquireRequest); ok && slices.Contains(m.Names, "w") {
				attempts++
			}
		})
		hangs.contend(1)
		if at%500 == 0 {
			h.tell(&backend.ReleaseAnswer{ID: takeRequest[*backend.ReleaseRequest](h).ID, Err: errStore})
		}
		h.runTo(0, at)
		h.requests = nil
		answered := len(eventsOf[observe.Attempted](h))
		h.node.Pause()
		h.runTo(0, time.Minute)
		h.node.Resume()
		h.RunFor(0)
		check(t, "reason", tm.Reason(), term.DeadlinePassed)
		check(t, "Ended messages", len(received[session.TermLost](o)), 1)
		check(t, "Released messages", len(received[session.Released](p)), 1)
		takeAll[*backend.WatchRequest](h)
		h.RunFor(2 * params.MinBackoff)
		if len(takeAll[*backend.OpenRequest](h)) != 1 || len(h.requests) > 0 {
			t.Errorf("paused at %v, the session sent %v besides a request for a new session", at, h.requests)
		}
		check(t, "Attempted events after the end of the session", len(eventsOf[observe.Attempted](h)), answered)
		check(t, "failures of the candidate whose attempts hung", len(received[session.NotWon](hangs)), attempts)
	}
}

// R5: the snapshots and the events show the session's states.
func TestStates(t *testing.T) {
	h := newHarness(t, params)
	check(t, "at first", h.view.Load(), (*session.Snapshot)(nil))
	h.open(params.Lease)
	check(t, "granted", h.state(), session.Live)
	fail := func() {
		h.tell(&backend.RenewAnswer{ID: takeRequest[*backend.RenewRequest](h).ID, Err: errStore})
	}
	h.RunFor(3 * time.Second)
	fail()
	check(t, "failed", h.state(), session.Suspended)
	if got := h.view.Load().LastErr; got != errStore {
		t.Errorf("the snapshot shows %v, want %v", got, errStore)
	}
	h.RunFor(2950 * time.Millisecond)
	fail()
	check(t, "failed again", h.state(), session.Suspended)
	check(t, "suspended", len(eventsOf[observe.SessionSuspended](h)), 1)
	h.RunFor(1475 * time.Millisecond)
	h.answerRenewal(takeRequest[*backend.RenewRequest](h), 1)
	check(t, "succeeded", h.state(), session.Live)
	check(t, "resumed", len(eventsOf[observe.SessionResumed](h)), 1)
	check(t, "error", h.view.Load().LastErr, nil)
	h.RunFor(localValidity)
	check(t, "deadline passed", h.state(), session.Opening)
	if v := h.view.Load(); v.Session != "" || v.Deadline != nil || v.Leases != 0 {
		t.Errorf("without a session the snapshot shows %+v", v)
	}
	ended := eventsOf[observe.SessionEnded](h)
	if len(ended) != 1 || ended[0].Reason != term.DeadlinePassed {
		t.Errorf("events %+v, want one SessionEnded with DEADLINE_PASSED", ended)
	}
	h.open(params.Lease)
	check(t, "new session granted", h.state(), session.Live)
	h.ask(session.Close{})
	check(t, "closed", h.state(), session.Closed)
}

// AwaitOpen is answered as soon as there is a session, also a suspended one.
func TestAwaitOpen(t *testing.T) {
	h := newHarness(t, params)
	early := h.ask(session.AwaitOpen{})
	check(t, "without a session", early.Answer, nil)
	h.open(params.Lease)
	check[any](t, "after the grant", early.Answer, session.Done{})
	check[any](t, "live", h.ask(session.AwaitOpen{}).Answer, session.Done{})
	h.tell(&backend.RenewAnswer{ID: h.nextRenewal().ID, Err: errStore})
	check[any](t, "suspended", h.ask(session.AwaitOpen{}).Answer, session.Done{})
	check(t, "entries", h.inspector.Footprint(), 0)
}

// The timeouts of calls follow the renew interval of a shortened session.
func TestTimeoutsOfAShortSession(t *testing.T) {
	h := newHarness(t, params)
	h.open(4 * time.Second)
	want := 3500 * time.Millisecond / 3
	o, tm := h.win("x", 7)
	o.release(tm)
	check(t, "release", takeRequest[*backend.ReleaseRequest](h).Timeout, want)
	h.join("y").contend(1)
	check(t, "attempt", takeRequest[*backend.AcquireRequest](h).Timeout, want)
	h.ask(session.Inspect{})
	check(t, "inspection", takeRequest[*backend.InspectRequest](h).Timeout, want)
	h.ask(session.Close{})
	check(t, "close", takeRequest[*backend.CloseRequest](h).Timeout, want)
}

// The time asleep counts for the timeout of a pending renewal. Otherwise, the deadline would pass before the next one.
func TestSleepDuringALostRenewal(t *testing.T) {
	h := newOpenHarness(t)
	h.nextRenewal()
	h.node.Suspend()
	h.RunFor(params.RenewInterval)
	h.node.Wake()
	h.tell(session.Check{})
	h.RunFor(localValidity - 2*params.RenewInterval - 1)
	takeRequest[*backend.RenewRequest](h)
}

// Each renewal that does not succeed has an event. Check sends no second renewal while one is pending (R11).
func TestEventsOfFailedRenewals(t *testing.T) {
	h := newHarness(t, params)
	h.tell(session.Check{})
	h.open(params.Lease)
	m := h.nextRenewal()
	h.tell(session.Check{})
	wantNone[*backend.RenewRequest](h)
	h.RunFor(params.RenewInterval)
	for range 2 {
		h.tell(&backend.RenewAnswer{ID: m.ID, Err: backend.ErrExpired})
	}
	check(t, "events", fmt.Sprint(eventsOf[observe.Renewed](h)), fmt.Sprint([]observe.Renewed{
		{Result: observe.Unknown, Took: params.RenewInterval, Left: localValidity - 2*params.RenewInterval}, {Result: observe.Expired},
	}))
}

// R49: each session with a shortened interval is reported.
func TestEachShortSessionIsReported(t *testing.T) {
	h := newHarness(t, params)
	h.join("x")
	for i, granted := range []time.Duration{params.Lease - 1, 4 * time.Second, 4 * time.Second} {
		h.RunUntil(2*params.Lease, func() bool { return hasRequest[*backend.OpenRequest](h) })
		h.open(granted)
		check(t, "events", len(eventsOf[observe.SessionShortened](h)), i)
	}
}
