package observe

import "time"

// Events about the ticks of schedules. Name is the name of the lease, Token the token of the term,
// and Tick a time in nanoseconds since 1970.
type (
	// RunInterrupted says that a run of a durable schedule in an earlier term has no recorded result:
	// it was cancelled, or its process died.
	RunInterrupted struct {
		Name    string
		Token   uint64
		Tick    int64
		Attempt int // counts from 1
		// NoRetry says that the schedule never repeats a run, so the unfinished work of Tick is lost.
		NoRetry bool
		// Every says that the schedule has the times of simba.Every, which cannot have retries.
		Every bool
		// Deaths is the number of runs that have died with their process, if they are so many that the
		// job may be the cause. Otherwise, and unless simba.Reliable has chosen the retries, it is 0.
		Deaths int
	}
	// RetryPlanned says that Attempt for a tick begins after the pause In.
	RetryPlanned struct {
		Name    string
		Token   uint64
		Tick    int64
		Attempt int
		In      time.Duration
	}
	// TickAbandoned says that none of the Attempts for a tick has succeeded, and that no more follow.
	TickAbandoned struct {
		Name     string
		Token    uint64
		Tick     int64
		Attempts int
		TooLate  bool // attempts are left, but the next one would start later than the schedule allows
		// Permanent says that the run has returned an error from simba.Permanent.
		Permanent bool
	}
	// TickLost says that a term of a cron schedule that is not durable has ended without a run for Tick,
	// which was due, and for the ticks after it. No later term makes up for them.
	TickLost struct {
		Name  string
		Token uint64
		Tick  int64
		// InDoubt says instead that a durable schedule without retries does not make up for Tick and the
		// ticks before it, because they may have had runs that the store does not show.
		InDoubt bool
		First   int64 // the earliest of the ticks before it; zero if there are none
	}
	// PausedTickSkipped says that Tick and the ticks before it get no further run, because they were due
	// during a pause: the operator has resumed the job without them, or it is too late. It is no failure.
	PausedTickSkipped struct {
		Name  string
		Token uint64
		Tick  int64
	}
	// RunDraining says that a handover waits for the current run, for up to Limit. Zero means no
	// limit: a set of schedules moves, edits or removes the job.
	RunDraining struct {
		Name  string
		Token uint64
		Limit time.Duration
	}
	// DrainEnded says that the drain of a schedule's run is over after Took: the run has returned, or
	// it is Cancelled now.
	DrainEnded struct {
		Name      string
		Token     uint64
		Took      time.Duration
		Cancelled bool
	}
	// TickWaits says that Tick waits for an earlier, missed tick of the job For, for five minutes at most.
	TickWaits struct {
		Name  string
		Token uint64
		Tick  int64
		For   string
	}
	// RunLate says that the run for Tick begins Late, because the tick has passed without a leader or in
	// a pause, or has waited for such a tick of a different job.
	RunLate struct {
		Name  string
		Token uint64
		Tick  int64
		Late  time.Duration
	}
	// RunOverdue says that a run ignores its timeout, and has been running for Took. No other run starts
	// until it returns, unless the leader changes. The event is repeated at growing intervals, of an hour
	// at most, until the run returns. After a stall, it comes only while no other process leads.
	RunOverdue struct {
		Name  string
		Token uint64
		Took  time.Duration
	}
	// TickMissed says that a tick has no run, because it is Late by more than the schedule allows.
	TickMissed struct {
		Name  string
		Token uint64
		Late  time.Duration
	}
	// ScheduleChanged says that the last leader of a durable schedule had different times. Past ticks
	// of the new times have no run.
	ScheduleChanged struct {
		Name  string
		Token uint64
	}
	// ScheduleStalled says that a schedule finds no next tick. It is emitted once per term.
	ScheduleStalled struct {
		Name  string
		Token uint64
	}
	// TimesDiffer says that this process stands by for a schedule whose Leader has had different times
	// from its Own for a quarter of an hour. It is repeated each hour.
	TimesDiffer struct{ Name, Own, Leader string }
	// CronAmbiguous says that dialects of cron disagree about a part of the expression When. Reading
	// says how Simba reads it. It is emitted when the schedule is created.
	CronAmbiguous struct{ Name, When, Reading string }
)

// aboutTick is [About] for the events of this file.
func aboutTick(e Event) (name string, token uint64) {
	switch e := e.(type) {
	case RunInterrupted:
		return e.Name, e.Token
	case RetryPlanned:
		return e.Name, e.Token
	case TickAbandoned:
		return e.Name, e.Token
	case PausedTickSkipped:
		return e.Name, e.Token
	case TickLost:
		return e.Name, e.Token
	case RunDraining:
		return e.Name, e.Token
	case DrainEnded:
		return e.Name, e.Token
	case TickWaits:
		return e.Name, e.Token
	case RunLate:
		return e.Name, e.Token
	case RunOverdue:
		return e.Name, e.Token
	case TickMissed:
		return e.Name, e.Token
	case ScheduleChanged:
		return e.Name, e.Token
	case ScheduleStalled:
		return e.Name, e.Token
	case TimesDiffer:
		return e.Name, 0
	case CronAmbiguous:
		return e.Name, 0
	}
	return aboutRequest(e)
}
