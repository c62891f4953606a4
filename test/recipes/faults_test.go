//go:build unix

package recipes_test

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"testing"
	"time"
)

// A fault happens during the first run of a job.
type fault string

const (
	deployment fault = "deployment" // each replica gets SIGTERM, and is replaced
	crash      fault = "crash"      // the replica with the run is killed, together with the run
	failure    fault = "failure"    // the run returns an error
	outage     fault = "outage"     // the store is down for longer than a lease lasts
)

var faults = []fault{failure, deployment, crash, outage}

// gracePeriod is the time after SIGTERM at which Kubernetes kills a process by default.
const gracePeriod = 30 * time.Second

// A fleet is three replicas of a job, one of which has begun the first run.
type fleet interface {
	deploy() // begins with the replica that has the run
	crash()
	cutStore() (restore func())
}

// timing has the durations of one test.
type timing struct {
	rest     time.Duration // for which the first run continues after a signal
	outage   time.Duration
	patience time.Duration // the longest wait for an expected run
	quiet    time.Duration // for which an unexpected run has the chance to start
	lag      time.Duration // after which the end of a run is certainly known
}

// A ledger does the work of a job, and records the runs for its first tick.
type ledger struct {
	timing
	result   chan error    // ends the first run
	begun    chan struct{} // closed when the first run has begun
	finished chan struct{} // closed when a run has finished the work
	running  chan struct{} // has an element during a run
	later    chan struct{} // tells a waiting test of a run for a different tick

	first, finish sync.Once
	tick          string
	runs          atomic.Int32
	overlapped    atomic.Bool
}

func newLedger(times timing) *ledger {
	return &ledger{
		timing: times, result: make(chan error, 1), running: make(chan struct{}, 1),
		begun: make(chan struct{}), finished: make(chan struct{}), later: make(chan struct{}),
	}
}

// work is one run. The first run lasts until it gets its result, and obeys ctx. Its repetitions,
// and the runs for other ticks, succeed immediately.
func (l *ledger) work(ctx context.Context, tick string) (err error) {
	l.first.Do(func() { l.tick = tick })
	if tick != l.tick {
		select {
		case l.later <- struct{}{}:
		default:
		}
		return nil
	}
	select {
	case l.running <- struct{}{}:
		defer func() { <-l.running }()
	case <-time.After(l.lag):
		l.overlapped.Store(true)
	}
	if l.runs.Add(1) == 1 {
		close(l.begun)
		select {
		case err = <-l.result:
		case <-ctx.Done():
			err = ctx.Err()
		}
	}
	if err == nil {
		l.finish.Do(func() { close(l.finished) })
	}
	return err
}

func closesWithin(c <-chan struct{}, limit time.Duration) bool {
	select {
	case <-c:
		return true
	case <-time.After(limit):
		return false
	}
}

func (l *ledger) awaitFirstRun(t *testing.T) {
	t.Helper()
	if !closesWithin(l.begun, l.patience) {
		t.Fatal("the job does not run")
	}
}

// awaitLaterTick checks that the job continues after a fault.
func (l *ledger) awaitLaterTick(t *testing.T, limit time.Duration) {
	t.Helper()
	select {
	case <-l.later:
	case <-time.After(limit):
		t.Errorf("no later tick has had a run within %v", limit)
	}
}

func (l *ledger) inject(f fault, replicas fleet) {
	switch f {
	case deployment:
		time.AfterFunc(l.rest, func() { l.result <- nil })
		replicas.deploy()
	case crash:
		replicas.crash()
	case failure:
		l.result <- errors.New("the work has failed")
	case outage:
		restore := replicas.cutStore()
		time.Sleep(l.outage)
		restore()
		l.result <- nil
	}
}

// judge checks what has become of the first tick after a fault.
func (l *ledger) judge(t *testing.T, f fault, wantLoss bool) {
	t.Helper()
	if wantLoss && closesWithin(l.finished, l.rest+l.quiet) {
		t.Error("the work was finished, but the row expects its loss")
	}
	if !wantLoss && !closesWithin(l.finished, l.patience) {
		t.Errorf("the work is lost after %d runs", l.runs.Load())
	}
	if f == deployment {
		time.Sleep(l.quiet)
		if runs := l.runs.Load(); runs > 1 {
			t.Errorf("the deployment has caused %d runs of one tick", runs)
		}
	}
	if l.overlapped.Load() {
		t.Error("two runs of one tick have overlapped")
	}
}
