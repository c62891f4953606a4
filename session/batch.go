package session

import (
	"time"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/backend"
)

// Candidates that are due together share calls (R26), and one retry timer. At most four attempts
// and one release are pending. With a [backend.Exchanger] (R70), the session keeps one call in
// flight, and yields the processor so that the callers it has just answered join the next.

// batching is the state for stores that release and acquire leases in one round trip.
type batching struct {
	exchanges bool // the store is of this kind; see [backend.OpenAnswer]
	successor bool // a name that the next flush releases has a new owner, which is about to contend

	call     uint64      // the ID of the last attempt or release, until it has ended or is slow; see holdBack
	held     bool        // the last flush was held back
	timer    actor.Timer // for holdOver; nil if none runs
	expected uint64      // how many releases and attempts are due if the callers that were just answered come back
	delay    flushDelay
}

// flushDelay says how far the scheduled flush has been postponed; see postponeFlush.
type flushDelay struct {
	rounds int // that are left
	yields int // so far
	work   int // that was waiting at the last yield
	last   bool
}

// maxHold bounds the time for which a slow call keeps others back: at most twice as long.
const maxHold = 3 * time.Millisecond

type holdOver struct{ call uint64 }

// waitingWork returns how many releases and attempts wait for a call.
func (n *nameTable) waitingWork() int {
	return len(n.releases.queue) + len(n.due) + len(n.queues.unwanted)
}

// holdBack reports whether releases and attempts wait for the answer to the last call. A call costs
// the store many times as much as a name, so one large call is faster than several small ones (R70).
func (n *nameTable) holdBack(ctx actor.Context) bool {
	b := &n.batching
	b.held = false
	work := n.waitingWork()
	if !b.exchanges || work == 0 {
		return false
	}
	if b.call == 0 || work >= backend.MaxBatch {
		// Callers that have missed this call may join the next. If they were forgotten, a few others
		// could keep the processor and make many small calls.
		b.expected = (b.expected - min(b.expected, uint64(work))) / 2
		return false
	}
	b.held = true
	if b.timer == nil {
		b.timer = ctx.After(maxHold, holdOver{b.call})
	}
	return true
}

// endHold is called when a call has been answered, or has kept others back for long enough.
func (n *nameTable) endHold(ctx actor.Context, call uint64) {
	if n.batching.call == call {
		n.batching.call = 0
	}
	if n.batching.held {
		n.scheduleFlush(ctx)
	}
}

// callSent is called after each attempt and release.
func (b *batching) callSent(id uint64) { b.call = id }

// minBurst is the number of messages whose readings of the clock cost more than a flush.
const minBurst = 4

// expectBurst is called after a Join. If more callers are about to follow, it schedules the flush
// early, so that their messages need not read the clock; see checkCanWait.
func (n *nameTable) expectBurst(ctx actor.Context) {
	if n.batching.exchanges && n.batching.expected > uint64(n.waitingWork())+minBurst {
		n.scheduleFlush(ctx)
	}
}

// expectCaller is called when a caller is sent its lease, or the confirmation of its release. In a
// busy service it comes back within microseconds.
func (n *nameTable) expectCaller() {
	n.batching.expected = max(n.batching.expected, uint64(n.waitingWork())) + 1
}

// nextBatch removes the owners of the next call from due, and returns them: up to MaxBatch owners
// of a single name with the same mode, or one owner of several names. It also removes owners that
// cannot make an attempt now. The others keep their order. It passes over MaxBatch of them at most,
// so the cost of a call does not depend on how many are due.
func (n *nameTable) nextBatch() []*owner {
	var rest []*owner
	batch := make([]*owner, 0, min(len(n.due), backend.MaxBatch))
	seen, size := 0, n.strain.attempts.Size()
	room := n.strain.attempts.Within(n.limits.Candidates)
	for _, o := range n.due {
		if len(batch) == size || room == 0 || len(rest) == backend.MaxBatch || len(batch) > 0 && len(batch[0].names) > 1 {
			break
		}
		seen++
		switch {
		case !o.leavesQueue && (o.candidacy == 0 || n.mustWait(o)):
			o.due = false
		case n.mustDefer(o):
			n.strain.deferred = append(n.strain.deferred, o)
		case len(batch) == 0, len(o.names) == 1 && o.mode() == batch[0].mode():
			o.due = false
			batch = append(batch, o)
			if !o.plain && len(o.notes) == 0 { // a caller waits for the others, which gain from large calls
				room--
			}
		default:
			rest = append(rest, o)
		}
	}
	clear(n.due[:seen])
	if len(n.due) == seen && cap(n.due) <= backend.MaxBatch { // a small buffer serves the next call, too
		n.due = append(n.due[:0], rest...)
		return batch
	}
	n.due = n.due[seen-len(rest):]
	if copy(n.due, rest); len(n.due) == 0 {
		n.due = nil
	}
	return batch
}

// limitReleases returns how many of the leases fit into one call; see [backend.BatchLimits].
func (n *nameTable) limitReleases(leases []backend.Lease) int {
	room := n.strain.releases.Within(n.limits.Releases)
	if len(leases) <= room {
		return len(leases)
	}
	for i, l := range leases {
		if p := n.releases.pending[l]; p.note == nil && (p.owner == nil || !p.owner.plain) {
			room--
		}
		if room == 0 {
			return i + 1
		}
	}
	return len(leases)
}

// pairedOwners returns the owners whose attempt shares a round trip with the release of leases. The
// next owner of a released name may be among them (R70).
//
// That is safe even if the store carries out the attempt first: it then answers with the released
// token, which starts no term (R28).
func (n *nameTable) pairedOwners(ctx actor.Context, leases []backend.Lease) []*owner {
	if !n.batching.exchanges || n.releases.failures > 0 || n.pendingAttempts >= n.strain.maxAttempts() {
		return nil
	}
	var next []*owner
	for _, l := range leases {
		if o := n.candidates[l.Name]; o != nil && len(o.names) == 1 && n.releases.perName[l.Name] == 1 {
			o.rejoins = true
			next = append(next, o)
			n.enqueue(ctx, o)
		}
	}
	owners := n.nextBatch()
	for _, o := range next {
		o.rejoins = false
	}
	return owners
}

// expectSuccessor is called when the owner of name has left.
func (n *nameTable) expectSuccessor(name string) {
	if n.batching.exchanges && n.flushing && n.owners[name] != nil {
		n.batching.successor = true
	}
}

// A flush is postponed in rounds: each moves it to the end of the mailbox.
const (
	successorRounds = 2 // for the messages Done and Contend
	callerRounds    = 4 // for those two, and the caller's request and Join before them
	maxYields       = 8
)

// postponeFlush reports whether it has put the flush off, without a timer, for work that is about to
// arrive. It waits for expected callers only as long as some keep coming.
func (n *nameTable) postponeFlush(ctx actor.Context) bool {
	b, work := &n.batching, n.waitingWork()
	m := b.delay
	b.delay = flushDelay{}
	switch {
	case !b.exchanges:
		return false
	case m.rounds > 0:
		if m.rounds == callerRounds { // the locks have passed their answers on by now
			actor.Yield(ctx)
		}
		m.rounds--
	case b.call == 0 && uint64(work) < min(b.expected, backend.MaxBatch) && work > m.work && m.yields < maxYields:
		m = flushDelay{rounds: callerRounds, yields: m.yields + 1, work: work}
	case b.successor && !m.last:
		m = flushDelay{rounds: successorRounds - 1, yields: maxYields, last: true}
	default:
		b.successor = false
		return false
	}
	b.delay = m
	ctx.After(0, flushNow{})
	return true
}
