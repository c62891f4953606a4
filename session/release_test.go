package session_test

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/internal/batchsize"
	"github.com/simba-go/simba/observe"
	"github.com/simba-go/simba/session"
	"github.com/simba-go/simba/term"
)

// R23: a release has the term's token, and the term has ended before it is sent, even if the owner
// has not ended it.
func TestRelease(t *testing.T) {
	h := newOpenHarness(t)
	o, tm := h.win("x", 7)
	valid := true
	h.OnSend(func(_, _ actor.Ref, msg actor.Message) {
		if _, ok := msg.(*backend.ReleaseRequest); ok {
			valid = tm.Valid()
		}
	})
	h.tell(session.Release{Term: tm})
	m := takeRequest[*backend.ReleaseRequest](h)
	check(t, "valid when it is released", valid, false)
	check(t, "released", fmt.Sprint(m.Session, m.Leases, m.Timeout), "session-1[{x 7}] 3s")
	check(t, "reason", tm.Reason(), term.Stopped)
	check(t, "held", h.view.Load().Leases, 0)
	check(t, "Released before the store has confirmed", len(received[session.Released](o)), 0)
	h.tell(&backend.ReleaseAnswer{ID: m.ID})
	settled := received[session.Released](o)
	if len(settled) != 1 || settled[0].Term != tm {
		t.Errorf("the owner received %v, want one Released with its term", settled)
	}
	h.tell(&backend.ReleaseAnswer{ID: m.ID})
	check(t, "Released after a repeated answer", len(received[session.Released](o)), 0)
}

// R19, R28: a server that crashes may undo a release that it has confirmed, because it did not wait for the disk, and a replica that takes
// over may not know of it. The next attempt is then answered with the token of the ended term, which must not start another one.
func TestReleaseUndoneByACrash(t *testing.T) {
	h := newOpenHarness(t)
	o, tm := h.win("x", 7)
	h.tell(session.Release{Term: tm})
	h.tell(&backend.ReleaseAnswer{ID: takeRequest[*backend.ReleaseRequest](h).ID})
	received[session.Released](o)
	o.contend(2)
	h.answerAttempt(takeRequest[*backend.AcquireRequest](h), 7)
	check(t, "Won messages", len(received[session.Won](o)), 0)
	again := takeRequest[*backend.ReleaseRequest](h)
	check(t, "released again", fmt.Sprint(again.Leases), "[{x 7}]")
	h.tell(&backend.ReleaseAnswer{ID: again.ID})
	h.answerAttempt(takeRequest[*backend.AcquireRequest](h), 8)
	check(t, "token", o.wonTerm().Token(), 8)
}

// A release with an unknown outcome is sent again after a back-off. That does not change the first
// request.
func TestReleaseIsRetried(t *testing.T) {
	h := newOpenHarness(t)
	// With 11 leases, the slice has spare capacity, into which the session must not write.
	const n = 11
	var owners []*fakeOwner
	var terms []*term.Term
	for i := range n + 1 {
		o, tm := h.win(name(i), 7)
		term.End(tm, term.Stopped)
		owners, terms = append(owners, o), append(terms, tm)
	}
	for i := range n {
		h.session.Tell(session.Release{Term: terms[i]})
	}
	h.RunFor(0)
	first := takeRequest[*backend.ReleaseRequest](h)
	sent := slices.Clone(first.Leases)
	check(t, "leases in the first call", len(sent), n)
	h.tell(session.Release{Term: terms[n]}) // is queued for the next call
	wantNone[*backend.ReleaseRequest](h)
	h.tell(&backend.ReleaseAnswer{ID: first.ID, Err: errStore})
	h.RunFor(params.MinBackoff - 1)
	wantNone[*backend.ReleaseRequest](h)
	h.RunFor(params.MinBackoff + 1)
	second := takeRequest[*backend.ReleaseRequest](h)
	check(t, "the second call", fmt.Sprint(second.Leases), fmt.Sprint(append(sent, backend.Lease{Name: name(n), Token: 7})))
	check(t, "the first call, afterwards", fmt.Sprint(first.Leases), fmt.Sprint(sent))
	// The second call times out. Its late answer comes before that to the third one.
	h.answerRenewals()
	h.RunFor(params.RenewInterval)
	h.answerRenewals()
	h.RunFor(4 * params.MinBackoff)
	third := takeRequest[*backend.ReleaseRequest](h)
	settled := func() (n int) {
		for _, o := range owners {
			n += len(received[session.Released](o))
		}
		return n
	}
	h.tell(&backend.ReleaseAnswer{ID: second.ID})
	check(t, "released by the answer to a call that has timed out", settled(), 0)
	h.tell(&backend.ReleaseAnswer{ID: third.ID})
	check(t, "settled by the smaller call after the timeout", settled(), batchsize.Min)
	h.tell(&backend.ReleaseAnswer{ID: takeRequest[*backend.ReleaseRequest](h).ID})
	check(t, "settled", settled(), n+1-batchsize.Min)
	var results []observe.Result
	for _, e := range eventsOf[observe.Released](h) {
		results = append(results, e.Result)
	}
	check(t, "events", fmt.Sprint(results), "[unknown unknown ok ok]")
}

// The back-off doubles with each failure. A retry that was scheduled for a previous session does
// not shorten it.
func TestReleaseBackoff(t *testing.T) {
	h := newOpenHarness(t)
	fail := func(pauses int) {
		last, upper := h.Now(), 2*params.MinBackoff
		h.tell(&backend.ReleaseAnswer{ID: takeRequest[*backend.ReleaseRequest](h).ID, Err: errStore})
		for range pauses {
			if !h.RunUntil(params.RenewInterval, func() bool { h.answerRenewals(); return hasRequest[*backend.ReleaseRequest](h) }) {
				t.Fatal("the release was not sent again within an interval")
			}
			pause, lower := h.Now().Sub(last), max(params.MinBackoff, upper/2)
			if pause < lower || pause > upper {
				t.Errorf("the delay is %v, want %v to %v", pause, lower, upper)
			}
			last, upper = h.Now(), min(2*upper, params.RenewInterval)
			h.tell(&backend.ReleaseAnswer{ID: takeRequest[*backend.ReleaseRequest](h).ID, Err: errStore})
		}
	}
	o, tm := h.win("x", 7)
	o.release(tm)
	fail(4)
	h.join("y").contend(1)
	h.tell(&backend.AcquireAnswer{ID: takeRequest[*backend.AcquireRequest](h).ID, Err: backend.ErrExpired})
	h.tell(session.Withdraw{Name: "y"})
	h.open(params.Lease)
	o, tm = h.win("z", 8)
	o.release(tm)
	fail(6)
}

// When the session ends, its pending releases are complete.
func TestReleaseEndsWithTheSession(t *testing.T) {
	h := newOpenHarness(t)
	o, tm := h.win("x", 7)
	p, tm2 := h.win("y", 8)
	o.release(tm)
	first := takeRequest[*backend.ReleaseRequest](h)
	h.tell(&backend.ReleaseAnswer{ID: first.ID, Err: errStore})
	p.release(tm2)
	h.runTo(0, localValidity)
	check(t, "Released messages", len(received[session.Released](o))+len(received[session.Released](p)), 2)
	takeAll[*backend.ReleaseRequest](h)
	// A retry that was scheduled for the old session must not affect the next one.
	q := h.join("z")
	h.RunFor(2 * params.MinBackoff)
	h.open(params.Lease)
	q.contend(1)
	h.answerAttempt(takeRequest[*backend.AcquireRequest](h), 9)
	q.release(q.wonTerm())
	check(t, "released", fmt.Sprint(takeRequest[*backend.ReleaseRequest](h).Leases), "[{z 9}]")
	h.tell(&backend.ReleaseAnswer{ID: first.ID})
	check(t, "released by an answer to the old session", len(received[session.Released](q)), 0)
	// A term of the old session has no lease to release.
	h.tell(session.Release{Term: tm})
	check(t, "released at once", len(received[session.Released](o)), 1)
}

// A store with older data does not list a lease, and lists it again in the next renewal. Meanwhile the owner has ended its term. The
// session then releases the lease before it receives the owner's Release, which it must answer.
func TestReleaseOfALeaseThatIsBeingReleased(t *testing.T) {
	h := newOpenHarness(t)
	o, tm := h.win("x", 7)
	m := h.nextRenewal()
	term.End(tm, term.Stopped) // the owner's Release is on its way
	h.answerRenewal(m, 1)
	h.answerRenewal(h.nextRenewal(), 2, backend.Lease{Name: "x", Token: 7})
	release := takeRequest[*backend.ReleaseRequest](h)
	h.tell(session.Release{Term: tm})
	wantNone[*backend.ReleaseRequest](h)
	check(t, "Released before the store has confirmed", len(received[session.Released](o)), 0)
	h.tell(&backend.ReleaseAnswer{ID: release.ID})
	check[any](t, "last message", o.messages[len(o.messages)-1], session.Released{Term: tm})
	check(t, "Released messages", len(received[session.Released](o)), 1)
}

// While a release is pending, attempts for the name wait, also those of another owner that has
// joined the name since.
func TestAttemptsWaitForTheRelease(t *testing.T) {
	for _, tt := range []struct {
		name string
		next func(h *harness, o *fakeOwner) *fakeOwner
	}{
		{"the same owner", func(h *harness, o *fakeOwner) *fakeOwner { return o }},
		{"another owner", func(h *harness, o *fakeOwner) *fakeOwner {
			h.tell(session.Leave{Name: "x", Owner: o})
			return h.join("x")
		}},
		{"an owner of several names", func(h *harness, o *fakeOwner) *fakeOwner {
			h.tell(session.Leave{Name: "x", Owner: o})
			return h.join("w", "x")
		}},
	} {
		t.Run(tt.name, func(t *testing.T) {
			h := newOpenHarness(t)
			o, tm := h.win("x", 7)
			o.release(tm)
			m := takeRequest[*backend.ReleaseRequest](h)
			tt.next(h, o).contend(2)
			h.tell(&backend.Freed{Names: []string{"x"}})
			h.RunFor(params.RenewInterval - 1)
			wantNone[*backend.AcquireRequest](h)
			h.tell(&backend.ReleaseAnswer{ID: m.ID})
			takeRequest[*backend.AcquireRequest](h)
		})
	}
}

// Leave ends and releases a term that the owner has not released.
func TestLeave(t *testing.T) {
	h := newOpenHarness(t)
	o, tm := h.win("x", 7)
	h.tell(session.Leave{Name: "x", Owner: o})
	check(t, "reason", tm.Reason(), term.Stopped)
	m := takeRequest[*backend.ReleaseRequest](h)
	check(t, "released", fmt.Sprint(m.Leases), "[{x 7}]")
	// The owner receives its Won only now, and releases the term.
	h.tell(session.Release{Term: tm})
	wantNone[*backend.ReleaseRequest](h)
	h.tell(&backend.ReleaseAnswer{ID: m.ID})
	check(t, "messages", len(received[session.TermLost](o))+len(received[session.Released](o)), 0)
}

// Releases share calls of up to MaxBatch leases, which are sent one after the other.
func TestReleasesAreBatched(t *testing.T) {
	h := newOpenHarness(t)
	const n = 2*backend.MaxBatch + 10
	owners := make([]*fakeOwner, n)
	for i := range owners {
		owners[i] = &fakeOwner{harness: h, names: []string{name(i)}}
		h.session.Tell(actor.NewRequest(session.Join{Names: owners[i].names, Owner: owners[i]}, discard{}))
		h.session.Tell(session.Contend{Name: name(i), Candidacy: 1})
	}
	h.RunFor(0)
	for _, m := range takeAll[*backend.AcquireRequest](h) {
		h.tell(answerWon(m, 7))
	}
	for _, o := range owners {
		tm := o.wonTerm()
		term.End(tm, term.Stopped)
		h.session.Tell(session.Release{Term: tm})
	}
	h.RunFor(0)
	var sizes []int
	for hasRequest[*backend.ReleaseRequest](h) {
		m := takeRequest[*backend.ReleaseRequest](h)
		wantNone[*backend.ReleaseRequest](h)
		sizes = append(sizes, len(m.Leases))
		h.tell(&backend.ReleaseAnswer{ID: m.ID})
	}
	check(t, "calls", fmt.Sprint(sizes), "[1000 1000 10]")
}

func answerWon(m *backend.AcquireRequest, token uint64) *backend.AcquireAnswer {
	a := &backend.AcquireAnswer{ID: m.ID}
	for _, name := range m.Names {
		a.Outcomes = append(a.Outcomes, outcome(name, token))
	}
	return a
}

// A client that always uses new names keeps nothing in memory for the old ones, even if answers are
// lost or late, or if names are held by other clients.
func TestMemoryDoesNotGrow(t *testing.T) {
	h := newOpenHarness(t)
	rounds := 0
	check(t, "entries after 100 names", h.useNames(&rounds, 100), 0)
	check(t, "entries after 1,000 more", h.useNames(&rounds, 1000), 0)
	check(t, "sessions ended", len(eventsOf[observe.SessionEnded](h)), 0)
	for _, want := range []observe.Result{observe.Succeeded, observe.Unknown} {
		if !slices.ContainsFunc(eventsOf[observe.Released](h), func(e observe.Released) bool { return e.Result == want }) ||
			!slices.ContainsFunc(eventsOf[observe.Attempted](h), func(e observe.Attempted) bool { return e.Result == want }) {
			t.Errorf("no call had the result %q", want)
		}
	}
}

// useNames uses n new names, waits until the session has forgotten all calls that might be answered
// late, and returns its footprint.
func (h *harness) useNames(rounds *int, n int) int {
	for range n {
		h.useName(*rounds)
		*rounds++
	}
	for range 10 {
		h.runAndRenew(params.Lease / 3)
		for _, m := range takeAll[*backend.ReleaseRequest](h) {
			h.tell(&backend.ReleaseAnswer{ID: m.ID})
		}
		for _, m := range takeAll[*backend.AcquireRequest](h) {
			h.tell(answerHeld(m))
		}
	}
	return h.inspector.Footprint()
}

// useName joins a new name, contends for it, and leaves. Depending on the round, it wins the name
// or not, and releases it or not.
func (h *harness) useName(round int) {
	name, token, fate := name(round), uint64(round+1), round%7
	o := h.join(name)
	o.contend(1)
	for _, m := range takeAll[*backend.AcquireRequest](h) {
		switch {
		case m.Names[0] != name: // an attempt to leave the queue of an earlier round
			h.tell(answerHeld(m))
		case fate == 1: // no answer
			h.runAndRenew(params.RenewInterval)
		case fate == 2: // a late answer
			h.runAndRenew(params.RenewInterval)
			h.answerAttempt(m, token)
		case fate == 3:
			h.answerAttempt(m, 0)
		default:
			h.answerAttempt(m, token)
		}
	}
	for _, w := range received[session.Won](o) {
		if fate != 4 {
			o.release(w.Terms[0])
		}
	}
	h.tell(session.Leave{Name: name, Owner: o})
	for range 3 {
		for _, m := range takeAll[*backend.ReleaseRequest](h) {
			if fate == 5 {
				h.tell(&backend.ReleaseAnswer{ID: m.ID, Err: errStore})
				h.runAndRenew(params.RenewInterval)
				continue
			}
			h.tell(&backend.ReleaseAnswer{ID: m.ID})
		}
	}
	h.tell(session.Watch{Name: name, Watcher: o})
	h.tell(session.Unwatch{Name: name, Watcher: o})
	h.tell(actor.NewRequest(session.Inspect{Names: []string{name}}, discard{}))
	h.runAndRenew(time.Millisecond)
}

// runAndRenew runs the world for d, and answers all renewals without a list.
func (h *harness) runAndRenew(d time.Duration) {
	for end := h.Now().Add(d); h.Now() < end; {
		h.RunFor(min(end.Sub(h.Now()), 100*time.Millisecond))
		h.answerRenewals()
	}
}

// The release of a term whose lease has ended is complete at once, even if the next session is releasing the same token.
func TestReleaseOfAnEndedLease(t *testing.T) {
	h := newOpenHarness(t)
	o, old := h.win("x", 7)
	h.answerRenewal(h.nextRenewal(), 1)
	o.release(old)
	check(t, "Released messages in the same session", len(received[session.Released](o)), 1)
	h.tell(&backend.RenewAnswer{ID: h.nextRenewal().ID, Err: backend.ErrExpired})
	h.open(params.Lease)
	o.contend(2)
	h.answerAttempt(takeRequest[*backend.AcquireRequest](h), 7)
	o.release(old)
	wantNone[*backend.ReleaseRequest](h)
	received[session.Released](o)
	o.release(o.wonTerm())
	o.release(old)
	if got := received[session.Released](o); len(got) != 1 || got[0].Term != old {
		t.Errorf("the owner received %v, want one Released with the old term", got)
	}
}

// R28: the session remembers a released token for two lease durations, and while an earlier attempt may be answered.
func TestReleasedTokenIsForgotten(t *testing.T) {
	for hangs, kept := range map[bool]time.Duration{false: 2 * params.Lease, true: params.RenewInterval + 2*params.Lease} {
		h := newOpenHarness(t)
		o, tm := h.win("x", 7)
		o.release(tm)
		if hangs {
			h.join("y")
			h.tell(session.Contend{Name: "y", Candidacy: 1, Once: true})
			takeRequest[*backend.AcquireRequest](h)
			h.tell(session.Withdraw{Name: "y"})
		}
		h.tell(&backend.ReleaseAnswer{ID: takeRequest[*backend.ReleaseRequest](h).ID})
		h.runAndRenew(kept - 1)
		h.win("a", 8) // each answer makes the session check its tokens
		check(t, fmt.Sprint("tokens just before ", kept), h.inspector.ReleasedTokens(), 1)
		h.RunFor(1)
		if !hangs {
			h.win("b", 9)
		}
		check(t, fmt.Sprint("tokens after ", kept), h.inspector.ReleasedTokens(), 0)
	}
}

// R28: when the session forgets a release, it keeps the token of a later one of the same name.
func TestLaterReleasedTokenIsKept(t *testing.T) {
	h := newOpenHarness(t)
	for token := range uint64(2) {
		o, _ := h.win("x", token+1)
		h.tell(session.Leave{Name: "x", Owner: o})
		h.tell(&backend.ReleaseAnswer{ID: takeRequest[*backend.ReleaseRequest](h).ID})
		h.runAndRenew(params.Lease + params.RenewInterval)
		check(t, "tokens", h.inspector.ReleasedTokens(), 1)
	}
	h.runAndRenew(params.Lease)
	check(t, "entries", h.inspector.Footprint(), 0)
}

// The session remembers a limited number of confirmed releases.
func TestReleasedTokensAreLimited(t *testing.T) {
	h := newOpenHarness(t)
	orphans := make([]backend.Lease, session.KeptReleases+1)
	for i := range orphans {
		orphans[i] = backend.Lease{Name: name(i), Token: 7}
	}
	h.answerRenewal(h.nextRenewal(), 1, orphans...)
	for hasRequest[*backend.ReleaseRequest](h) {
		h.tell(&backend.ReleaseAnswer{ID: takeRequest[*backend.ReleaseRequest](h).ID})
	}
	check(t, "tokens", h.inspector.ReleasedTokens(), session.KeptReleases)
}

// A failed release shows in the snapshot and in an event. After a success, the back-off begins anew.
func TestReleaseBackoffIsReset(t *testing.T) {
	h := newOpenHarness(t)
	for i := range 3 {
		o, tm := h.win(name(i), 7)
		o.release(tm)
		h.RunFor(time.Millisecond)
		h.tell(&backend.ReleaseAnswer{ID: takeRequest[*backend.ReleaseRequest](h).ID, Err: errStore})
		check(t, "error", h.view.Load().LastErr, errStore)
		check(t, "event", eventsOf[observe.Released](h)[2*i], observe.Released{Result: observe.Unknown, Leases: 1, Took: time.Millisecond})
		h.tell(session.Watch{Name: name(i), Watcher: o}) // other calls do not shorten the back-off
		wantNone[*backend.ReleaseRequest](h)
		h.RunFor(2 * params.MinBackoff)
		h.tell(&backend.ReleaseAnswer{ID: takeRequest[*backend.ReleaseRequest](h).ID})
	}
}

// R28: the session keeps a token while it releases that token a second time.
func TestTokenIsKeptDuringASecondRelease(t *testing.T) {
	h := newOpenHarness(t)
	o, tm := h.win("x", 7)
	o.release(tm)
	h.tell(&backend.ReleaseAnswer{ID: takeRequest[*backend.ReleaseRequest](h).ID})
	h.answerRenewal(h.nextRenewal(), 1, backend.Lease{Name: "x", Token: 7})
	h.runAndRenew(2 * params.Lease)
	check(t, "tokens", h.inspector.ReleasedTokens(), 1)
}
