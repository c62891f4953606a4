package programs_test

import (
	"maps"
	"strings"
	"sync"
	"time"
)

// A ledger collects the measures of a scenario. It is safe for concurrent use.
type ledger struct {
	mu     sync.Mutex
	values map[string]float64
	jobs   map[string]*history
}

// history is what one job has done, on all replicas.
type history struct {
	running  int
	doneTick time.Time // of the last success
	failedAt time.Time // zero unless the last run has failed or was stopped
}

func newLedger() *ledger {
	return &ledger{values: map[string]float64{}, jobs: map[string]*history{}}
}

func (l *ledger) add(measure string, amount float64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.values[measure] += amount
}

// begin records the start of a run.
func (l *ledger) begin(job string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	logf("%s begins", job)
	if l.jobs[job] == nil {
		l.jobs[job] = &history{}
	}
	h := l.jobs[job]
	if h.running > 0 {
		l.values["overlaps"]++
	}
	h.running++
	if !h.failedAt.IsZero() {
		l.keepLongest("seconds to resume: "+kindOf(job), time.Since(h.failedAt))
	}
}

// end records the result of a run. The tick is zero unless the job is a schedule.
func (l *ledger) end(job string, tick time.Time, err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	logf("%s returns %v", job, err)
	h := l.jobs[job]
	h.running--
	h.failedAt = time.Time{}
	switch {
	case err != nil:
		h.failedAt = time.Now()
	case !tick.IsZero() && tick.Equal(h.doneTick):
		l.values["repeated ticks"]++
	default:
		h.doneTick = tick
		l.values["work done: "+kindOf(job)]++
	}
}

// batchTook records how long a worker of a batch has taken.
func (l *ledger) batchTook(d time.Duration) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.keepLongest("seconds of a batch", d)
}

func (l *ledger) keepLongest(measure string, d time.Duration) {
	l.values[measure] = max(l.values[measure], d.Seconds())
}

func (l *ledger) measures() map[string]float64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	return maps.Clone(l.values)
}

// kindOf returns the name of a job without its number.
func kindOf(job string) string {
	kind, _, _ := strings.Cut(job, ".")
	return kind
}
