package metrics

import (
	"context"
	"errors"
	"sync"
	"time"

	"go.opentelemetry.io/otel/metric"
)

// transientLinger is how long a transient series outlasts its job, so that each reader sees its
// last value.
const transientLinger = 10 * time.Minute

// transients has the series of the running jobs for which the [nameBudget] has no room. A provider
// forgets only the series of observable instruments, so each counter has an observable twin, which
// reports the values that are kept here. The twins have a separate scope, because a name must be
// unique in its scope. So a view that selects by scope must also name
// github.com/simba-go/simba/metrics/transient.
//
// A job counts as running from the first scrape after its start. OpenTelemetry has no observable
// histogram, so the runs of these jobs count as "other" in simba_schedule_run_duration_seconds.
type transients struct {
	twins  []metric.Observable
	broken error // from the creation of the twins

	mu   sync.Mutex
	jobs map[string]*transientJob // by name
}

type transientJob struct {
	lastSeen time.Time // running, or with an event
	values   map[transientKey]int64
}

type transientKey struct {
	twin   int // the index in twins
	series seriesKey
}

// transientSeries selects a series of a transient job. An instrument without a twin sees only the
// embedded option, which has the name "other".
type transientSeries struct {
	metric.MeasurementOption
	job *transientJob
	key seriesKey
}

func (t *transients) add(name string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.jobs[name] = &transientJob{lastSeen: time.Now(), values: make(map[transientKey]int64)}
}

func (t *transients) isEmpty() bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return len(t.jobs) == 0
}

// keep reports whether a name is transient, and postpones the end of its series.
func (t *transients) keep(name string) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	j := t.jobs[name]
	if j != nil {
		j.lastSeen = time.Now()
	}
	return j != nil
}

// find returns the job of a name, or nil if it is not transient.
func (t *transients) find(name string) *transientJob {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.jobs[name]
}

// observe reports all series, and then forgets those of the jobs that have ended.
func (t *transients) observe(o metric.Observer, isRunning func(name string) bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for name, j := range t.jobs {
		for key, value := range j.values {
			o.ObserveInt64(t.twins[key.twin].(metric.Int64Observable), value, key.series.option())
		}
		if isRunning(name) {
			j.lastSeen = time.Now()
		} else if time.Since(j.lastSeen) > transientLinger {
			delete(t.jobs, name)
		}
	}
}

// twin is the observable counterpart of an instrument.
type twin struct {
	*transients
	index int
}

func (t *transients) newTwin(instrument metric.Int64Observable, err error) twin {
	t.twins, t.broken = append(t.twins, instrument), errors.Join(t.broken, err)
	return twin{t, len(t.twins) - 1}
}

// update changes the value of a series if that is transient, and reports whether it is.
func (t twin) update(series metric.MeasurementOption, change func(old int64) int64) bool {
	s, ok := series.(transientSeries)
	if ok {
		t.mu.Lock()
		defer t.mu.Unlock()
		key := transientKey{t.index, s.key}
		s.job.values[key] = change(s.job.values[key])
	}
	return ok
}

// namedCounter is a counter whose series have the names of jobs.
type namedCounter struct {
	lasting interface {
		Add(context.Context, int64, ...metric.AddOption)
	}
	twin twin
}

// Add adds n to a series.
func (c namedCounter) Add(ctx context.Context, n int64, series metric.MeasurementOption) {
	if !c.twin.update(series, func(old int64) int64 { return old + n }) {
		c.lasting.Add(ctx, n, series)
	}
}

// namedGauge is a gauge whose series have the names of jobs.
type namedGauge struct {
	lasting metric.Int64Gauge
	twin    twin
}

// Record sets the value of a series.
func (g namedGauge) Record(ctx context.Context, value int64, series metric.MeasurementOption) {
	if !g.twin.update(series, func(int64) int64 { return value }) {
		g.lasting.Record(ctx, value, series)
	}
}
