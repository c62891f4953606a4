package simba

import (
	"errors"
	"time"

	"github.com/simba-go/simba/internal/schedule"
)

// ScheduleSnapshot is the state of a schedule, for status pages and metrics. Its counts are those of
// this client.
type ScheduleSnapshot struct {
	Name    string        // the name of the lease
	Status  Status        // status of the schedule's election
	Token   uint64        // token of the current term; 0 without a term
	Running bool          // a run is in progress
	Next    time.Time     // when the next run is due; zero during a run, or while this client does not lead
	Last    time.Time     // when the last run began; zero if there was none
	Took    time.Duration // duration of the last run that has returned
	Runs    int           // number of runs that have begun
	Failed  int           // number of runs that have failed
	Skipped int           // number of ticks without a run of their own, because a later run made up for them
	LastErr error         // error of the last run or note that failed; nil if none did

	// With Durable, these include the runs of earlier leaders. They are current only while this client
	// leads. A time is zero if there is none.
	Tick        Tick      // of the last run
	LastSuccess time.Time // when the last successful run ended
	LastFailure time.Time // when the last run failed or was found interrupted, or a tick was missed
	Failure     string    // the start of the reason for LastFailure
	Due         time.Time // the first tick since LastSuccess, or Next; in the past while work is overdue

	Paused    bool // this client leads, and an operator has paused the schedule
	OnRequest bool // the expression is @never, so no run is ever due and Next is zero
	Waiting   bool // a run is due, and waits for a permit of LimitRuns; Next is zero
}

var errNoNextTick = errors.New("simba: the schedule has no next tick")

// Snapshot returns the schedule's state. It never waits.
func (s *Schedule) Snapshot() ScheduleSnapshot {
	e, v := s.election.view.Load(), s.view.Load()
	snap := ScheduleSnapshot{
		Name: e.Name, Status: Status(e.Status), Running: v.State == schedule.Running || v.State == schedule.Draining || v.State == schedule.Leaving,
		Took: v.Took, Runs: v.Runs, Failed: v.Failed, Skipped: v.Skipped, LastErr: v.LastErr,
	}
	if e.Term != nil {
		snap.Token = e.Term.Token()
	}
	if v.Next != 0 {
		snap.Next = s.wallTime(v.Next)
	}
	if v.Runs > 0 {
		snap.Last = s.wallTime(v.Last)
	}
	s.addProgress(&snap)
	return snap
}

func (s *Schedule) addProgress(snap *ScheduleSnapshot) {
	p := s.progress.Load()
	snap.Tick, snap.Paused, snap.OnRequest = s.tickOf(p), p.Paused, p.OnRequest
	snap.Waiting = p.Waiting
	if p.Success != 0 {
		snap.LastSuccess = s.timeOf(p, p.Success)
	}
	if p.Failure != 0 {
		snap.LastFailure, snap.Failure = s.timeOf(p, p.Failure), p.Error
	}
	if snap.Due = snap.Next; p.Unfinished != 0 {
		snap.Due = s.timeOf(p, p.Unfinished)
	} else if p.Waiting && !p.OnRequest {
		snap.Due = s.timeOf(p, p.Next)
	}
	switch {
	case p.Stalled:
		snap.LastErr = errNoNextTick
	case snap.LastErr == nil && p.Failure > p.Success:
		snap.LastErr = recordedError(p.Error)
	}
}

// recordedError is a failure of which only the text is known.
type recordedError string

func (e recordedError) Error() string { return string(e) }
