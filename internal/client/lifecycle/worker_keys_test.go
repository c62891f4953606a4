package lifecycle_test

import (
	"cmp"
	"context"
	"testing"
	"time"

	"github.com/simba-go/simba/internal/client/lifecycle"
	"github.com/simba-go/simba/term"
)

// The rows follow the exits of extendTerm, with the times of its comment: Close cancels the run at
// 0 s, and its term would end at 15 s.
func TestKeyOfAWorkerExtendsTheTerm(t *testing.T) {
	for _, tt := range []struct {
		name              string
		drain             time.Duration // of the key; 4 s by default
		longestDrain      time.Duration // of Close; a minute by default
		returns           time.Duration // when the key's function does; never by default
		uncapped, stalled bool

		stopped, keyEnds, termEnds time.Duration
	}{
		{name: "the term has no cap", uncapped: true,
			stopped: never, keyEnds: never, termEnds: 2 * never},
		{name: "the key returns within its Drain", returns: 3 * s,
			stopped: never, keyEnds: 3 * s, termEnds: 15 * s},
		{name: "the Drain is longer than the term", drain: 20 * s,
			stopped: never, keyEnds: never, termEnds: 15 * s},
		{name: "the key returns after its Drain", returns: 10 * s,
			stopped: never, keyEnds: 10 * s, termEnds: 21 * s},
		{name: "the key returns after the longest drain", longestDrain: 3 * s, returns: 5 * s,
			stopped: never, keyEnds: 5 * s, termEnds: 17 * s},
		{name: "the key returns in the last moment of the term", returns: 14800 * ms,
			stopped: never, keyEnds: 14800 * ms, termEnds: 30 * s},
		{name: "the key outlasts the term",
			stopped: 15 * s, keyEnds: 19 * s, termEnds: 30 * s},
		{name: "the run has stalled", stalled: true,
			stopped: 15 * s, keyEnds: 19 * s, termEnds: 15 * s},
		{name: "Close gives up earlier", drain: 14 * s, longestDrain: s,
			stopped: 15 * s, keyEnds: 15 * s, termEnds: s + lease},
	} {
		run(t, tt.name, func(t *testing.T, c *client) {
			start := c.clock.Now()
			c.startJob(cmp.Or(tt.longestDrain, time.Minute), 2*never)
			j := c.startJob(0, 2*never)
			if !tt.uncapped {
				term.CapDeadline(j.term, start.Add(15*s))
			}
			if tt.stalled {
				term.MarkStalled(j.term)
			}
			caller, stop := context.WithCancel(t.Context())
			drained, end := c.Draining(caller, &lifecycle.Drain{
				Length: cmp.Or(tt.drain, 4*s), Worker: j.run, Stop: stop, Begins: func(time.Duration) {},
			})
			time.AfterFunc(cmp.Or(tt.returns, never), func() { end(nil) })
			stopped, keyEnds := c.whenDone(caller), c.whenDone(drained)

			c.close(0)
			c.sleepUntil(15*s - ms) // a later extension would be too late
			c.wantTime("the term ends", term.ExpiresAt(j.term).Sub(start), tt.termEnds)
			c.wantTime("the key's caller is cancelled", stopped(), tt.stopped)
			c.wantTime("the key ends", keyEnds(), tt.keyEnds)
		})
	}
}
