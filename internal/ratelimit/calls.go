package ratelimit

import (
	"errors"
	"slices"
	"time"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/internal/ratelimit/counter"
)

// callState has the calls of a key that do not wait for a turn. Those that come during a query share
// the next one.
type callState struct {
	calls  []*Take // for the next query, the oldest first
	asking *query  // or nil
	asked  []*Take // that its answer decides

	// Until gathersUntil, the next query waits for so many calls.
	gathers      int
	gathersUntil actor.Instant
}

// callGrace is more than the usual delay of an answer, even on a busy machine.
const callGrace = 100 * time.Millisecond

func (k *keyState) addCall(ctx actor.Context, c *Take) {
	if now := c.since; c.Calls > 0 && now < k.refuses && k.knownWait(now, c.Calls) > 0 {
		ctx.Send(c.caller, k.refusal(now, c.Calls))
		return
	}
	if c.Calls < 0 {
		k.takeBackLocally(c)
	}
	k.calls = append(k.calls, c)
}

// advanceCalls starts the next query, and returns when the calls need attention again.
func (k *keyState) advanceCalls(ctx actor.Context, now actor.Instant) actor.Instant {
	if k.skipsStore(now) && len(k.calls) > 0 {
		k.decideWithoutStore(ctx, k.calls, counter.ErrNoAnswer)
		k.calls = nil
		k.probe(ctx, now)
	}
	if k.asking != nil {
		return actor.MaxInstant
	}
	switch k.calls = slices.DeleteFunc(k.calls, func(c *Take) bool { return c.hasLeft }); {
	case len(k.calls) == 0:
	case len(k.calls) < k.gathers && now < k.gathersUntil:
		return k.gathersUntil
	default:
		k.askForCalls(ctx, now)
	}
	return actor.MaxInstant
}

// askForCalls asks for all calls that count, or for all that take back, whichever has the oldest.
func (k *keyState) askForCalls(ctx actor.Context, now actor.Instant) {
	takesBack := k.calls[0].Calls < 0
	var others []*Take
	k.asked = slices.DeleteFunc(k.calls, func(c *Take) bool {
		if (c.Calls < 0) != takesBack {
			others = append(others, c)
			return true
		}
		return false
	})
	k.calls = others
	var count backend.Count
	if takesBack {
		for _, c := range k.asked {
			count.Calls = max(count.Calls+c.Calls, -backend.MaxCount)
		}
		// A refund keeps the burst, so it does nothing while turns are booked. The next waiter would get
		// the same time as the last one.
		if count.Calls == -backend.MaxCount {
			count.Burst = backend.MaxCount
		}
	} else {
		count = k.chooseCalls(now)
	}
	k.asking = k.ask(ctx, count, k.limiter.Params.RenewInterval)
}

// chooseCalls returns the count for those of the asked calls that may fit. If they have one size,
// the store counts as many as fit. Otherwise it counts all or none, and its answer shows the room.
func (k *keyState) chooseCalls(now actor.Instant) (count backend.Count) {
	room := k.Rate.burst - k.known.tallyAt(now, k.Rate).Used
	for _, c := range k.asked {
		hasSameSize := c.Calls == count.Size && count.Calls <= backend.MaxCount-c.Calls
		if c.isAsked = c.Calls > 0 && (hasSameSize || count.Calls+c.Calls <= room); !c.isAsked {
			continue
		}
		if count.Calls += c.Calls; !hasSameSize {
			count.Size = count.Calls
		}
	}
	return count
}

// takeCalls removes all calls.
func (k *keyState) takeCalls() []*Take {
	calls := append(k.asked, k.calls...)
	k.asked, k.calls = nil, nil
	return calls
}

func (k *keyState) callsAnswered(ctx actor.Context, now actor.Instant, a *counter.Answer) {
	q := k.asking
	k.asking = nil
	if q.Count.Calls < 0 { // the waiters may have turns now, and the known refusal is outdated
		k.refuses, k.mustLook = now, true
	}
	switch {
	case errors.Is(a.Err, counter.ErrWithdrawn):
		k.asked = nil
	case a.Err != nil:
		k.decideWithoutStore(ctx, k.takeCalls(), a.Err)
	default:
		k.gathers = len(k.asked) + len(k.calls)
		k.calls = append(k.decideCalls(ctx, now, a), k.calls...)
		k.asked = nil
		// Callers often come back immediately. If the first one asked alone, the others would wait for
		// two round trips from then on.
		if k.gathers > 1 {
			k.gathersUntil = now.Add(now.Sub(q.sentAt) / 8)
		}
	}
}

// decideCalls answers the asked calls, and returns those that need a further query.
func (k *keyState) decideCalls(ctx actor.Context, now actor.Instant, a *counter.Answer) (undecided []*Take) {
	counted, grace := a.Counted, k.limiter.grace(callGrace, k.Rate.step)
	for _, c := range k.asked {
		switch {
		case c.hasLeft:
		case c.Calls <= 0:
			ctx.Send(c.caller, Passed{Quota: k.Rate.quota(a.Tally)})
		case c.isAsked && c.Calls <= counted:
			counted -= c.Calls
			if t := k.turnIn(a, c.Calls, counted, grace); now <= t.lapses {
				ctx.Send(c.caller, Passed{Quota: t.quota})
			} else {
				undecided = append(undecided, c)
			}
		case a.Used+c.Calls > k.Rate.burst:
			k.storeHasRefused(now)
			ctx.Send(c.caller, Refused{k.Rate.quota(a.Tally), k.Rate.wait(a.Tally, c.Calls)})
		default:
			undecided = append(undecided, c)
		}
	}
	return undecided
}
