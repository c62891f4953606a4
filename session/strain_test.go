package session_test

import (
	"fmt"
	"testing"

	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/internal/batchsize"
	"github.com/simba-go/simba/session"
	"github.com/simba-go/simba/term"
)

// releaseTogether wins n names and releases them in one step. It returns the first call for that.
func releaseTogether(h *harness, prefix string, n int) *backend.ReleaseRequest {
	var terms []*term.Term
	for i := range n {
		_, won := h.win(fmt.Sprint(prefix, i), 7)
		terms = append(terms, won)
	}
	for _, won := range terms {
		h.session.Tell(session.Release{Term: won})
	}
	h.RunFor(0)
	return takeRequest[*backend.ReleaseRequest](h)
}

// newStrainedHarness returns a session whose call for 12 releases has just timed out. The renewal
// that was due at the same time has no answer yet.
func newStrainedHarness(t *testing.T) *harness {
	h := newOpenHarness(t)
	releaseTogether(h, "first-", 12)
	h.RunFor(params.RenewInterval)
	return h
}

// R72
func TestSmallerCallsWaitForTheRenewal(t *testing.T) {
	h := newStrainedHarness(t)
	h.RunFor(4 * params.MinBackoff)
	wantNone[*backend.ReleaseRequest](h)
	h.answerRenewals()
	h.RunFor(0)
	check(t, "leases in the next call", len(takeRequest[*backend.ReleaseRequest](h).Leases), batchsize.Min)
}

// R72
func TestRenewalOfAnIdleSessionRestoresTheSizeOfCalls(t *testing.T) {
	h := newStrainedHarness(t)
	h.answerRenewals()
	h.RunFor(4 * params.MinBackoff)
	for range 2 {
		h.tell(&backend.ReleaseAnswer{ID: takeRequest[*backend.ReleaseRequest](h).ID})
	}
	h.RunFor(params.RenewInterval)
	h.answerRenewals()
	// After the few calls above, the size would still be smaller.
	check(t, "leases in one call", len(releaseTogether(h, "second-", backend.MaxBatch).Leases), backend.MaxBatch)
}
