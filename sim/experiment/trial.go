package experiment

import (
	"fmt"
	"math"
	"time"

	"github.com/simba-go/simba/sim"
)

// Job is the name for which the clients of an experiment contend.
const Job = job

// Trial is one simulation of an [Experiment] with Steps. Its clients contend for [Job]. The steps
// begin when one of them leads, or after 20 leases. They may add other clients and names, which
// the built-in measures of terms leave out.
type Trial struct {
	*sim.Cluster
	simulation *simulation
}

// RunFor is [sim.World.RunFor]. A fault that the steps have just caused counts from now on, and not
// from the next event.
func (t Trial) RunFor(d time.Duration) {
	t.look()
	t.Cluster.RunFor(d)
	t.look()
}

// RunUntil is [sim.World.RunUntil], and measures like [Trial.RunFor].
func (t Trial) RunUntil(limit time.Duration, cond func() bool) bool {
	t.look()
	defer t.look()
	return t.Cluster.RunUntil(limit, cond)
}

func (t Trial) look() {
	if t.simulation != nil { // a user may wrap a cluster in a Trial
		t.simulation.terms.look()
		t.simulation.checkLatency()
	}
}

// Value returns the value that the parameter of an axis has in this simulation. Durations are in
// seconds, and 5% is 0.05.
func (t *Trial) Value(parameter string) float64 {
	x, ok := t.simulation.setup.varied[parameter]
	if !ok {
		t.Fail(fmt.Errorf("the experiment does not vary %q", parameter))
	}
	return x
}

// Record adds a sample of a metric, which must be finite and not negative. The result has the mean of
// each metric in the table and the CSV, and of the first four in the figure. [Result.Save] also
// writes each sample.
func (t *Trial) Record(metric string, value float64) {
	if !(value >= 0) || math.IsInf(value, 0) {
		t.Fail(fmt.Errorf("the metric %q has the value %v, want a finite one that is not negative", metric, value))
	}
	t.simulation.measure.Samples = append(t.simulation.measure.Samples, sample{metric, value})
}

// CrashLeader crashes the leader of Job, if there is one, and measures the failover. It starts the
// process again one lease after that.
func (t *Trial) CrashLeader() {
	if leader := t.Leader(Job); leader != nil {
		t.simulation.measure.Faults++
		t.simulation.crash(leader)
	}
}

type sample struct {
	metric string
	value  float64
}

func means(samples []sample) map[string]float64 {
	sums, counts := make(map[string]float64), make(map[string]float64)
	for _, s := range samples {
		sums[s.metric] += s.value
		counts[s.metric]++
	}
	for metric, n := range counts {
		sums[metric] /= n
	}
	return sums
}
