// Package scheduleset is the actor behind simba.ScheduleSet. ADR 58 has the design.
//
// It keeps the schedules of a process equal to a list (entries.go). About once per renew interval it
// goes through a round of [Table] (set.go):
//
//  1. It counts the processes (census.go, gaps.go).
//  2. If those have changed, it reads who leads the jobs (survey.go), and orders their queues (steer.go).
//  3. It offers the jobs above its share (spread.go).
//  4. It marks the jobs that no process lists (retirement.go), and warns of those that only other
//     processes list (differences.go). A mark may end the pause of the set (unused_pause.go).
//
// Safety rests on the lease of each job, so a wrong count costs only moves or balance. A process
// whose run has stalled takes no jobs for a while (stall.go).
package scheduleset

import (
	"sync/atomic"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/election"
	"github.com/simba-go/simba/internal/job/notestore"
	"github.com/simba-go/simba/internal/schedule"
	"github.com/simba-go/simba/observe"
	"github.com/simba-go/simba/session"
)

// Config configures a set. All fields but LastOutage are required.
type Config struct {
	Name     string                            // of the set
	Env      notestore.Env                     // of the client; its Timeout is the renew interval
	Store    actor.Ref                         // the store's own actor
	Session  *atomic.Pointer[session.Snapshot] // of the client
	Wall     func() schedule.Moment            // reads the wall clock
	Log      observe.Sink                      // receives the events of this package
	LockSink observe.Sink                      // receives the events of the seat

	LastOutage *atomic.Int64 // as in [schedule.Config]
}

// Messages to a set.
type (
	// Update is a request with the whole list, by job name. An entry that was never valid is nil, so
	// that its job is not taken for a removed one. The sender must not change the map afterwards.
	// The answer is [session.Done].
	Update map[string]Version
	// Stop is a request to end all schedules. It is answered immediately, with their longest drain.
	Stop struct{}
	// Ended says that the election of the job Name has ended.
	Ended struct{ Name string }
)

// Version is one version of an entry. Versions are compared with ==.
type Version interface {
	// Plan returns its times and options.
	Plan() *schedule.Plan
	// Start starts its election, which sends [Ended] to set in the end. It must not block, and
	// returns false if the client is closing.
	Start(name string, set actor.Ref) (Job, bool)
}

// Job is a schedule that has started.
type Job struct {
	Election actor.Ref                          // contends for the job
	Schedule actor.Ref                          // runs it
	Plan     *schedule.Plan                     // its times and options
	Status   *atomic.Pointer[election.Snapshot] // of the election
	View     *atomic.Pointer[schedule.Snapshot] // of the schedule
	Progress *atomic.Pointer[schedule.Progress] // of the schedule
}

// Events for the log.
type (
	// Retired says that the job Name was marked as removed.
	Retired struct{ Name string }
	// PauseEnded says that the removal of a job has ended the pause of Set.
	PauseEnded struct{ Set string }
	// ListsDiffer says that other processes have kept running jobs that this one does not list.
	ListsDiffer struct {
		Set    string // its name
		Name   string // of the first such job
		Holder string // the label of its leader
		Jobs   int    // the number of such jobs
	}
	// RoundFailed says that a round has ended early.
	RoundFailed struct {
		Set string // its name
		Err error  // of a call to the store
	}
)
