package taskresult

import (
	"sync"
	"time"

	"github.com/simba-go/simba/internal/job"
)

const (
	// maxProbation limits how long a task must run before it counts as working.
	maxProbation = 5 * time.Minute
	// failureMemory is the longest time between two failures of a task that fails repeatedly.
	failureMemory = 30 * time.Minute
)

// Failures has the last failure of each task in this process. The partitions of a group share one,
// because their elections come and go. The zero value is empty and safe for concurrent use.
type Failures struct {
	mu     sync.Mutex
	byName map[string]failure
}

type failure struct {
	at       time.Time
	ran      time.Duration // before it failed
	repeated bool          // an earlier failure was recent
}

func (f failure) isRecent() bool { return time.Since(f.at) < failureMemory }

func (f *Failures) add(name string, ran time.Duration) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.byName == nil {
		f.byName = make(map[string]failure)
	}
	f.byName[name] = failure{at: time.Now(), ran: ran, repeated: f.byName[name].isRecent()}
}

func (f *Failures) last(name string) failure {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.byName[name]
}

// probation returns how long a task must run after f before it counts as working. stored has the
// results of all processes, and is empty if they are not known.
//
// A task that fails repeatedly must last twice as long as it did before, or it would look healthy
// between its failures. A single failure needs no probation, and the runs of a burst are so short
// that theirs is short too.
func (f failure) probation(stored job.Summary) time.Duration {
	ran := f.ran
	switch {
	case !stored.IsFailing() && stored.Success > f.at.UnixMilli(): // it has worked since
		ran = 0
	case !f.repeated || !f.isRecent(): // but other processes may have seen further failures
		ran = min(ran, max(repetition(f.at.UnixMilli(), stored.Failure), repetition(stored.Previous, stored.Failure)))
	}
	return min(2*ran, maxProbation)
}

// inheritedProbation is like [failure.probation], for the failures of earlier terms, which this
// process may not have seen.
func inheritedProbation(stored job.Summary) time.Duration {
	if !stored.IsFailing() || time.Since(time.UnixMilli(stored.Failure)) >= failureMemory {
		return 0
	}
	ran := min(time.Duration(stored.Lasted)*time.Millisecond, repetition(stored.Previous, stored.Failure))
	return min(2*ran, maxProbation)
}

// repetition returns the time from one failure to a later one, or 0 if the two are unrelated.
func repetition(first, second int64) time.Duration {
	gap := time.UnixMilli(second).Sub(time.UnixMilli(first))
	if gap < 0 || gap >= failureMemory {
		return 0
	}
	return gap
}
