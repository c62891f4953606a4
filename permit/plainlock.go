package permit

import (
	"time"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/session"
)

// plainLockWatch notices a plain lock of the name while callers hold slots (R68).
//
// Of the clients with a slot, one holds the name and the others wait for it. A plain lock may be
// ahead of them in the store's queue, which they cannot read. So they check each new holder.
//
// Invariant: between two messages, while the watch is needed, its timer runs or a read is due.
// While it is not, it has neither a timer nor notifications.
type plainLockWatch struct {
	*env
	leases    *leaseSet
	nameLease *nameLease
	holders   *holders

	watchState
	peers  map[string]bool   // the sessions that had a slot when this client came
	slotOf map[string]string // the name of a slot of each session, as the last read has found it
	// holderSlot is the slot that the holder of the name had then, or empty. While it is known, the
	// watch reads only two names, however many holders there are.
	holderSlot string
}

// watchState is the part of a [plainLockWatch] that starts anew each time that it is needed.
type watchState struct {
	timer      actor.Timer
	due        bool          // the watch needs a read
	subscribed bool          // the session reports handovers of the name
	hurried    bool          // a handover needs a read that has not begun
	pause      time.Duration // the least time from a read to one for a handover
	readAt     actor.Instant
	patience   time.Duration // how long a likely plain lock may hold the name
}

// watchTimeUp is the message of the watch's timer.
type watchTimeUp struct{}

// needed reports whether callers hold slots while another client has the name.
func (w *plainLockWatch) needed() bool { return w.leases.hasGranted() && !w.nameLease.won() }

// likely reports whether the holder of the name has no slot, and is neither a peer, which may be
// leaving, nor the holder of the queue, which may be about to get a slot.
func (w *plainLockWatch) likely() bool {
	h := &w.holders.slotless
	return h.Held && !w.peers[h.Session] && h.Session != w.holders.queue.Session
}

// found reports whether a plain lock has the name while callers hold slots. A peer or the holder of
// the queue may have died between two calls, so it counts only if it renews its session.
func (w *plainLockWatch) found() bool {
	h := &w.holders.slotless
	return w.needed() && (w.likely() && h.lasted(w.patience) || h.renewed(w.Params.RenewInterval/2))
}

// update starts or stops the watch. It begins with a pause, so short work costs no calls.
func (w *plainLockWatch) update(ctx actor.Context) {
	switch {
	case !w.needed():
		w.stop(ctx)
	case w.timer == nil && !w.due:
		w.readAfter(ctx, w.Params.MinBackoff)
	}
}

func (w *plainLockWatch) stop(ctx actor.Context) {
	if w.subscribed {
		ctx.Send(w.Session, session.Unwatch{Name: w.name, Watcher: w.address(ctx, 0)})
	}
	stopTimer(&w.timer)
	w.watchState = watchState{}
}

func (w *plainLockWatch) readAfter(ctx actor.Context, d time.Duration) {
	stopTimer(&w.timer)
	w.due, w.hurried = false, false
	if w.needed() {
		w.timer = w.after(ctx, d, watchTimeUp{})
	}
}

func (w *plainLockWatch) readNoSoonerThan(ctx actor.Context, at actor.Instant) {
	w.readAfter(ctx, max(0, at.Sub(ctx.Now())))
}

func (w *plainLockWatch) timeUp(ctx actor.Context) {
	if !w.subscribed {
		ctx.Send(w.Session, session.Watch{Name: w.name, Watcher: w.address(ctx, 0), Handovers: true})
	}
	w.timer, w.due, w.subscribed = nil, true, true
}

// nameMoved brings the next read forward. The pause doubles each time: otherwise each release
// would cost a call of each remaining holder.
func (w *plainLockWatch) nameMoved(ctx actor.Context) {
	if w.hurried || w.likely() {
		return // a read comes soon
	}
	w.readNoSoonerThan(ctx, w.readAt.Add(w.pause))
	w.hurried = true
	w.pause = min(max(2*w.pause, w.Params.MinBackoff), w.longestPause())
}

// readSent notes that a read has begun. If it was due, it covers the handovers so far.
func (w *plainLockWatch) readSent() {
	if w.due {
		w.hurried = false
	}
}

// slotsRead plans the next read. unproven says that this one was too short to judge the holder.
func (w *plainLockWatch) slotsRead(ctx actor.Context, found reading, unproven bool) {
	if !w.leases.hasGranted() {
		w.rememberPeers(found.slots)
	}
	w.rememberSlots(found)
	w.readAt = ctx.Now()
	// The more clients compete for the name, the longer one of them may need to release it.
	w.patience = min(time.Duration(1+w.holders.reach)*w.Params.MinBackoff, w.longestPause())
	switch {
	case unproven:
		w.readAfter(ctx, w.Params.MinBackoff)
	case w.likely() && !w.holders.slotless.lasted(w.patience):
		w.readNoSoonerThan(ctx, w.holders.slotless.first.Add(w.patience))
	case w.subscribed && !w.hurried:
		w.readAfter(ctx, w.longestPause())
	}
}

func (w *plainLockWatch) rememberPeers(slots []backend.Holder) {
	if w.peers == nil || len(w.peers) > 2*MaxSlots {
		w.peers = make(map[string]bool)
	}
	for _, h := range slots {
		if h.Held {
			w.peers[h.Session] = true
		}
	}
}

func (w *plainLockWatch) rememberSlots(found reading) {
	w.slotOf = make(map[string]string)
	for _, h := range found.slots {
		if h.Session != "" {
			w.slotOf[h.Session] = h.Name
		}
	}
	w.holderSlot = w.slotOf[found.name.Session]
}

// canCheck reports whether it is enough to read the name and holderSlot.
func (w *plainLockWatch) canCheck() bool {
	return w.holderSlot != "" && w.needed() && !w.nameLease.heldByOwnLock()
}

// checked takes the result of that read. If the holder lacks the slot, a read stays due.
func (w *plainLockWatch) checked(ctx actor.Context, holder, slot backend.Holder) {
	switch {
	case holder.Held && holder.Session == slot.Session:
		w.readAt = ctx.Now()
		w.holders.forgetSlotless()
		if !w.hurried {
			w.readAfter(ctx, w.longestPause())
		}
	case w.slotOf[holder.Session] == slot.Name:
		w.holderSlot = ""
	default:
		w.holderSlot = w.slotOf[holder.Session]
	}
}
