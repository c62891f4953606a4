package failover

import (
	"context"
	"log/slog"
	"time"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/internal/schedule"
	"github.com/simba-go/simba/observe"
)

// DefaultStartWithin is how late a tick may start, unless the user has chosen a limit.
const DefaultStartWithin = 5 * time.Minute

// Config configures a [Crontab]. All fields but LeaveRuns are required.
type Config struct {
	Client *simba.Client          // contends for the crontab
	Name   string                 // of the crontab
	Log    *slog.Logger           // gets takeovers and notices
	Events observe.Sink           // receives the events of schedules, for each line
	Wall   func() schedule.Moment // reads the wall clock
	// Notify receives notices that belong together, after they were logged. It must not block.
	Notify func([]Notice)
	// LeaveRuns makes Stop wait only briefly for lines that are not exclusive; see [ErrLeft].
	LeaveRuns bool
}

// A Line is a job of the crontab. It must not change once a [Crontab] has it.
type Line struct {
	Name        string         // of the job in the store
	SpreadName  string         // the name that it has without --failover
	IsNamed     bool           // the file gives it its name
	Times, Zone string         // of Plan
	Plan        *schedule.Plan // has the times and the options
	Exclusive   bool           // it runs under the lease of Name
	// Execute runs the line, and returns early if ctx ends. Calls may overlap unless Exclusive is set.
	Execute func(ctx context.Context, run Run) error
}

// A Run is one attempt for one time of a line.
type Run struct {
	Tick    time.Time // when it was due
	First   time.Time // the first tick that it stands for; before Tick if earlier ticks share the run
	Attempt int       // from 1
	// Term is that of the line's lease for an exclusive line. Otherwise it is the term of the crontab
	// in which the run was claimed, and may have ended.
	Term *simba.Term
}

// A Notice tells the owner of a line about work that was not done as the crontab says.
type Notice struct {
	Name string // of the job, which the crontab may not have any more
	Text string // one sentence
}
