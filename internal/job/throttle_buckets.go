package job

import (
	"time"

	"github.com/simba-go/simba/actor"
)

type (
	// bucketIsTaken tells the throttle that a different process has a bucket, or that the store
	// withholds it.
	bucketIsTaken struct{ bucket string }
	// bucketIsBlocked follows if that has lasted for longer than the turns of healthy processes.
	bucketIsBlocked struct{ queue *bucketQueue }
)

// minBlocked is the shortest wait for a bucket after which its keys get spare records.
const minBlocked = 500 * time.Millisecond

// bucketQueue has the calls of this process that record their keys in one bucket. They take turns.
type bucketQueue struct {
	calls      callList
	lastRecord actor.Instant // when a key was last recorded here, or when the queue began
	timer      actor.Timer   // for bucketIsBlocked; nil unless the bucket was taken since lastRecord
	blocked    bool          // that timer has fired
}

func (t *throttle) joinBucket(ctx actor.Context, call listedCall) {
	q := t.buckets[call.bucket]
	if q == nil {
		q = &bucketQueue{lastRecord: call.since}
		t.buckets[call.bucket] = q
	}
	q.calls.add(call)
	if q.blocked {
		ctx.Send(call.ref, writeSpare{})
	}
}

func (t *throttle) leaveBucket(ctx actor.Context, call listedCall, recorded bool) {
	q := t.buckets[call.bucket]
	q.calls.remove(call.ref)
	if recorded {
		q.lastRecord = ctx.Now()
		q.unblock()
	}
	if q.calls.len() == 0 {
		q.unblock()
		delete(t.buckets, call.bucket)
	}
}

func (t *throttle) bucketIsTaken(ctx actor.Context, bucket string) {
	q := t.buckets[bucket]
	if q == nil || q.timer != nil {
		return
	}
	wait := max(minBlocked, bucketTrips*t.roundTrip)
	if t.waiting.len() > 0 { // turns take longer on an overloaded store, and spare records add load
		wait = max(wait, t.Timeout)
	}
	q.timer = ctx.After(wait, bucketIsBlocked{q})
}

func (q *bucketQueue) block(ctx actor.Context) {
	q.blocked = true
	for call := range q.calls.all {
		ctx.Send(call.ref, writeSpare{})
	}
}

func (q *bucketQueue) unblock() {
	if q.timer != nil {
		q.timer.Stop()
	}
	q.timer, q.blocked = nil, false
}
