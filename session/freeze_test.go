package session_test

import (
	"testing"
	"time"

	"github.com/simba-go/simba/observe"
)

func TestEndOfASessionTellsAFreezeFromAnOutage(t *testing.T) {
	h := newOpenHarness(t)
	h.node.Pause()
	h.RunFor(time.Minute)
	h.node.Resume()
	h.RunFor(0)
	check(t, "the freeze", eventsOf[observe.SessionEnded](h)[0].Frozen, time.Minute-params.RenewInterval)

	h = newOpenHarness(t)
	h.RunFor(time.Minute) // the store does not answer
	check(t, "the freeze in an outage", eventsOf[observe.SessionEnded](h)[0].Frozen, 0)
}
