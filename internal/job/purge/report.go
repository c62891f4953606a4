package purge

import (
	"time"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/observe"
)

// warningPause is the least time between two [Failed] events of a purger.
const warningPause = 24 * time.Hour

// Deleted says that a round has deleted the records of removed jobs. It is an event for the log only.
type Deleted struct {
	Set  string // the name of the set or crontab
	Jobs int    // whose records are gone
}

// Failed says that a purger could not delete the records of a job, or renew its mark. It is an event
// for the log only.
type Failed struct {
	Name string // of the job
	Err  error  // of the visit
}

// reporter turns the results of visits into events.
type reporter struct {
	set        string
	log        observe.Sink
	deleted    int // jobs, in this round
	quietUntil actor.Instant
}

// add takes the result of a visit to the job name.
func (r *reporter) add(now actor.Instant, name string, result visited) {
	switch {
	case result.deleted:
		r.deleted++
	case result.err != nil && now >= r.quietUntil:
		r.quietUntil = now.Add(warningPause)
		r.log(Failed{Name: name, Err: result.err})
	}
}

// endRound reports the deletions since its last call, if there were any.
func (r *reporter) endRound() {
	if r.deleted > 0 {
		r.log(Deleted{Set: r.set, Jobs: r.deleted})
		r.deleted = 0
	}
}
