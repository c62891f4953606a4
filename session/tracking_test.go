package session_test

import (
	"testing"

	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/session"
	"github.com/simba-go/simba/term"
)

// newTrackedHarness returns a large session that has received its list from a store that tracks it.
func newTrackedHarness(t *testing.T) (*harness, []backend.Lease) {
	h := newOpenHarness(t)
	leases := h.winMany(session.FullBelow + 1)
	h.answerTracked(h.nextRenewal(), leases)
	return h, leases
}

// answerTracked answers with an unchanged revision, and reports whether the list was asked for.
func (h *harness) answerTracked(m *backend.RenewRequest, leases []backend.Lease) (full bool) {
	r := backend.Renewal{Remaining: params.Lease, Revision: 7, Tracked: true, Count: len(leases), Complete: m.Full}
	if m.Full {
		r.Leases = leases
	}
	h.tell(&backend.RenewAnswer{ID: m.ID, Renewal: r})
	return m.Full
}

// R24: wins and releases need no list, whether the store counts before or after them.
func TestTrackedSessionNeedsNoList(t *testing.T) {
	h, leases := newTrackedHarness(t)
	for i := range 2 * session.FullEvery {
		renewal := h.nextRenewal()
		o, tm := h.win("short"+name(i), uint64(10_000+i))
		o.release(tm)
		h.tell(&backend.ReleaseAnswer{ID: takeRequest[*backend.ReleaseRequest](h).ID})
		counted := append(make([]backend.Lease, i%2), leases...)
		check(t, "asks for the list", h.answerTracked(renewal, counted), false)
	}
}

func TestTrackedSessionNoticesALossImmediately(t *testing.T) {
	h, leases := newTrackedHarness(t)
	_, tm := h.win("lost", 10_000)
	h.answerTracked(h.nextRenewal(), leases)
	h.answerTracked(takeRequest[*backend.RenewRequest](h), leases)
	check(t, "reason", tm.Reason(), term.TakenOver)
}

// R25
func TestTrackedSessionFindsLeasesThatItDoesNotKnow(t *testing.T) {
	h, leases := newTrackedHarness(t)
	orphan := backend.Lease{Name: "x", Token: 10_000}
	for range 2 {
		h.answerTracked(h.nextRenewal(), append(leases, orphan))
	}
	check(t, "released", takeRequest[*backend.ReleaseRequest](h).Leases[0], orphan)

	h, leases = newTrackedHarness(t)
	renewal := h.nextRenewal()
	h.waitInQueue("x")
	h.answerTracked(renewal, append(leases, orphan))
	check(t, "attempt", takeRequest[*backend.AcquireRequest](h).Names[0], "x")
}

// The store may carry out a failed attempt after the next renewal.
func TestTrackedSessionListsTwiceAfterAFailedAttempt(t *testing.T) {
	h, leases := newTrackedHarness(t)
	h.join("x")
	h.tell(session.Contend{Name: "x", Candidacy: 1, Once: true})
	h.tell(&backend.AcquireAnswer{ID: takeRequest[*backend.AcquireRequest](h).ID, Err: errStore})
	h.tell(session.Withdraw{Name: "x"})
	for i := 1; i <= 2*session.FullEvery; i++ {
		check(t, "asks for the list", h.answerTracked(h.nextRenewal(), leases), i == 1 || i == session.FullEvery)
	}
}
