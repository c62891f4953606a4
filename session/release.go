package session

import (
	"cmp"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/observe"
	"github.com/simba-go/simba/term"
)

// releases are the leases that the current session is releasing. One call is pending at a time;
// leases that are queued meanwhile share the next one.
type releases struct {
	pending   map[backend.Lease]*pendingRelease
	perName   map[string]int  // number of pending releases of each name
	queue     []backend.Lease // the part of pending that the next call will release
	call      pendingCall
	sent      []backend.Lease // the part of pending that call releases
	failures  int             // of calls, in a row
	retry     actor.Timer     // nil unless the last call failed
	hasNotes  bool            // one of pending may have a note
	lastNoted actor.Instant   // when a call with notes has last succeeded

	// tokens has the greatest released token of each name. An attempt that was sent before the
	// store confirmed the release may still be answered with that token, and must not start a term
	// (R28). Later attempts get a greater token (R19). So the entry is deleted some time after
	// all earlier attempts are answered (see keptReleases): over time, a client may release millions of names.
	tokens    map[string]uint64
	confirmed fifo[confirmedRelease] // whose entries in tokens are still needed, in the order of lastCallID
}

// pendingRelease says whom to send [Released] when the release is complete.
type pendingRelease struct {
	owner *owner // nil if no owner has asked for the release
	term  *term.Term
	wonAt actor.Instant // only for a plain lock

	note  *backend.NoteWrite // that goes with the release, or nil
	since actor.Instant      // when the owner asked for that
	noted bool               // the store has confirmed it
}

func (p *pendingRelease) notifyOwner(ctx actor.Context) {
	if p.owner != nil {
		if p.noted {
			ctx.Send(p.owner.ref, Noted{Term: p.term})
		}
		ctx.Send(p.owner.ref, Released{Term: p.term})
	}
}

// confirmedRelease is a release that the store has confirmed. Calls with an ID up to lastCallID
// were made before the confirmation.
type confirmedRelease struct {
	lease      backend.Lease
	lastCallID uint64
	at         actor.Instant
}

type (
	releaseTimeout struct{ id uint64 }
	releaseRetry   struct{}
)

func newReleases() releases {
	return releases{
		pending: make(map[backend.Lease]*pendingRelease),
		perName: make(map[string]int),
		tokens:  make(map[string]uint64),
	}
}

// release releases a term's lease for its owner.
func (n *nameTable) release(ctx actor.Context, t *term.Term) {
	// The owner has ended the term. End it here as well, so that R23 does not depend on the owner.
	term.End(t, term.Stopped)
	l := backend.Lease{Name: t.Name(), Token: t.Token()}
	if h := n.held[l.Name]; h != nil && h.term == t {
		delete(n.held, l.Name)
		if h.note != nil {
			h.since, n.releases.hasNotes = ctx.Now(), true
		}
		n.queueRelease(ctx, l, &h.pendingRelease)
		n.publishLeases()
		return
	}
	switch o, pending := n.owners[l.Name], n.releases.pending[l]; {
	case pending != nil && t.Session() == n.id:
		if pending.owner == nil { // the session was releasing the lease already, for another reason
			pending.owner, pending.term = o, t
		}
	case o != nil:
		ctx.Send(o.ref, Released{Term: t}) // the lease has ended before, with its session or by itself
	}
}

// queueRelease adds a lease to the next call that releases leases. The lease must not have a term
// any more (R23). From now on, an answer with its token starts no term (R28).
func (n *nameTable) queueRelease(ctx actor.Context, l backend.Lease, p *pendingRelease) {
	n.releases.tokens[l.Name] = max(n.releases.tokens[l.Name], l.Token)
	n.lastToken = max(n.lastToken, l.Token)
	if n.releases.pending[l] != nil {
		return
	}
	n.tracking.released++
	n.releases.pending[l] = p
	n.releases.perName[l.Name]++
	if cap(n.releases.queue) == 0 { // the last call has taken the buffer
		n.releases.queue = make([]backend.Lease, 0, min(n.batching.expected, backend.MaxBatch))
	}
	n.releases.queue = append(n.releases.queue, l)
	n.scheduleFlush(ctx)
}

func (n *nameTable) flushReleases(ctx actor.Context) {
	if n.id == "" || n.releases.call.id != 0 || n.releases.retry != nil || len(n.releases.queue) == 0 {
		return
	}
	writes := n.nextReleases(ctx)
	owners := n.pairedOwners(ctx, n.releases.sent)
	c := n.newCall(ctx, n.interval)
	n.releases.call = pendingCall{id: c.ID, sentAt: ctx.Now(), timeout: ctx.After(c.Timeout, releaseTimeout{c.ID})}
	n.batching.callSent(c.ID)
	ctx.Send(n.Store, &backend.ReleaseRequest{
		Call: c, Session: n.id, Leases: n.releases.sent, Paired: len(owners) > 0, Notes: writes,
		Brief: n.releases.isCallBrief(),
	})
	if len(owners) > 0 {
		n.sendAttempt(ctx, owners)
	}
}

// briefLock is the time for which a plain lock can be held and still count as brief.
const briefLock = time.Second

// isCallBrief reports whether the pending call releases only plain locks that were held briefly.
func (r *releases) isCallBrief() bool {
	return !slices.ContainsFunc(r.sent, func(l backend.Lease) bool {
		p := r.pending[l]
		return p.owner == nil || !p.owner.plain || r.call.sentAt.Sub(p.wonAt) >= briefLock
	})
}

func (n *nameTable) releaseTimedOut(ctx actor.Context, id uint64) {
	n.releaseAnswered(ctx, &backend.ReleaseAnswer{ID: id, Err: errNoAnswer})
}

// releaseAnswered reports whether the store says that the session has expired.
func (n *nameTable) releaseAnswered(ctx actor.Context, m *backend.ReleaseAnswer) (expired bool) {
	if m.ID != n.releases.call.id {
		return false // the call has timed out, or was made for a previous session
	}
	n.releases.call.forget()
	took := ctx.Now().Sub(n.releases.call.sentAt)
	n.observeRelease(took, m.Err)
	n.Sink(observe.Released{Result: resultOf(m.Err), Leases: len(n.releases.sent), Took: took})
	switch {
	case errors.Is(m.Err, backend.ErrExpired):
		return true
	case m.Err != nil:
		n.releaseFailed(ctx, m.Err)
	default:
		n.confirmNotes(ctx, m.NoteResults())
		n.releaseSucceeded(ctx)
	}
	return false
}

func (n *nameTable) releaseSucceeded(ctx actor.Context) {
	n.releases.failures = 0
	n.callSucceeded(&n.failedReleases, observe.Release)
	n.ownLeasesChanged()
	now := ctx.Now()
	for _, l := range n.releases.sent {
		n.confirmRelease(ctx, l, now)
	}
	n.releases.sent, n.releases.hasNotes = nil, n.releases.hasNotes && len(n.releases.pending) > 0
	n.pruneReleasedTokens(ctx)
	if len(n.releases.queue) > 0 || len(n.strain.deferred) > 0 {
		n.scheduleFlush(ctx)
	}
}

// releaseFailed sends the leases again after a back-off. The outcome of the failed call is unknown,
// and a second release with the same token does no harm.
func (n *nameTable) releaseFailed(ctx actor.Context, err error) {
	n.lastErr = err
	n.callFailed(ctx, &n.failedReleases, observe.Release, err)
	n.publish()
	n.releases.queue = slices.Concat(n.releases.sent, n.releases.queue) // a new slice, because the store may still read sent
	n.releases.sent = nil
	n.releases.retry = ctx.After(n.Params.backoff(ctx, n.releases.failures), releaseRetry{})
	n.releases.failures++
}

func (n *nameTable) retryReleases(ctx actor.Context) {
	n.releases.retry = nil
	if n.strain.isOn() {
		n.scheduleFlush(ctx) // which keeps the order of a slow store's calls
		return
	}
	n.flushReleases(ctx)
}

// confirmRelease completes the release of one lease, and lets an owner that waits for the name try
// again.
func (n *nameTable) confirmRelease(ctx actor.Context, l backend.Lease, now actor.Instant) {
	p := n.releases.pending[l]
	delete(n.releases.pending, l)
	if count := n.releases.perName[l.Name]; count > 1 {
		n.releases.perName[l.Name] = count - 1
	} else {
		delete(n.releases.perName, l.Name)
	}
	n.releases.confirmed.push(confirmedRelease{lease: l, lastCallID: n.lastCallID, at: now})
	p.notifyOwner(ctx)
	n.tellAwaiting(ctx, l.Name)
	if o := n.owners[l.Name]; o != nil {
		n.enqueue(ctx, o)
	} else {
		n.expectCaller()
	}
}

// keptReleases is the largest number of confirmed releases that the session remembers, each for two lease durations. After a crash, or a
// failover to a replica that lags behind, the store may not know of a release, and answer an attempt with the released token. Two lease
// durations are enough: a store that has seen no renewal since the release lets the session expire within one. A client with more
// releases in that time forgets the oldest ones earlier.
const keptReleases = 10_000

// pruneReleasedTokens deletes the released tokens that no answer can contain any more: all attempts from before the
// confirmation were answered or forgotten, and the store cannot have lost the release.
func (n *nameTable) pruneReleasedTokens(ctx actor.Context) {
	if n.releases.confirmed.len() == 0 {
		return
	}
	oldest := n.lastCallID + 1      // the first attempt without an answer
	for id, a := range n.attempts { //deterministic:ignore it takes a minimum
		if a.session == n.id {
			oldest = min(oldest, id)
		}
	}
	now := ctx.Now()
	for n.releases.confirmed.len() > 0 {
		c := n.releases.confirmed.first()
		mayBeLost := n.releases.confirmed.len() <= keptReleases && now < c.at.Add(2*n.Params.Lease)
		if c.lastCallID >= oldest || mayBeLost {
			return
		}
		if n.releases.tokens[c.lease.Name] == c.lease.Token && n.releases.pending[c.lease] == nil {
			delete(n.releases.tokens, c.lease.Name)
		}
		n.releases.confirmed.pop()
	}
}

// dropReleases completes all pending releases when the session ends, because the leases end with
// it.
func (n *nameTable) dropReleases(ctx actor.Context) {
	n.releases.call.forget()
	if n.releases.retry != nil {
		n.releases.retry.Stop()
	}
	leases := slices.SortedFunc(maps.Keys(n.releases.pending), func(a, b backend.Lease) int {
		return cmp.Or(cmp.Compare(a.Name, b.Name), cmp.Compare(a.Token, b.Token))
	})
	for _, l := range leases {
		n.releases.pending[l].notifyOwner(ctx)
	}
	n.releases = newReleases()
}
