package schedule

import (
	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/internal/job"
	"github.com/simba-go/simba/term"
)

// A supervisor kills a process whose grace period is shorter than its drain. The job is not the
// cause of that, so the record names a run that continues during a shutdown. Nothing waits for that
// write, and the run's result replaces it. If the store does not get it, the kill counts as a death.
// A result that comes while the write is under way needs one more call.
//
// Other handovers excuse nothing, because the restarts that a fatal job causes also move jobs.

// shutdownCheck is the timer that looks for a shutdown, while a handover waits for a run. It
// repeats, because the election does not announce a Close that begins during a drain.
type shutdownCheck struct {
	term      *term.Term
	isStopped bool // the program has called Stop, which usually precedes Close
}

// watchForShutdown is called when a handover begins to wait for the run.
func (s *schedule) watchForShutdown(ctx actor.Context, isStopped bool) {
	if s.Plan.hasChosenRetries() && s.recordNote.isOpen() {
		// A group also stops the partitions that it moves.
		ctx.After(job.ShutdownNotice, shutdownCheck{s.term, isStopped && !s.IsPartition})
	}
}

func (s *schedule) checkShutdown(ctx actor.Context, m shutdownCheck) {
	if m.term != s.term || !s.runner.running || !s.term.Valid() {
		return
	}
	isClosing := s.IsClosing()
	if !m.isStopped && !isClosing {
		ctx.After(job.ShutdownNotice, m)
		return
	}
	s.attempts.record.Closing = s.runningAttempt().String()
	s.saveRecordAside(ctx)
}

func (s *schedule) runningAttempt() attemptID {
	if r := s.requests.current; s.requests.isRunning() {
		return attemptID{r.ID, r.Attempt}
	}
	return s.attempts.record.lastAttempt()
}
