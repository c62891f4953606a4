package session

import (
	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/backend"
)

// A session that waits for many names checks only a sample of them while nothing changes (R26). The
// leases of a holder expire together, so one of its names tells about all.
const (
	// manyCandidates is the largest number of candidates that are all checked each time.
	manyCandidates = 256
	// sampleRounds is the number of checks after which each name has had one. That finds a lost place in
	// a queue, and a holder that is new.
	sampleRounds = 8
)

// sampleQueues makes an attempt due for one name of each holder, and for a part of the others.
func (n *nameTable) sampleQueues(ctx actor.Context) {
	if len(n.candidates) <= manyCandidates {
		n.checkQueues(ctx)
		return
	}
	n.nextQueueCheck = nil
	n.queues.round = (n.queues.round + 1) % sampleRounds
	covered := make(map[string]bool) // by the holder's session
	for i, name := range sortedKeys(n.candidates) {
		o := n.candidates[name]
		switch {
		case !o.queued || !o.waiting() || o.heldBy == "":
		case covered[o.heldBy] && i%sampleRounds != n.queues.round && o.skips < sampleRounds-1:
			o.skips++                     // its place in the order may change
			o.predecessor = predecessor{} // it would be too old to tell of an expiry
			continue
		default:
			covered[o.heldBy], o.sampled = true, true
		}
		o.queued = false
		n.enqueue(ctx, o)
	}
	n.scheduleQueueCheck(ctx, nil) // even if the owners of the sample leave
}

// noteHolder records who has the name of an owner after an attempt. It reports whether a sample has
// found a change, so that all names need a check.
func (o *owner) noteHolder(outcomes []backend.Outcome) (sampleDiffers bool) {
	holder := ""
	if len(o.names) == 1 && outcomes[0].Queued {
		holder = outcomes[0].Holder.Session
	}
	sampleDiffers = o.sampled && holder != o.heldBy
	o.heldBy, o.sampled, o.skips = holder, false, 0
	return sampleDiffers
}
