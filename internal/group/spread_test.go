package group

import (
	"fmt"
	"strings"
	"testing"

	"github.com/simba-go/simba/actor"
)

// forwarder is a context that delivers messages immediately.
type forwarder struct{ actor.Context }

func (*forwarder) Send(to actor.Ref, msg actor.Message) { to.Tell(msg) }

// inbox is an address that passes messages to a function.
type inbox func(actor.Message)

func (f inbox) Tell(msg actor.Message) { f(msg) }
func (inbox) String() string           { return "inbox" }

// R63: "a" claims a partition of the busiest process, if that has at least two more.
func TestSpreaderAddsUpTheGroups(t *testing.T) {
	var claims string
	members := make([]inbox, 4)
	s := NewSpreader()
	s.Receive(nil, actor.Started{})
	for i, c := range []struct {
		group                 int
		owners, donors, claim string
	}{
		{0, "b", "b", ""},
		{0, "b", "b", ""}, // a report replaces the earlier one
		{1, "bc", "", ""},
		{2, "cb", "cb", "2b"},
		{3, "b", "b", "3b"}, // b has 3, and a has the 1 that it has claimed
		{0, "b", "b", ""},   // both have 2
		{3, "", "", ""},
		{0, "b", "b", ""}, // b has 2, and a has 1
		{2, "", "", ""},
		{0, "b", "b", "0b"},
		{0, "", "", ""},
		{1, "", "", ""},
	} {
		members[c.group] = func(msg actor.Message) { claims += fmt.Sprint(c.group, msg.(claimFrom).session) }
		report := shareReport{member: &members[c.group], session: "a", donors: strings.Split(c.donors, "")}
		if c.owners != "" {
			report.shares = make(map[string]int)
		}
		for _, r := range c.owners {
			report.shares[string(r)]++
		}
		claims = ""
		if s.Receive(&forwarder{}, report); claims != c.claim {
			t.Errorf("report %d leads to the claim %q, want %q", i, claims, c.claim)
		}
	}
	if s := s.(*spreader); len(s.shares)+len(s.load) > 0 {
		t.Errorf("all members have left, and the spreader has %+v", s)
	}
}
