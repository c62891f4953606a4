package drivertest

import (
	"slices"
	"testing"
	"time"

	"github.com/simba-go/simba/backend"
)

// RunRenewals renews a session in each state.
func (g Guards) RunRenewals(t *testing.T) {
	for _, state := range g.sessionStates() {
		t.Run(state.name, func(t *testing.T) { g.checkDeadline(t, state) })
	}
	for _, state := range g.leaseStates() {
		t.Run(state.name, func(t *testing.T) { g.checkList(t, state, 1, 1) })
		t.Run(state.name+" in a large session", func(t *testing.T) {
			g.checkList(t, state, backend.SmallSession, 8) // R24
		})
	}
}

// checkDeadline checks that the store keeps the session for exactly the time that it promises.
func (g Guards) checkDeadline(t *testing.T, state guardedState) {
	g.Exec(g.Start)
	known := NewClient(t, g.Driver).MustRenew("me").Revision
	var renewal backend.Renewal
	unblocked := g.callIn(t, state, func() (err error) {
		renewal, err = g.Driver.Renew(Context(t), "me", known, false)
		return err
	})
	if state.ended {
		return
	}
	if renewal.Remaining != time.Hour {
		t.Errorf("the renewal promises %v, want an hour", renewal.Remaining)
	}
	renewed := time.UnixMicro(g.Deadline("me")).Add(-time.Hour)
	if renewed.Before(unblocked.Truncate(time.Microsecond)) || renewed.After(time.Now()) {
		t.Errorf("the hour counts from %v, but the call ran at %v", renewed, unblocked)
	}
}

// checkList gives the session more leases, changes the lease a, and checks what the client knows
// after some renewals.
func (g Guards) checkList(t *testing.T, state guardedState, more, renewals int) {
	g.Exec(g.Start)
	c := NewClient(t, g.Driver)
	kept := append(c.MustAcquireMany("me", more), leaseB)
	first := c.MustRenew("me")
	known := first
	g.callIn(t, state, func() error {
		for range renewals {
			renewal, err := g.Driver.Renew(c.Ctx, "me", known.Revision, false)
			if err != nil {
				return err
			}
			if renewal.Complete {
				known = renewal
			}
		}
		return nil
	})
	if listed := slices.Contains(known.Leases, leaseA); listed == state.lost {
		t.Errorf("the lease is listed: %t, want %t", listed, !state.lost)
	}
	if state.lost && known.Revision == first.Revision {
		t.Error("the revision has not changed")
	}
	others := slices.DeleteFunc(known.Leases, func(l backend.Lease) bool { return l.Name == "a" })
	isForeign := func(l backend.Lease) bool { return !slices.Contains(kept, l) }
	if len(others) != len(kept) || slices.ContainsFunc(others, isForeign) {
		t.Errorf("the other leases are %v, want %v", others, kept)
	}
	if again, err := g.Driver.Renew(c.Ctx, "me", known.Revision, false); err != nil || again.Complete {
		t.Errorf("a further renewal lists %d leases again; its error is %v", len(again.Leases), err)
	}
}
