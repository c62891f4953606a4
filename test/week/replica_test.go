package week_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/simba-go/simba"
)

const machines = 3

// replica is a process of the service.
type replica struct {
	w       *world
	machine int
	label   string
	started time.Time

	running   context.Context // ends with SIGTERM or a crash
	terminate func()
	alive     context.Context // ends with a crash
	kill      func()
	ready     chan struct{} // closed when the service has started, or never will
	exited    chan struct{}

	// Guarded by w.mu.
	service             *service  // nil until it is ready
	serving             time.Time // when it became ready
	terminated, crashed time.Time // zero before
	crowdedRests        int       // see judgeSpread
}

var errCrashed = errors.New("the process has crashed")

// startReplica starts a process on a machine. The caller holds w.mu.
func (w *world) startReplica(machine int) *replica {
	r := &replica{w: w, machine: machine, started: time.Now(), ready: make(chan struct{}), exited: make(chan struct{})}
	r.label = fmt.Sprintf("web-%d:%d", machine, len(w.replicas))
	r.alive, r.kill = context.WithCancel(context.Background())
	r.running, r.terminate = context.WithCancel(r.alive)
	w.replicas = append(w.replicas, r)
	w.tell(r.label, "starts")
	w.goroutines.Go(r.main)
	return r
}

// main is the function main of the process. Go cannot kill goroutines, so it also closes the client
// after a crash. The store, the log and the ledger ignore the process by then.
func (r *replica) main() {
	defer close(r.exited)
	store, disconnect := r.w.connect(r.machine, r.alive)
	defer disconnect()
	client, err := simba.Open(r.running, store, r.w.options(r.label, r.alive)...)
	if err == nil {
		defer client.Close(context.Background())
		var s *service
		s, err = r.w.program.serve(r, client)
		r.w.do(func() { r.service, r.serving = s, time.Now() })
	}
	if err != nil && r.running.Err() == nil {
		r.w.do(func() { r.w.fail("%s cannot start: %v", r.label, err) })
	}
	close(r.ready)
	<-r.running.Done()
}

// serve implements [program].
func (w *world) serve(r *replica, client *simba.Client) (*service, error) {
	s := &service{r, client, simba.Cron("0 3 * * *", "UTC"), backoff, w.Drain, w.Frequent, w.Limit, w.Workers, w.StopsEarly, nil}
	return s, s.start()
}

// stop sends SIGTERM, and waits for the end of the process.
func (r *replica) stop() {
	began := time.Now()
	r.w.do(func() {
		r.w.tell(r.label, "gets SIGTERM")
		r.terminated = began
	})
	r.terminate()
	select {
	case <-r.exited:
		r.w.do(func() { r.w.judgeExit(r, began) })
	case <-r.alive.Done():
	}
}

// replicaOn returns the process of a machine that has not been told to end, or nil. The caller
// holds w.mu.
func (w *world) replicaOn(machine int) *replica {
	i := slices.IndexFunc(w.replicas, func(r *replica) bool { return r.machine == machine && r.running.Err() == nil })
	if i < 0 {
		return nil
	}
	return w.replicas[i]
}

// readyReplicas returns the processes that serve. The caller holds w.mu.
func (w *world) readyReplicas() []*replica {
	return filter(w.replicas, func(r *replica) bool { return r.service != nil && r.running.Err() == nil })
}

// supervise starts a process on a machine that has none, and waits until it is ready.
func (w *world) supervise(machine int) {
	if machine >= w.size {
		return
	}
	var r *replica
	w.do(func() {
		if r = w.replicaOn(machine); r == nil {
			r = w.startReplica(machine)
		}
	})
	<-r.ready
}

// The following methods implement [outside].

func (r *replica) work(ctx context.Context, p piece, d time.Duration, held ...string) error {
	if ctx.Err() != nil {
		return ctx.Err()
	}
	var e *effort
	var stuck *deadlock
	r.do(func() {
		e, d = r.w.beginEffort(r, p, held), r.w.durationOf(d)
		e.term, _ = ctx.Value(termKey{}).(*simba.Term)
		e.nested = nestedTerms(ctx)
		e.isWatched = e.term != nil && (r.w.Unwatched == 0 || r.w.random(100) >= r.w.Unwatched)
		stuck = r.w.takeDeadlock(p.job)
	})
	if e == nil {
		return errCrashed
	}
	if e.isWatched {
		e.term.Watchdog(d + watchdogSlack)
		defer e.term.Watchdog(0)
	}
	var err error
	if stuck != nil {
		err = r.block(ctx, e, d+watchdogSlack, stuck.For)
	} else {
		err = r.spend(ctx, d)
	}
	e.hangUp, _ = ctx.Value(hangUpKey{}).(time.Time)
	if !r.do(func() { err = r.w.endEffort(e, err) }) {
		return errCrashed
	}
	return err
}

// spend waits for d, unless ctx ends or the process crashes before.
func (r *replica) spend(ctx context.Context, d time.Duration) error {
	select {
	case <-time.After(d):
	case <-ctx.Done():
		return ctx.Err()
	case <-r.alive.Done():
	}
	return nil
}

func (r *replica) recorded(job string, fn simba.TaskFunc) simba.TaskFunc {
	return func(ctx context.Context, t *simba.Term) error {
		var run *run
		if !r.do(func() { run = r.w.beginRun(r, job, simba.TickOf(ctx)) }) {
			return errCrashed
		}
		err := fn(watched(ctx, t), t)
		r.do(func() { r.w.endRun(run, err, ctx.Err() == context.Canceled) })
		return err
	}
}

func (r *replica) confirm(p piece) { r.do(func() { r.w.confirm(p) }) }

func (r *replica) receive(ctx context.Context, queue string, offset int) (piece, error) {
	for {
		var length int
		var grown chan struct{}
		r.w.do(func() { length, grown = r.w.queues[queue], r.w.queuesGrown })
		if offset < length {
			return message(queue, offset), nil
		}
		select {
		case <-grown:
		case <-ctx.Done():
			return piece{}, ctx.Err()
		}
	}
}

// do calls f with w.mu held, unless the process has crashed.
func (r *replica) do(f func()) (alive bool) {
	r.w.do(func() {
		if alive = r.alive.Err() == nil; alive {
			f()
		}
	})
	return alive
}

func (r *replica) hasExited() bool {
	select {
	case <-r.exited:
		return true
	default:
		return false
	}
}
