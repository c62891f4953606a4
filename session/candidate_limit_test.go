package session_test

import (
	"fmt"
	"testing"

	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/session"
)

func TestStoreLimitsTheCandidatesOfAnAttempt(t *testing.T) {
	for isPlain, want := range map[bool]string{false: "[2 2 1]", true: "[5]"} {
		h := newHarness(t, params)
		grant := backend.Grant{Session: "session", Remaining: params.Lease}
		h.tell(&backend.OpenAnswer{ID: takeRequest[*backend.OpenRequest](h).ID, Grant: grant, BatchLimits: backend.BatchLimits{Candidates: 2}})
		for i := range 5 {
			h.join(name(i))
		}
		for i := range 5 {
			h.session.Tell(session.Contend{Name: name(i), Candidacy: 1, Plain: isPlain})
		}
		h.RunFor(0)
		var sizes []int
		for _, m := range takeAll[*backend.AcquireRequest](h) {
			sizes = append(sizes, len(m.Names))
		}
		check(t, "sizes", fmt.Sprint(sizes), want)
	}
}
