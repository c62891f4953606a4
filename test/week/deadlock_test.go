package week_test

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/simba-go/simba"
)

// watchdogSlack is how much longer than its usual time a piece of work may take.
const watchdogSlack = 30 * time.Second

type termKey struct{}

// watched returns a context with which work may call the watchdog of t.
func watched(ctx context.Context, t *simba.Term) context.Context {
	return context.WithValue(ctx, termKey{}, t)
}

type nestedKey struct{}

// under returns a context that tells the judge of a lock, key or permit that the work has taken.
func under(ctx context.Context, t *simba.Term) context.Context {
	return context.WithValue(ctx, nestedKey{}, append(slices.Clone(nestedTerms(ctx)), t))
}

func nestedTerms(ctx context.Context) []*simba.Term {
	terms, _ := ctx.Value(nestedKey{}).([]*simba.Term)
	return terms
}

// deadlock blocks the first work of a job that begins within five minutes. That work ignores its
// context, and has no effect when it wakes up.
type deadlock struct {
	At, For time.Duration
	Job     string
}

func (d deadlock) plan(w *world) {
	w.at(d.At, func() {
		w.do(func() { w.deadlocks = append(w.deadlocks, &d) })
		time.Sleep(5 * time.Minute)
		w.do(func() { w.takeDeadlock(d.Job) })
	})
	w.trafficAround(d.At)
}

// takeDeadlock returns the deadlock that waits for a job, or nil. The caller holds w.mu.
func (w *world) takeDeadlock(job string) *deadlock {
	i := slices.IndexFunc(w.deadlocks, func(d *deadlock) bool { return d.Job == job })
	if i < 0 {
		return nil
	}
	d := w.deadlocks[i]
	w.deadlocks = slices.Delete(w.deadlocks, i, i+1)
	return d
}

// block lets e hang for a time beyond limit, the time of its watchdog. It returns the error of e.
func (r *replica) block(ctx context.Context, e *effort, limit, beyond time.Duration) error {
	w, hung := r.w, &trouble{from: time.Now(), machine: r.machine}
	w.do(func() {
		w.tell(r.label, "DEADLOCKS in %v", e.piece)
		w.troubles = append(w.troubles, hung)
		w.blocked = append(w.blocked, e)
	})
	defer context.AfterFunc(ctx, func() { w.do(func() { e.cancelled = time.Now() }) })()
	select {
	case <-time.After(limit + beyond):
	case <-r.alive.Done():
	}
	w.do(func() {
		hung.to = time.Now()
		w.stayAwake(w.settleTime())
	})
	if e.isWatched {
		r.do(func() { w.judgeStalledWork(e, beyond) })
	}
	return context.Canceled
}

// judgeStalledWork expects that e is cancelled, and that it holds nothing a lease after its stall.
func (w *world) judgeStalledWork(e *effort, stalledFor time.Duration) {
	if e.cancelled.IsZero() || stalledFor > w.Lease && e.term.Valid() {
		w.fail("hung work: %s still has %v, %v after its watchdog has expired", e.by.label, e.piece, stalledFor)
	}
	for _, t := range e.nested {
		if stalledFor > w.Lease && t.Reason() == simba.ReasonNone {
			w.fail("hung lock: %s still has %s, %v after the stall of %v", e.by.label, t.Name(), stalledFor, e.piece)
		}
	}
}

// stoppedAt returns the end of a run, or that of its context if it has ignored that in a deadlock.
// RunTimeout only cancels the context (watchdog.md).
func (w *world) stoppedAt(r *run) time.Time {
	for _, e := range w.blocked {
		if e.by == r.by && e.job == r.job && e.began.Equal(r.began) && !e.cancelled.IsZero() {
			return e.cancelled
		}
	}
	return r.ended
}

// isFenced reports whether e hangs, and its term has ended. Other work may then take its place.
func (w *world) isFenced(e *effort) bool { return slices.Contains(w.blocked, e) && !e.term.Valid() }

// judgeStall expects that a stall is reported only for work that hangs, whatever else goes wrong.
func (w *world) judgeStall(a alarm) {
	hangs := func(e *effort) bool {
		return e.isWatched && e.by.label == a.process && e.term.Name() == a.attr("name")
	}
	if strings.Contains(a.text, "work has stalled") && !slices.ContainsFunc(w.blocked, hangs) {
		w.fail("healthy work was stopped in %s: %v", a.process, a)
	}
}
