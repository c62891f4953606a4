package session_test

import (
	"testing"

	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/session"
)

// abandonAttempt returns the pending attempt of an owner that has left.
func (h *harness) abandonAttempt(once bool, names ...string) *backend.AcquireRequest {
	o := h.join(names...)
	h.tell(session.Contend{Name: names[0], Candidacy: 1, Once: once})
	m := takeRequest[*backend.AcquireRequest](h)
	h.tell(session.Leave{Name: names[0], Owner: o})
	return m
}

// R26: a candidate asks once more, if an older attempt may have taken its session out of the queue.
func TestCandidateOvertakesAnAttempt(t *testing.T) {
	for name, tt := range map[string]struct {
		once, queues bool
		names        []string
	}{
		"TryLock": {once: true, names: []string{"x"}},
		"LockAll": {names: []string{"w", "x"}},
		"Lock":    {queues: true, names: []string{"x"}},
	} {
		t.Run(name, func(t *testing.T) {
			for first := range 2 { // the order of the answers says nothing about that at the store
				h := newOpenHarness(t)
				older := &backend.AcquireAnswer{ID: h.abandonAttempt(tt.once, tt.names...).ID}
				for _, name := range tt.names {
					older.Outcomes = append(older.Outcomes, heldByOther(name, tt.queues))
				}
				h.join("x").contend(1)
				answers := []*backend.AcquireAnswer{
					older, {ID: takeRequest[*backend.AcquireRequest](h).ID, Outcomes: []backend.Outcome{heldByOther("x", true)}},
				}
				h.tell(answers[first])
				h.tell(answers[1-first])
				if !tt.queues {
					h.answerNext(backend.EachOrQueue, heldByOther("x", true))
				}
				h.runAndRenew(2 * params.RenewInterval)
				wantNone[*backend.AcquireRequest](h)
			}
		})
	}
}

// R26: after an attempt without an answer, a candidate retries in its queue, but not forever.
func TestCandidateDoubtsItsPlaceForTwoLeases(t *testing.T) {
	h := newOpenHarness(t)
	h.abandonAttempt(true, "x") // that attempt never gets its answer
	h.waitInQueue("x")          // and this candidate never wins
	triesWithinAnInterval := func() bool {
		h.runAndRenew(params.RenewInterval)
		tries := hasRequest[*backend.AcquireRequest](h)
		if tries {
			h.answerNext(backend.EachOrQueue, heldByOther("x", true))
		}
		return tries
	}
	for range 2 * params.Lease / params.RenewInterval {
		check(t, "retries", triesWithinAnInterval(), true)
	}
	// The doubt ends around now, so these two intervals may have a retry or not.
	triesWithinAnInterval()
	triesWithinAnInterval()
	first, second := triesWithinAnInterval(), triesWithinAnInterval() // one may be a check of the queue
	check(t, "still retries", first && second, false)
}
