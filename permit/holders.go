package permit

import (
	"slices"
	"time"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/backend"
)

// The places of the names in a read. The slots follow.
const (
	atName = iota
	atQueue
	atSign
	atSlots
)

// fewSlots is how many slots a read covers beyond those that it expects to be held.
const fewSlots = 16

// reading is the result of one read: the holders of the name, the queue, a sign and the first slots.
type reading struct {
	name, queue, sign backend.Holder
	slots             []backend.Holder
	// slotless is the holder of the name if it has none of these slots, and otherwise zero. It may
	// be a plain lock, a writer, or a client that is between two calls.
	slotless backend.Holder
}

func isHeld(h backend.Holder) bool { return h.Held }
func isFree(h backend.Holder) bool { return !h.Held }

// holders is what the reads of a resource have found over time. Slots, queue and name change hands
// in separate steps, so a single read proves little.
//
// Invariant: slotless counts only reads that covered each slot that this holder could have, unless
// it also has the queue, and no caller of this client has a slot.
type holders struct {
	leases   *leaseSet
	reach    int        // the number of slots up to the last one that was held
	slotless seenHolder // holds the name without a slot
	queue    seenHolder // holds the queue
	// unproven is the token of a holder of the name that had none of the slots of a short read. If
	// the next read finds it again, all slots are read.
	unproven uint64
}

// parse returns what a read has found, and updates reach. If ownLock is set, a plain lock of this
// client has the name, so the slots of its session do not count as its own.
func (h *holders) parse(all []backend.Holder, ownLock bool) reading {
	found := reading{
		name: all[atName], queue: all[atQueue], sign: all[atSign],
		slots: slices.Clone(all[atSlots:]), slotless: all[atName],
	}
	h.reach = 0
	for i, slot := range found.slots {
		if slot.Session == found.name.Session && !ownLock {
			found.slotless = backend.Holder{}
		}
		if slot.Held || h.leases.granted[slot.Name] != nil { // even if the store has lost it
			found.slots[i].Held = true
			h.reach = i + 1
		}
	}
	return found
}

// shortRead returns how many slots a read covers at first.
func (h *holders) shortRead() int { return h.reach + fewSlots }

// record adds a reading. unproven says that it was too short to judge the holder of the name.
func (h *holders) record(now actor.Instant, found reading, unproven bool) {
	h.queue.update(now, found.queue)
	if unproven {
		h.unproven = found.slotless.Token
		h.forgetSlotless()
		return
	}
	h.slotless.update(now, found.slotless)
}

func (h *holders) forgetSlotless() { h.slotless = seenHolder{} }

// seenHolder is a holder, and for how long reads have found it.
type seenHolder struct {
	backend.Holder
	first, last actor.Instant
	expiry      actor.Instant // of the holder's session, as the first read has found it
}

func (s *seenHolder) update(now actor.Instant, h backend.Holder) {
	if h.Token != s.Token {
		s.first, s.expiry = now, now.Add(h.Remaining)
	}
	s.Holder, s.last = h, now
}

func (s *seenHolder) lasted(d time.Duration) bool { return s.Held && s.last.Sub(s.first) >= d }

// renewed reports whether the holder's session has been extended by at least d since the first read.
func (s *seenHolder) renewed(d time.Duration) bool {
	return s.Held && s.last.Add(s.Remaining).Sub(s.expiry) >= d
}
