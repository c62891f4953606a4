package session_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/session"
	"github.com/simba-go/simba/term"
)

// nextRenewal waits for the next renewal and returns it.
func (h *harness) nextRenewal() *backend.RenewRequest {
	h.t.Helper()
	if !h.RunUntil(params.RenewInterval, func() bool { return hasRequest[*backend.RenewRequest](h) }) {
		h.t.Fatal("no renewal within an interval")
	}
	return takeRequest[*backend.RenewRequest](h)
}

// R24: a term ends with TAKEN_OVER if its lease is not in the store's list, or has another token
// there.
func TestTakenOver(t *testing.T) {
	for _, tt := range []struct {
		name   string
		listed []backend.Lease
		lost   bool
	}{
		{"listed", []backend.Lease{{Name: "x", Token: 7}}, false},
		{"gone", nil, true},
		{"another name", []backend.Lease{{Name: "y", Token: 7}}, true},
		{"another token", []backend.Lease{{Name: "x", Token: 8}}, true},
	} {
		t.Run(tt.name, func(t *testing.T) {
			h := newOpenHarness(t)
			o, tm := h.win("x", 7)
			h.answerRenewal(h.nextRenewal(), 1, tt.listed...)
			check(t, "valid", tm.Valid(), !tt.lost)
			ended := received[session.TermLost](o)
			if !tt.lost {
				check(t, "told", len(ended), 0)
				return
			}
			if len(ended) != 1 || ended[0].Reason != term.TakenOver || ended[0].Term != tm || tm.Reason() != term.TakenOver {
				t.Errorf("the owner received %v, want one TermLost with TAKEN_OVER", ended)
			}
			check(t, "state", h.state(), session.Live)
			check(t, "held", h.view.Load().Leases, 0)
			// A Release has no effect any more, but is answered.
			h.tell(session.Release{Term: tm})
			check(t, "Released messages", len(received[session.Released](o)), 1)
		})
	}
}

// R24: the list in an answer ends only terms that began before the renewal was sent.
func TestWonDuringRenewal(t *testing.T) {
	h := newOpenHarness(t)
	h.RunFor(time.Second)
	h.join("late").contend(1)
	attempt := takeRequest[*backend.AcquireRequest](h)
	m := h.nextRenewal()
	_, tm := h.win("x", 7)
	h.answerAttempt(attempt, 5) // sent before the renewal, but won after it
	h.answerRenewal(m, 1)       // the list is older than both terms
	check(t, "valid", tm.Valid(), true)
	check(t, "held", h.view.Load().Leases, 2)
	h.answerRenewal(h.nextRenewal(), 1) // this list is newer
	check(t, "reason", tm.Reason(), term.TakenOver)
	check(t, "held", h.view.Load().Leases, 0)
}

// R24: a term that began while a renewal hung is checked by the next renewal, and not by the late
// answer.
func TestWonDuringHungRenewal(t *testing.T) {
	h := newOpenHarness(t)
	late := h.nextRenewal()
	_, tm := h.win("x", 7)
	h.RunFor(params.RenewInterval)
	m := h.nextRenewal()
	h.answerRenewal(late, 1)
	check(t, "valid", tm.Valid(), true)
	h.answerRenewal(m, 1)
	check(t, "reason", tm.Reason(), term.TakenOver)
}

// winMany makes the session win size leases with token 7.
func (h *harness) winMany(size int) (leases []backend.Lease) {
	h.t.Helper()
	var names []string
	var tokens []uint64
	for i := range size {
		leases = append(leases, backend.Lease{Name: name(i), Token: 7})
		names, tokens = append(names, name(i)), append(tokens, 7)
		h.session.Tell(actor.NewRequest(session.Join{Names: []string{name(i)}, Owner: &fakeOwner{}}, discard{}))
	}
	h.contendTogether(names...)
	h.answerAttempt(takeRequest[*backend.AcquireRequest](h), tokens...)
	check(h.t, "held", h.view.Load().Leases, size)
	return leases
}

// R24: small sessions ask for the complete list in each renewal; large ones in every eighth, after
// a win, and after a call whose outcome is unknown.
func TestFullLists(t *testing.T) {
	for _, size := range []int{session.FullBelow, session.FullBelow + 1} {
		t.Run(fmt.Sprint(size), func(t *testing.T) {
			h := newOpenHarness(t)
			leases := h.winMany(size)
			for i := 1; i <= 3*session.FullEvery; i++ {
				m := h.nextRenewal()
				check(t, fmt.Sprint("renewal ", i, " asks for the complete list"), m.Full, size <= session.FullBelow || i == 1 || i%session.FullEvery == 0)
				check(t, "known", m.Known, uint64(min(i-1, 1)*5))
				answer := &backend.RenewAnswer{ID: m.ID, Renewal: backend.Renewal{Remaining: params.Lease, Revision: 5}}
				if i == 1 || m.Full {
					answer.Renewal.Complete, answer.Renewal.Leases = true, leases
				}
				h.tell(answer)
				check(t, "held", h.view.Load().Leases, size)
			}
			h.tell(&backend.RenewAnswer{ID: h.nextRenewal().ID, Err: errStore})
			check(t, "after a failure", h.nextRenewal().Full, true)
		})
	}
}

// R24: a store that was restored from a backup made before a win has the revision that the session
// knows. The session must not take that for a confirmation of its new lease.
func TestOlderDataAfterAWin(t *testing.T) {
	h := newOpenHarness(t)
	leases := h.winMany(session.FullBelow + 1)
	h.answerRenewal(h.nextRenewal(), 5, leases...)
	check(t, "asks for the complete list when nothing has changed", h.answerUnchanged(5), false)

	m := h.nextRenewal() // its list is older than the win
	_, tm := h.win("late", 7)
	h.answerRenewal(m, 5, leases...)
	check(t, "valid", tm.Valid(), true)
	m = h.nextRenewal()
	check(t, "asks for the complete list after a win", m.Full, true)
	h.answerRenewal(m, 5, leases...)
	check(t, "reason", tm.Reason(), term.TakenOver)
	check(t, "asks for the complete list again", h.answerUnchanged(5), false)
}

// After a release, the session has the lease again in such a store, without a term (R25).
func TestOlderDataAfterARelease(t *testing.T) {
	h := newOpenHarness(t)
	leases := append(h.winMany(session.FullBelow+1), backend.Lease{Name: "gone", Token: 7})
	o, tm := h.win("gone", 7)
	h.answerRenewal(h.nextRenewal(), 5, leases...)
	o.release(tm)
	h.tell(&backend.ReleaseAnswer{ID: takeRequest[*backend.ReleaseRequest](h).ID})
	m := h.nextRenewal()
	check(t, "asks for the complete list after a release", m.Full, true)
	h.answerRenewal(m, 5, leases...)
	check(t, "released again", fmt.Sprint(takeRequest[*backend.ReleaseRequest](h).Leases), "[{gone 7}]")
}

// answerUnchanged answers the next renewal without a list, and reports whether the renewal asked
// for one.
func (h *harness) answerUnchanged(revision uint64) (full bool) {
	h.t.Helper()
	m := h.nextRenewal()
	h.tell(&backend.RenewAnswer{ID: m.ID, Renewal: backend.Renewal{Remaining: params.Lease, Revision: revision}})
	return m.Full
}

// R25: a listed lease is released if it has neither a term, nor a candidate, nor a pending release.
func TestOrphan(t *testing.T) {
	orphan := backend.Lease{Name: "x", Token: 7}
	for _, tt := range []struct {
		name   string
		before func(h *harness)
		want   string // what is released
	}{
		{"no owner", func(*harness) {}, "[[{x 7}]]"},
		{"an owner that does not contend", func(h *harness) { h.join("x") }, "[[{x 7}]]"},
		{"an owner that won another term", func(h *harness) { h.win("x", 8) }, "[]"},
		{"an attempt under way", func(h *harness) { h.join("x").contend(1) }, "[]"},
		{"a release that is pending", func(h *harness) {
			o, tm := h.win("x", 7)
			o.release(tm)
			takeRequest[*backend.ReleaseRequest](h)
		}, "[]"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			h := newOpenHarness(t)
			h.RunFor(params.RenewInterval - 1)
			m := h.nextRenewal()
			tt.before(h)
			h.answerRenewal(m, 1, orphan)
			var released [][]backend.Lease
			for _, m := range takeAll[*backend.ReleaseRequest](h) {
				released = append(released, m.Leases)
			}
			check(t, "released", fmt.Sprint(released), tt.want)
		})
	}
}

// R25, R30: if the store lists a lease of a waiting candidate's name, the candidate tries at once,
// and wins that lease.
func TestOrphanOfACandidate(t *testing.T) {
	h := newOpenHarness(t)
	o := h.join("x")
	h.RunFor(params.RenewInterval - 500*time.Millisecond)
	o.contend(1)
	m := takeRequest[*backend.AcquireRequest](h)
	h.tell(&backend.AcquireAnswer{ID: m.ID, Err: errStore})
	h.answerRenewal(h.nextRenewal(), 1, backend.Lease{Name: "x", Token: 7})
	wantNone[*backend.ReleaseRequest](h)
	h.answerAttempt(takeRequest[*backend.AcquireRequest](h), 7)
	check(t, "token", o.wonTerm().Token(), 7)
}

// R25: after a lost answer, a candidate for several names has one of them. It releases that lease
// if the others are not free, so that other clients can have it.
func TestOrphanOfSeveralNames(t *testing.T) {
	h := newOpenHarness(t)
	o := h.join("x", "y")
	h.RunFor(params.RenewInterval - 500*time.Millisecond)
	o.contend(1)
	h.tell(&backend.AcquireAnswer{ID: takeRequest[*backend.AcquireRequest](h).ID, Err: errStore})
	h.answerRenewal(h.nextRenewal(), 1, backend.Lease{Name: "x", Token: 7})
	h.answerAttempt(takeRequest[*backend.AcquireRequest](h), 7, 0)
	check(t, "released", fmt.Sprint(takeRequest[*backend.ReleaseRequest](h).Leases), "[{x 7}]")
}

// If an owner has ended its term just before the lease is found missing, it gets no TermLost, and its
// release is complete at once.
func TestMissingAndReleased(t *testing.T) {
	h := newOpenHarness(t)
	o, tm := h.win("x", 7)
	m := h.nextRenewal()
	term.End(tm, term.Stopped) // the owner's Release is on its way
	h.answerRenewal(m, 1)
	check(t, "Ended messages", len(received[session.TermLost](o)), 0)
	h.tell(session.Release{Term: tm})
	check(t, "Released messages", len(received[session.Released](o)), 1)
	wantNone[*backend.ReleaseRequest](h)
}

// A store that cannot make the list of leases in time renews the session without it. The next renewal asks for the list again.
func TestRenewalWithoutTheList(t *testing.T) {
	h := newOpenHarness(t)
	o, won := h.win("x", 7)
	for range 3 {
		m := h.nextRenewal()
		if m.Known != 0 || !m.Full {
			t.Errorf("the session asked for %+v, want the complete list", m)
		}
		h.tell(&backend.RenewAnswer{ID: m.ID, Renewal: backend.Renewal{Remaining: params.Lease}})
	}
	check(t, "valid", won.Valid(), true)
	check(t, "lost terms", len(received[session.TermLost](o)), 0)
}

// R25: after an attempt with an unknown outcome, a large session asks for the list of its leases.
func TestFullListAfterAFailedAttempt(t *testing.T) {
	h := newOpenHarness(t)
	var leases []backend.Lease
	for i := range session.FullBelow + 1 {
		h.win(name(i), 7)
		leases = append(leases, backend.Lease{Name: name(i), Token: 7})
	}
	h.answerRenewal(h.nextRenewal(), 1, leases...)
	h.join("x").contend(1)
	h.tell(&backend.AcquireAnswer{ID: takeRequest[*backend.AcquireRequest](h).ID, Err: errStore})
	check(t, "asks for the list", h.nextRenewal().Full, true)
}

// An owner that learns of one loss may give up other terms, as a group does with its partitions after
// the loss of its seat. Those that were lost too must already have the true reason.
func TestTermsThatAreLostTogetherEndBeforeAnOwnerIsTold(t *testing.T) {
	for reason, lose := range map[term.Reason]func(*harness){
		term.DeadlinePassed: func(h *harness) { h.RunFor(params.Lease) },
		term.TakenOver:      func(h *harness) { h.answerRenewal(h.nextRenewal(), 1) },
	} {
		t.Run(reason.String(), func(t *testing.T) {
			h := newOpenHarness(t)
			_, first := h.win("x", 7)
			_, second := h.win("y", 8)
			told := 0
			h.OnSend(func(_, _ actor.Ref, msg actor.Message) {
				if _, ok := msg.(session.TermLost); ok {
					told++
					check(t, "reason of x", first.Reason(), reason)
					check(t, "reason of y", second.Reason(), reason)
				}
			})
			lose(h)
			check(t, "owners that were told", told, 2)
		})
	}
}
