package session_test

import (
	"testing"
	"time"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/observe"
	"github.com/simba-go/simba/session"
)

func (h *harness) reportLoss(ago time.Duration) session.Loss {
	h.tell(&backend.StoreWarning{Cause: "data", SinceLoss: ago})
	return h.view.Load().Loss
}

// runAndFail refuses all renewals and opens for a while, and returns when each was sent.
func (h *harness) runAndFail(d time.Duration) (sent []actor.Instant) {
	for end := h.Now().Add(d); ; h.RunFor(10 * time.Millisecond) {
		for _, m := range takeAll[*backend.RenewRequest](h) {
			h.tell(&backend.RenewAnswer{ID: m.ID, Err: errStore})
			sent = append(sent, h.node.Now())
		}
		for _, m := range takeAll[*backend.OpenRequest](h) {
			h.tell(&backend.OpenAnswer{ID: m.ID, Err: errStore})
			sent = append(sent, h.node.Now())
		}
		if h.Now() >= end {
			return sent
		}
	}
}

// reopen grants the next session, with the report of a loss unless ago is zero.
func (h *harness) reopen(ago time.Duration) session.Loss {
	for !hasRequest[*backend.OpenRequest](h) {
		h.RunFor(10 * time.Millisecond)
	}
	grant := backend.Grant{Session: "next", Remaining: params.Lease, SinceLoss: ago}
	h.tell(&backend.OpenAnswer{ID: takeRequest[*backend.OpenRequest](h).ID, Grant: grant})
	return h.view.Load().Loss
}

func TestRepeatedReportIsOneLoss(t *testing.T) {
	h := newOpenHarness(t)
	h.runAndRenew(time.Minute)
	first := h.reportLoss(2 * time.Second)
	check(t, "the time", first.At, h.node.Now().Add(-2*time.Second))
	h.runAndRenew(time.Minute)
	check(t, "after a repetition with a delay", h.reportLoss(time.Minute+time.Second), first)
	check(t, "after the report of an older loss", h.reportLoss(time.Hour), first)
	check(t, "the time of a newer loss", h.reportLoss(time.Minute).At, first.At.Add(2*time.Second))
}

func TestUndatedLossIsNow(t *testing.T) {
	h := newOpenHarness(t)
	h.runAndRenew(time.Minute)
	h.tell(&backend.StoreWarning{Cause: "capacity"})
	check(t, "after a different warning", h.view.Load().Loss, session.Loss{})
	now := h.node.Now()
	check(t, "the loss", h.reportLoss(0), session.Loss{At: now, Unseen: now.Add(-params.Lease)})
	check(t, "events", len(eventsOf[observe.StoreWarning](h)), 2)
}

func TestLossKnowsItsOutage(t *testing.T) {
	// Each story follows an outage of a minute, and returns the loss.
	for name, tt := range map[string]struct {
		story     func(*harness) session.Loss
		belongsTo bool
	}{
		"it is in the outage":     {func(h *harness) session.Loss { return h.reopen(30 * time.Second) }, true},
		"it is at its end":        {func(h *harness) session.Loss { return h.reopen(1) }, true},
		"it is before the outage": {func(h *harness) session.Loss { return h.reopen(70 * time.Second) }, false},
		"it is reported later": {func(h *harness) session.Loss {
			h.reopen(0)
			h.runAndRenew(time.Minute)
			return h.reportLoss(90 * time.Second)
		}, true},
		"the call that ends the outage notices it": {func(h *harness) session.Loss {
			h.reopen(0)
			h.runAndRenew(500 * time.Millisecond)
			return h.reportLoss(0)
		}, true},
		"the outage has ended before": {func(h *harness) session.Loss {
			h.reopen(0)
			h.runAndRenew(params.RenewInterval + 100*time.Millisecond)
			return h.reportLoss(0)
		}, false},
	} {
		t.Run(name, func(t *testing.T) {
			h := newOpenHarness(t)
			h.runAndRenew(time.Minute + time.Second)
			began := h.runAndFail(time.Minute)[0]
			loss := tt.story(h)
			want := session.Loss{At: loss.At, Unseen: min(began, loss.At).Add(-params.Lease)}
			if tt.belongsTo {
				want.Unreachable = began
			}
			check(t, "the loss", loss, want)
		})
	}
}

func TestUnseenSpansLossesInQuickSuccession(t *testing.T) {
	h := newOpenHarness(t)
	h.runAndRenew(time.Minute)
	first := h.reportLoss(0)
	h.runAndRenew(6 * params.RenewInterval)
	check(t, "before clients have recovered", h.reportLoss(0).Unseen, first.Unseen)
	h.runAndRenew(7 * params.RenewInterval)
	last := h.reportLoss(0)
	check(t, "afterwards", last.Unseen, last.At.Add(-params.Lease))
}

func TestOnlyTheLastOutageCounts(t *testing.T) {
	h := newOpenHarness(t)
	h.runAndFail(params.RenewInterval)
	h.answerRenewal(h.nextRenewal(), 1)
	began := h.runAndFail(time.Minute)[0]
	check(t, "the start of the outage", h.reopen(time.Second).Unreachable, began)
}

func TestOutageOfAStoreThatDoesNotAnswer(t *testing.T) {
	h := newOpenHarness(t)
	began := h.node.Now().Add(params.RenewInterval)
	h.RunFor(time.Minute)
	check(t, "the start of the outage", h.reportLoss(0).Unreachable, began)
}

func TestOutageDoesNotSpanAFreeze(t *testing.T) {
	freeze := func(h *harness) {
		h.runAndFail(time.Minute)
		h.node.Pause()
		h.RunFor(time.Minute)
		h.node.Resume()
		h.RunFor(0)
	}
	t.Run("the store is back after it", func(t *testing.T) {
		h := newOpenHarness(t)
		freeze(h)
		check(t, "the start of the outage", h.reopen(time.Second).Unreachable, 0)
	})
	t.Run("the store is down after it", func(t *testing.T) {
		h := newOpenHarness(t)
		freeze(h)
		began := h.runAndFail(time.Minute)[0]
		check(t, "the start of the outage", h.reopen(time.Second).Unreachable, began)
	})
}

func TestClientHasSeenNothingBeforeItsFirstSession(t *testing.T) {
	h := newHarness(t, params)
	h.runAndFail(time.Minute)
	loss := h.reopen(time.Second)
	began := h.node.Now()
	check(t, "a loss before the session", loss, session.Loss{At: began.Add(-time.Second)})
	h.runAndRenew(2 * time.Second)
	check(t, "a loss soon after it", h.reportLoss(0).Unseen, began)

	h = newOpenHarness(t)
	h.runAndRenew(time.Minute)
	check(t, "an old loss that is reported late", h.reportLoss(2*time.Minute).Unseen, 0)
}

func TestLossMayHideOnlyEarlierTicks(t *testing.T) {
	for name, tt := range map[string]struct {
		loss  session.Loss
		first actor.Instant
		want  bool
	}{
		"no loss":                    {session.Loss{}, -5, false},
		"at the loss":                {session.Loss{At: 20}, 20, true},
		"after the loss":             {session.Loss{At: 20}, 21, false},
		"at the start of the outage": {session.Loss{At: 20, Unreachable: 10}, 10, true},
		"in the outage":              {session.Loss{At: 20, Unreachable: 10}, 11, false},
	} {
		check(t, name, tt.loss.MayHaveRun(tt.first), tt.want)
	}
}

func TestLossInterruptsOnlyTermsThatLastUntilItsOutage(t *testing.T) {
	for name, tt := range map[string]struct {
		loss       session.Loss
		validUntil actor.Instant
		want       bool
	}{
		"no loss":           {session.Loss{}, 5, false},
		"before the loss":   {session.Loss{At: 20}, 19, false},
		"until the loss":    {session.Loss{At: 20}, 20, true},
		"before the outage": {session.Loss{At: 20, Unreachable: 10}, 9, false},
		"until the outage":  {session.Loss{At: 20, Unreachable: 10}, 10, true},
	} {
		check(t, name, tt.loss.Interrupted(tt.validUntil), tt.want)
	}
}

func TestLossIsRecentUntilTwoLeasesAfterGrantsResume(t *testing.T) {
	for name, tt := range map[string]struct {
		loss session.Loss
		now  actor.Instant
		want bool
	}{
		"no loss":                 {session.Loss{}, 1, false},
		"six intervals":           {session.Loss{At: 100}, 160, true},
		"later":                   {session.Loss{At: 100}, 161, false},
		"grants have been absent": {session.Loss{At: 100, GrantsResume: 500}, 560, true},
	} {
		check(t, name, tt.loss.IsRecent(tt.now, 10), tt.want)
	}
}

func newHarnessWithLongLease(t *testing.T) (*harness, session.Params) {
	p := params
	p.Lease, p.RenewInterval = time.Hour, 20*time.Minute
	h := newHarness(t, p)
	h.open(p.Lease)
	h.RunFor(time.Minute)
	return h, p
}

func TestBrokenConnectionRenewsUntilThatSucceeds(t *testing.T) {
	h, p := newHarnessWithLongLease(t)
	for range 2 {
		last := h.node.Now()
		h.tell(&backend.ConnectionBroken{})
		sent := h.runAndFail(time.Minute)
		check(t, "the first renewal", sent[0], last)
		for i, at := range append(sent[1:], h.node.Now()) {
			if gap := at.Sub(sent[i]); gap > 2*time.Second {
				t.Fatalf("%v have passed without a renewal", gap)
			}
		}
		if len(sent) > 40 {
			t.Errorf("got %d renewals in a minute", len(sent))
		}
		h.tell(&backend.ConnectionBroken{}) // each failed attempt may break one
		wantNone[*backend.RenewRequest](h)
		h.RunFor(2 * time.Second)
		m := takeRequest[*backend.RenewRequest](h)
		h.tell(&backend.RenewAnswer{ID: m.ID, Renewal: backend.Renewal{Remaining: p.Lease, Complete: true}})
		h.RunFor(10 * time.Minute)
		wantNone[*backend.RenewRequest](h)
	}
}

// The answer to that renewal may be the last one of the old server.
func TestConnectionThatBreaksDuringARenewal(t *testing.T) {
	for name, err := range map[string]error{"it fails": errStore, "it succeeds": nil} {
		t.Run(name, func(t *testing.T) {
			h, p := newHarnessWithLongLease(t)
			renewal := backend.Renewal{Remaining: p.Lease, Complete: true}
			h.RunFor(p.RenewInterval - time.Minute)
			m := takeRequest[*backend.RenewRequest](h)
			h.tell(&backend.ConnectionBroken{})
			wantNone[*backend.RenewRequest](h)
			h.tell(&backend.RenewAnswer{ID: m.ID, Err: err, Renewal: renewal})
			h.RunFor(2 * time.Second)
			h.tell(&backend.RenewAnswer{ID: takeRequest[*backend.RenewRequest](h).ID, Err: errStore})
			h.RunFor(2 * time.Second)
			h.tell(&backend.RenewAnswer{ID: takeRequest[*backend.RenewRequest](h).ID, Renewal: renewal})
			h.RunFor(10 * time.Minute)
			wantNone[*backend.RenewRequest](h)
		})
	}
}

func TestBrokenConnectionWithoutASession(t *testing.T) {
	h := newHarness(t, params)
	h.tell(&backend.ConnectionBroken{})
	h.open(params.Lease)
	wantNone[*backend.RenewRequest](h)
	h.tell(&backend.ConnectionBroken{})
	h.tell(&backend.RenewAnswer{ID: takeRequest[*backend.RenewRequest](h).ID, Err: backend.ErrExpired})
	h.reopen(0)
	h.tell(&backend.ConnectionBroken{})
	takeRequest[*backend.RenewRequest](h)
}

// A SQL store dates a failover just after the first call of its first client. Other clients wait for
// the whole lease of a session that has not been renewed since.
func TestSessionRenewsAfterTheTimeOfALoss(t *testing.T) {
	renewOnce := func(h *harness, p session.Params) {
		m := takeRequest[*backend.RenewRequest](h)
		h.tell(&backend.RenewAnswer{ID: m.ID, Renewal: backend.Renewal{Remaining: p.Lease, Complete: true}})
	}
	for name, story := range map[string]func(*harness, session.Params){
		"the report follows a renewal": func(h *harness, _ session.Params) { h.reportLoss(time.Millisecond) },
		"the report comes during a renewal": func(h *harness, p session.Params) {
			h.tell(&backend.ConnectionBroken{})
			h.RunFor(10 * time.Millisecond)
			h.reportLoss(time.Millisecond)
			renewOnce(h, p)
		},
		"the report comes with the grant": func(h *harness, p session.Params) {
			h.tell(&backend.ConnectionBroken{})
			h.tell(&backend.RenewAnswer{ID: takeRequest[*backend.RenewRequest](h).ID, Err: backend.ErrExpired})
			for !hasRequest[*backend.OpenRequest](h) {
				h.RunFor(10 * time.Millisecond)
			}
			h.RunFor(10 * time.Millisecond)
			grant := backend.Grant{Session: "next", Remaining: p.Lease, SinceLoss: time.Millisecond}
			h.tell(&backend.OpenAnswer{ID: takeRequest[*backend.OpenRequest](h).ID, Grant: grant})
		},
	} {
		t.Run(name, func(t *testing.T) {
			h, p := newHarnessWithLongLease(t)
			story(h, p)
			renewOnce(h, p)
			h.reportLoss(time.Millisecond)
			h.RunFor(10 * time.Minute)
			wantNone[*backend.RenewRequest](h)
		})
	}
}
