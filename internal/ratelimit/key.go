package ratelimit

import (
	"time"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/internal/ratelimit/counter"
)

// keyState has the calls for one key, and what this process knows of the key.
type keyState struct {
	Key
	limiter *limiter

	known   observation   // the store's last answer; other processes have probably used more since
	spread  time.Duration // by which the moment of that answer may be later
	refuses actor.Instant // until then, known is enough to refuse calls
	local   observation   // of the share of this process

	callState
	waiterState
	bookingState

	timer  actor.Timer // for wake, or nil
	wakeAt actor.Instant
}

// observation is a tally at one moment.
type observation struct {
	backend.Tally
	at actor.Instant
}

func (o observation) tallyAt(now actor.Instant, r Rate) backend.Tally {
	return o.After(max(0, now.Sub(o.at)), r.step)
}

// query is a count that is under way. A key has one for its calls, and one for its waiters.
type query struct {
	counter.Query
	key    *keyState
	sentAt actor.Instant
}

// wake makes the limiter advance a key.
type wake struct{ key *keyState }

func newKeyState(l *limiter, key Key, now actor.Instant) *keyState {
	k := &keyState{Key: key, limiter: l, refuses: now}
	k.known.at, k.local.at, k.gathersUntil, k.pausedUntil, k.bookedAt = now, now, now, now, now
	return k
}

// ask sends a count. patience is zero for no limit.
func (k *keyState) ask(ctx actor.Context, count backend.Count, patience time.Duration) *query {
	count.Step, count.Size = k.Rate.step, max(1, count.Size)
	if count.Burst == 0 {
		count.Burst = k.Rate.burst
	}
	if k.Rate.replicas > 0 {
		patience = k.limiter.patience()
	}
	q := &query{key: k, sentAt: ctx.Now()}
	q.Query = counter.Query{
		Name: k.Name, Period: k.Rate.period, Burst: k.Rate.burst, Count: count,
		Patience: patience, ReplyTo: ctx.Self(), Tag: q,
	}
	ctx.Send(k.limiter.Counter, &q.Query)
	return q
}

func (k *keyState) learn(a *counter.Answer) {
	if a.Latest >= k.known.at {
		k.known, k.spread = observation{a.Tally, a.Earliest}, a.Latest.Sub(a.Earliest)
	}
}

// knownWait returns the time before which so many calls cannot pass, unless a different process
// takes calls back.
func (k *keyState) knownWait(now actor.Instant, calls int64) time.Duration {
	return k.Rate.wait(k.known.tallyAt(now, k.Rate), calls)
}

// refusal returns the answer for so many calls. Its times are never too short.
func (k *keyState) refusal(now actor.Instant, calls int64) Refused {
	t := k.known.tallyAt(now.Add(-k.spread), k.Rate)
	return Refused{k.Rate.quota(t), max(1, k.Rate.wait(t, calls))}
}

// storeHasRefused lets the process refuse further calls by itself. That ends soon, so that it
// notices a reset or a refund.
func (k *keyState) storeHasRefused(now actor.Instant) { k.refuses = now.Add(k.limiter.patience()) }

func (k *keyState) cancel(ctx actor.Context, c *Take) {
	c.hasLeft = true
	if c.queue != nil {
		k.removeWaiter(c)
		if q := k.booking; q != nil && q.Count.Calls > 0 && k.unbooked.Len() == 0 {
			ctx.Send(k.limiter.Counter, counter.Withdraw{Query: &q.Query})
		}
	} else if len(k.asked) == 1 && k.asked[0] == c {
		ctx.Send(k.limiter.Counter, counter.Withdraw{Query: &k.asking.Query})
	}
}

// advance does all that is due for the key. It follows each event.
func (k *keyState) advance(ctx actor.Context, now actor.Instant) {
	next := min(k.advanceCalls(ctx, now), k.advanceWaiters(ctx, now))
	isIdle := next == actor.MaxInstant && k.asking == nil && k.booking == nil
	if isIdle {
		next = k.usefulUntil(now)
	}
	if k.timer != nil && (next < k.wakeAt || next <= now) { // an early timer does no harm
		k.timer.Stop()
		k.timer = nil
	}
	switch {
	case isIdle && next <= now:
		delete(k.limiter.keys, k.Key)
	case k.timer == nil && next != actor.MaxInstant:
		k.timer, k.wakeAt = ctx.After(next.Sub(now), wake{k}), next
	}
}

// usefulUntil returns when an idle key may be forgotten.
func (k *keyState) usefulUntil(now actor.Instant) actor.Instant {
	until := k.gathersUntil
	if k.Rate.replicas > 0 { // in an outage, a forgotten key would get a new burst
		until = max(until, k.known.at.Add(k.known.Left), k.local.at.Add(k.local.Left))
	}
	if k.refuses > k.known.at { // the next call then only looks, which is cheaper where a count needs a lease
		until = max(until, min(now.Add(k.knownWait(now, k.Rate.burst)), k.refuses.Add(k.limiter.Params.RenewInterval)))
	}
	return until
}
