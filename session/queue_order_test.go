package session_test

import (
	"slices"
	"testing"
	"time"

	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/session"
)

func TestRequeueLeavesTheQueueAndJoinsItAgain(t *testing.T) {
	h := newOpenHarness(t)
	h.waitInQueue("x")
	h.tell(session.Requeue{Names: []string{"x", "unknown"}})
	h.answerNext(backend.Each, heldByOther("x", false))
	h.answerNext(backend.EachOrQueue, heldByOther("x", true))
	wantNone[*backend.AcquireRequest](h)
}

func TestRequeueKeepsAWin(t *testing.T) {
	h := newOpenHarness(t)
	o := h.waitInQueue("x")
	h.tell(session.Requeue{Names: []string{"x"}})
	h.answerNext(backend.Each, outcome("x", 7))
	check(t, "token", o.wonTerm().Token(), 7)
	wantNone[*backend.AcquireRequest](h)
}

func TestRequeueCostsNothingWithoutQueues(t *testing.T) {
	h := newOpenHarness(t)
	h.join("x").contend(1)
	h.answerNext(backend.EachOrQueue, heldByOther("x", false))
	h.tell(session.Requeue{Names: []string{"x"}})
	wantNone[*backend.AcquireRequest](h)
}

// The client has held "own", and has waited for "other". Each row is the first answer after an outage.
func TestHeadStartAfterAnOutage(t *testing.T) {
	headStart := params.RenewInterval / 5 * 12
	heldFor := func(d time.Duration) backend.Outcome {
		out := heldByOther("own", true)
		out.Holder.Remaining = d
		return out
	}
	for name, tt := range map[string]struct {
		answer      backend.Outcome
		byOldHolder bool
		standsBack  bool
		wait        time.Duration
	}{
		"its lease is free":          {answer: outcome("own", 2), wait: headStart},
		"its runs fail":              {answer: outcome("own", 2), standsBack: true, wait: headStart * 3 / 2},
		"its last session lives on":  {answer: heldFor(params.Lease), byOldHolder: true, wait: headStart},
		"the outage was its own":     {answer: heldFor(params.Lease)},
		"its successor is expiring":  {answer: heldFor(time.Second), wait: headStart},
		"the store withholds leases": {answer: backend.Outcome{Name: "own", Withheld: params.Lease}, wait: params.Lease + headStart},
	} {
		t.Run(name, func(t *testing.T) {
			h := newOpenHarness(t)
			own := h.join("own")
			h.tell(session.Contend{Name: "own", Candidacy: 1, Courteous: true})
			h.answerNext(backend.EachOrQueue, outcome("own", 1))
			lost := own.wonTerm()
			h.join("other")
			h.tell(session.Contend{Name: "other", Candidacy: 1, Courteous: true})
			h.answerNext(backend.EachOrQueue, heldByOther("other", true))
			h.RunFor(params.RenewInterval)
			h.tell(&backend.RenewAnswer{ID: takeRequest[*backend.RenewRequest](h).ID, Err: backend.ErrExpired})
			h.tell(session.Contend{Name: "own", Candidacy: 2, Courteous: true})
			h.RunFor(2 * params.MinBackoff)
			takeAll[*backend.AcquireRequest](h)
			h.open(params.Lease)
			if tt.byOldHolder {
				tt.answer.Holder.Session = lost.Session()
			}
			h.answerNext(backend.EachOrQueue, tt.answer)

			began := h.Now()
			for !h.asksFor("other") && h.Now().Sub(began) < time.Minute {
				if tt.standsBack {
					h.tell(session.StandBack{})
				}
				h.runAndRenew(100 * time.Millisecond)
			}
			check(t, "the wait", h.Now().Sub(began), tt.wait)
		})
	}
}

func (h *harness) asksFor(name string) bool {
	for _, m := range takeAll[*backend.AcquireRequest](h) {
		if slices.Contains(m.Names, name) {
			return true
		}
	}
	return false
}
