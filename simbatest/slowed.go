package simbatest

import (
	"time"

	"github.com/simba-go/simba/internal/job"
	"github.com/simba-go/simba/observe"
)

// A reliable job pauses after three of its runs have died. In a check, only the injected faults
// kill runs, so that pause does not count towards [Spec.Timeout].

// stateSlowed is the state of the story's entry for such a pause.
const stateSlowed = "slowed"

// deathPause is the last such pause of a job, in the time of the trial.
type deathPause struct{ from, until time.Duration }

// beginDeathPause notes the pause that follows an interrupted run, and returns its length.
func (t *trial) beginDeathPause(e observe.RunInterrupted) time.Duration {
	length := job.Deaths{InRow: e.Deaths}.Pause(e.Name)
	t.deathPauses[e.Name] = deathPause{t.now(), t.now() + length}
	return length
}

// endDeathPause notes a run. It comes early if its leader knows that the last one has not died.
func (t *trial) endDeathPause(name string) {
	if p, ok := t.deathPauses[name]; ok {
		t.deathPauses[name] = deathPause{p.from, min(p.until, t.now())}
	}
}

// deathPauseAfter returns the longest time for which a job pauses after start.
func (t *trial) deathPauseAfter(start time.Duration) (longest time.Duration) {
	for _, p := range t.deathPauses {
		longest = max(longest, p.until-max(p.from, start))
	}
	return longest
}
