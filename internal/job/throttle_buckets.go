package job

import "github.com/simba-go/simba/actor"

// bucketQueue has the calls of this process that record their keys in one bucket. They take turns.
type bucketQueue struct {
	calls      callList
	lastRecord actor.Instant // or when the first call came
}

func (t *throttle) joinBucket(call listedCall) {
	q := t.buckets[call.bucket]
	if q == nil {
		q = &bucketQueue{lastRecord: call.since}
		t.buckets[call.bucket] = q
	}
	q.calls.add(call)
}

func (t *throttle) leaveBucket(ctx actor.Context, call listedCall, recorded bool) {
	q := t.buckets[call.bucket]
	q.calls.remove(call.ref)
	if recorded {
		q.lastRecord = ctx.Now()
	}
	if q.calls.len() == 0 {
		delete(t.buckets, call.bucket)
	}
}
