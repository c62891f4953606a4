package simbatest

import (
	"time"

	"github.com/simba-go/simba/internal/job"
	"github.com/simba-go/simba/observe"
)

// A reliable job pauses after three of its runs have died, and so does a task with CrashBackoff. In
// a check, only the injected faults kill them, so that pause does not count towards [Spec.Timeout].

// stateSlowed is the state of the story's entry for such a pause.
const stateSlowed = "slowed"

// deathPause is the last such pause of a job, in the time of the trial.
type deathPause struct {
	from, until time.Duration
	isOfTask    bool // the start of the task ends it; that of a schedule does not
}

// beginDeathPause notes the pause that follows an interrupted run, and returns its length.
func (t *trial) beginDeathPause(e observe.RunInterrupted) time.Duration {
	length := job.Deaths{InRow: e.Deaths}.Pause(e.Name)
	t.deathPauses[e.Name] = deathPause{from: t.now(), until: t.now() + length}
	return length
}

// beginTaskPause notes the pause of a task. After a handover, the next owner continues it.
func (t *trial) beginTaskPause(e observe.TaskDelayed) {
	from := t.now()
	if last := t.deathPauses[e.Name]; last.until > from {
		from = last.from
	}
	t.deathPauses[e.Name] = deathPause{from: from, until: t.now() + e.In, isOfTask: true}
}

// endDeathPause notes a run. It comes early if its leader knows that the last one has not died.
func (t *trial) endDeathPause(name string) {
	if p, ok := t.deathPauses[name]; ok {
		p.until = min(p.until, t.now())
		t.deathPauses[name] = p
	}
}

// deathPauseAfter returns the longest time for which a job pauses after start.
func (t *trial) deathPauseAfter(start time.Duration) (longest time.Duration) {
	for _, p := range t.deathPauses {
		longest = max(longest, p.until-max(p.from, start))
	}
	return longest
}
