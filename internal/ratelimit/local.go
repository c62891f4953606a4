package ratelimit

import (
	"errors"
	"time"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/backend"
)

// The share of a process has its own tally. The store never learns of those calls.

// skipsStore reports whether calls use the local share without waiting for the store.
func (k *keyState) skipsStore(now actor.Instant) bool {
	return k.Rate.replicas > 0 && now < k.limiter.silentUntil
}

// servesLocally reports whether waiters use the local share.
func (k *keyState) servesLocally(now actor.Instant) bool {
	return k.skipsStore(now) || k.Rate.replicas > 0 && now < k.pausedUntil
}

// probe finds out whether a silent store is back.
func (k *keyState) probe(ctx actor.Context, now actor.Instant) {
	if l := k.limiter; k.asking == nil && now >= l.probeAfter {
		l.probeAfter = now.Add(l.patience())
		k.asking = k.ask(ctx, backend.Count{}, 0)
	}
}

// localTally returns the calls of the share. It has used at least its part of the known calls, so
// that an outage gives the key no new burst.
func (k *keyState) localTally(now actor.Instant) backend.Tally {
	share := k.Rate.share()
	own, known := k.local.tallyAt(now, share), k.known.tallyAt(now, k.Rate)
	left := min(k.Rate.wait(known, k.Rate.burst), time.Duration(k.Rate.burst)*k.Rate.step)
	if left <= share.wait(own, share.burst) {
		return own
	}
	used := int64((left + share.step - 1) / share.step)
	return backend.Tally{Used: used, Elapsed: time.Duration(used)*share.step - left, Left: left}
}

func (k *keyState) localRefusal(now actor.Instant, calls int64) Refused {
	share, t := k.Rate.share(), k.localTally(now)
	return Refused{share.quota(t), share.wait(t, calls)}
}

func (k *keyState) countLocally(now actor.Instant, calls int64) Passed {
	share := k.Rate.share()
	count := backend.Count{Calls: calls, Size: 1, Step: share.step, Burst: share.burst}
	k.local = observation{count.Apply(k.localTally(now)).Tally, now}
	return Passed{share.quota(k.local.Tally), true}
}

// takeBackLocally lets a refund or a reset apply to the share, whatever the store does.
func (k *keyState) takeBackLocally(c *Take) {
	if k.Rate.replicas == 0 {
		return
	}
	takeBack := func(o *observation, r Rate) {
		count := backend.Count{Calls: c.Calls, Size: 1, Step: r.step, Burst: backend.MaxCount}
		o.Tally = count.Apply(o.Tally).Tally
	}
	takeBack(&k.local, k.Rate.share())
	takeBack(&k.known, k.Rate)
}

func (k *keyState) decideLocally(ctx actor.Context, c *Take) {
	if refusal := k.localRefusal(ctx.Now(), c.Calls); refusal.RetryAfter > 0 {
		ctx.Send(c.caller, refusal)
	} else {
		ctx.Send(c.caller, k.countLocally(ctx.Now(), c.Calls))
	}
}

// decideWithoutStore uses the share of this process for the calls that fit into it. The others fail.
func (k *keyState) decideWithoutStore(ctx actor.Context, calls []*Take, why error) {
	for _, c := range calls {
		switch {
		case c.hasLeft:
		case c.Calls >= 0 && k.Rate.HasShareFor(c.Calls) && !errors.Is(why, backend.ErrNoExtendedNotes):
			k.decideLocally(ctx, c)
		default:
			ctx.Send(c.caller, Failed{why})
		}
	}
}

// passWaitersLocally serves the waiters from the share once the booked turns are used. It returns the
// time for the next one. A waiter that exceeds the share waits for the store.
func (k *keyState) passWaitersLocally(ctx actor.Context, now actor.Instant) actor.Instant {
	for next := k.unbooked.Front(); next != nil && len(k.turns) == 0; {
		w := next.Value.(*Take)
		if next = next.Next(); !k.Rate.HasShareFor(w.Calls) {
			continue
		}
		if wait := k.localRefusal(now, w.Calls).RetryAfter; wait > 0 {
			return now.Add(wait)
		}
		k.answerWaiter(ctx, w, k.countLocally(now, w.Calls))
	}
	return actor.MaxInstant
}

// continueLocally serves the waiters after a failure. It ends their pause at the next local turn, so
// that the share does not add to the rate of a store that is back.
func (k *keyState) continueLocally(ctx actor.Context, now actor.Instant) {
	k.refuseLate(ctx, k.Rate.share().burst, func(calls int64) Refused { return k.localRefusal(now, calls) })
	next := k.passWaitersLocally(ctx, now)
	if next == actor.MaxInstant {
		next = now.Add(k.localRefusal(now, 1).RetryAfter)
	}
	k.pausedUntil = min(k.pausedUntil, max(now.Add(minWindow), next))
}
