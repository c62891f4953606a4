package session_test

import (
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/session"
)

// The tests of this file have rules about the longest or the earliest of several things. That one is
// neither the first nor the last of them.

func TestWithheldForTheLongestWaitOfSeveralNames(t *testing.T) {
	h := newOpenHarness(t)
	o := h.join("a", "b", "c")
	o.contend(1)
	h.answerNext(backend.AllOrNone,
		backend.Outcome{Name: "a", Withheld: time.Second},
		backend.Outcome{Name: "b", Withheld: 3 * time.Second},
		backend.Outcome{Name: "c", Withheld: 2 * time.Second},
	)

	err := received[session.NotWon](o)[0].Err
	withheld, ok := errors.AsType[*backend.WithheldError](err)
	if !ok || withheld.For != 3*time.Second {
		t.Errorf("the error is %v, want that leases are withheld for 3s", err)
	}
}

func TestQueueCheckForTheEarliestOfSeveralHolders(t *testing.T) {
	h := newOpenHarness(t)
	h.join("a", "b", "c").contend(1)
	free := func(name string) backend.Outcome {
		return backend.Outcome{Name: name, Holder: backend.Holder{Name: name}}
	}
	h.answerNext(backend.AllOrNone, free("a"), free("b"), heldByOther("c", false))
	queued := []backend.Outcome{heldByOther("a", true), heldByOther("b", true), heldByOther("c", true)}
	queued[1].Holder.Remaining = time.Second
	h.answerNext(backend.EachOrQueue, queued...)

	h.RunFor(time.Second - 1)
	wantNone[*backend.AcquireRequest](h)
	h.RunFor(params.RetryJitter + 1)
	takeRequest[*backend.AcquireRequest](h)
}

// The answer to an attempt from before a release may still contain the released token, however many
// later attempts are unanswered too.
func TestReleasedTokenIsKeptForTheOldestOfSeveralAttempts(t *testing.T) {
	h := newOpenHarness(t)
	hang := func(name string) {
		h.join(name)
		h.tell(session.Contend{Name: name, Candidacy: 1, Once: true})
		takeRequest[*backend.AcquireRequest](h)
		h.tell(session.Withdraw{Name: name})
	}
	o, tm := h.win("x", 7)
	o.release(tm)
	hang("earlier")
	h.tell(&backend.ReleaseAnswer{ID: takeRequest[*backend.ReleaseRequest](h).ID})
	h.runAndRenew(params.Lease)
	hang("later")
	h.runAndRenew(params.Lease)

	// Each answer makes the session check its tokens, and visit the attempts in a different order.
	for i := range 100 {
		h.win(name(i), uint64(8+i))
		check(t, fmt.Sprint("tokens after answer ", i), h.inspector.ReleasedTokens(), 1)
	}
}
