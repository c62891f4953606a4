package drivertest

import (
	"fmt"
	"testing"
	"time"

	"github.com/simba-go/simba/backend"
)

// CheckRaisedTokens tests a [backend.TokenRaiser] that has no leases yet.
func CheckRaisedTokens(t *testing.T, c *Client) {
	store := c.Driver.(backend.TokenRaiser)
	raise := func(floor uint64) {
		t.Helper()
		if err := store.RaiseTokens(c.Ctx, floor); err != nil {
			t.Fatal(err)
		}
	}
	session, closed := c.OpenSession(time.Hour), c.OpenSession(time.Hour)
	floor := uint64(time.Now().Add(time.Hour).UnixMicro())
	raise(floor)
	held := c.MustAcquire(session, "held")
	if held <= floor {
		t.Errorf("the first token is %d, want more than %d", held, floor)
	}
	c.MustRelease(session, "released", c.MustAcquire(session, "released"))
	c.MustAcquire(closed, "abandoned")
	c.MustClose(closed)

	floor += uint64(48 * time.Hour / time.Microsecond)
	raise(floor)
	raise(1)
	if store.RaiseTokens(c.Ctx, backend.MaxToken) == nil {
		t.Error("the store has accepted a floor that leaves no token")
	}
	if h := c.Holder("held"); h.Token != held || h.Session != session {
		t.Errorf("the lease with the token %d has become %+v", held, h)
	}
	greatest := floor
	for _, name := range []string{"released", "abandoned", "new"} {
		last := floor
		for range 3 {
			token := c.MustAcquire(session, name)
			if token <= last {
				t.Errorf("%s has the token %d after %d", name, token, last)
			}
			c.MustRelease(session, name, token)
			last = token
		}
		greatest = max(greatest, last)
	}
	if got, err := store.GreatestToken(c.Ctx); err != nil || got != greatest {
		t.Errorf("the greatest token is %d (%v), want %d", got, err, greatest)
	}
	checkRaisedBatch(t, c, session, floor)
}

// checkRaisedBatch takes the path of busy clients, which usually has its tokens from the clock.
func checkRaisedBatch(t *testing.T, c *Client, session string, floor uint64) {
	x := backend.NoteExchange{Mode: backend.Each}
	for i := range 50 {
		x.Acquire = append(x.Acquire, fmt.Sprint("key-", i))
	}
	result, err := c.Driver.(backend.NoteExchanger).ExchangeNotes(c.Ctx, session, x)
	if err != nil || len(result.Outcomes) != len(x.Acquire) {
		t.Fatalf("got %d outcomes, and %v", len(result.Outcomes), err)
	}
	for _, o := range result.Outcomes {
		if !o.Won || o.Token <= floor {
			t.Errorf("got %+v, want a token above %d", o, floor)
		}
	}
}
