package schedule

import (
	"errors"
	"time"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/internal/job"
	"github.com/simba-go/simba/observe"
	"github.com/simba-go/simba/session"
	"github.com/simba-go/simba/term"
)

// A run that has stalled may still succeed while its term is valid, but nothing can be recorded after
// that. So the record gets a provisional failure immediately, and the run stays marked as running. Its
// result replaces that failure. If there is none in time, the next leader makes it final.

var errNeverReturned = errors.New("the run has stalled, and did not return before its term was over")

// stall is the state of a run that has stalled, until it returns.
type stall struct {
	before  Record // has the failure that the provisional one has replaced
	counted bool   // the term is over, and the snapshot has the failure

	movedBy actor.Instant // from then on, a different process leads, if there is one
}

// stalledTermOver is the timer for the end of a stalled run's term.
type stalledTermOver struct{ stall *stall }

// noticeStall records the provisional failure, if the run that is being cancelled has stalled.
func (s *schedule) noticeStall(ctx actor.Context) {
	if s.runner.stall != nil || !term.HasStalled(s.term) {
		return
	}
	const handover = 2 * time.Second // for the release, and the next leader's grant
	movedBy := ctx.Now().Add(s.term.Remaining() + handover)
	s.runner.stall = &stall{before: s.attempts.record, movedBy: movedBy}
	if s.term.Valid() {
		s.recordRunFailure(ctx, job.StalledRun)
	}
	s.awaitStalledTerm(ctx, stalledTermOver{s.runner.stall})
}

// awaitStalledTerm gives up the permit of a stalled run when its term is over.
func (s *schedule) awaitStalledTerm(ctx actor.Context, m stalledTermOver) {
	if m.stall != s.runner.stall {
		return
	}
	if left := s.term.Remaining(); left > 0 {
		ctx.After(left, m)
		return
	}
	m.stall.counted = true
	s.snapshot.Failed++
	s.snapshot.LastErr = errNeverReturned
	s.limiter.release(ctx)
}

// stalledRunOverdue looks for a leader, when a stalled run ignores its timeout. The run holds up
// later ones only while there is none.
func (s *schedule) stalledRunOverdue(ctx actor.Context) {
	if left := s.runner.stall.movedBy.Sub(ctx.Now()); left > 0 {
		s.runner.overdue = ctx.After(left, runOverdue{})
		return
	}
	ctx.Send(s.Session, actor.NewRequest(session.Inspect{Names: []string{s.Name}}, ctx.Self()))
	s.runner.planNextOverdue(ctx)
}

// leaderRead reports the stalled run unless a process leads. After an error, the next read decides.
// A read that falls into a handover between two other processes reports the run needlessly.
func (s *schedule) leaderRead(ctx actor.Context, a *backend.InspectAnswer) {
	if s.runner.stall != nil && a.Err == nil && !a.Holders[0].Held {
		s.Sink(observe.RunOverdue{Name: s.Name, Token: s.term.Token(), Took: s.runner.elapsed(ctx)})
	}
}

// endStall takes back the provisional failure of a run that has succeeded after all.
func (s *schedule) endStall(end runEnd) {
	st, r := s.runner.stall, &s.attempts.record
	s.runner.stall = nil
	if st != nil && end.err == nil {
		r.Failure, r.Error = st.before.Failure, st.before.Error
		r.FailedBy, r.FailedTick, r.FailedSpan = st.before.FailedBy, st.before.FailedTick, st.before.FailedSpan
	}
}

// whyInterrupted returns the error for the run that an earlier leader has left without a result.
func (a *attempts) whyInterrupted(usual error) error {
	if a.record.Error == job.StalledRun {
		return errNeverReturned
	}
	return usual
}
