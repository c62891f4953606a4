package simba

import (
	"context"
	"sync/atomic"

	"github.com/simba-go/simba/internal/task"
)

// CheckHandover lets a long run of a schedule stop between two items, instead of being cancelled in
// the middle of one. Call it before each item, and return its error. The run must record its
// progress, for example with [Client.OnceWith] or a checkpoint, because the next one starts at the
// top of the function.
//
// If ctx has ended, it returns ctx.Err(). If a handover waits for the run, and the next leader will
// repeat it, the error matches [ErrHandover]. A run that returns this error, even wrapped or
// joined, has not failed: it uses up no attempt, and is repeated without a back-off. Let no error
// cancel other items: use an errgroup without WithContext, check in the loop that starts them, and
// then call Wait.
//
// A run without a retry gets nil, and keeps its [Drain]. That is so without [Reliable] or
// [Retry], with [Every], in a pause, and for an entry that its set has removed. With [RetryWithin],
// it is so if less than two renew intervals plus the [InitialDelay] are left of that time, or if
// the run would wait for [LimitRuns] again.
//
// With [Connect] and "memory:", a run also gets nil during Close and Stop. [Open] cannot know that
// its store ends with the process, so use Connect for a store in memory.
//
// ctx must be derived from the context of the run. For any other context the result is ctx.Err(),
// so a test can call the job directly. CheckHandover cancels nothing and calls no store. It is safe
// for concurrent use.
func CheckHandover(ctx context.Context) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	if run, ok := ctx.Value(runKey{}).(*scheduledRun); ok && run.mayStop() {
		return task.ErrStoppedEarly
	}
	return nil
}

// runKey is the key of the [scheduledRun] in a context.
type runKey struct{}

// scheduledRun is one run of a schedule. A context that outlives it must not see a later one.
type scheduledRun struct {
	schedule *Schedule
	returned atomic.Bool
}

func (r *scheduledRun) mayStop() bool {
	client, progress := r.schedule.election.client, r.schedule.progress.Load()
	if progress.MayStopUntil == 0 || r.returned.Load() {
		return false
	}
	if client.source.isPrivate && (client.isClosing() || !progress.ContendsAgain) {
		return false // only this client could repeat the run
	}
	return client.system.Clock().Now().Before(progress.MayStopUntil)
}
