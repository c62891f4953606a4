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

// watched returns a context with which work calls the watchdog of t.
func watched(ctx context.Context, t *simba.Term) context.Context {
	return context.WithValue(ctx, termKey{}, t)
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
	select {
	case <-time.After(limit + beyond):
	case <-r.alive.Done():
	}
	w.do(func() {
		hung.to = time.Now()
		w.stayAwake(w.settleTime())
	})
	r.do(func() {
		if ctx.Err() == nil || beyond > w.Lease && e.term.Valid() {
			w.fail("hung work: %s still has %v, %v after its watchdog has expired", r.label, e.piece, beyond)
		}
	})
	return context.Canceled
}

// isFenced reports whether e hangs, and its term has ended. Other work may then take its place.
func (w *world) isFenced(e *effort) bool { return slices.Contains(w.blocked, e) && !e.term.Valid() }

// judgeStall expects that a stall is reported only for work that hangs, whatever else goes wrong.
func (w *world) judgeStall(a alarm) {
	hangs := func(e *effort) bool { return e.by.label == a.process && e.term.Name() == a.attr("name") }
	if strings.Contains(a.text, "work has stalled") && !slices.ContainsFunc(w.blocked, hangs) {
		w.fail("healthy work was stopped in %s: %v", a.process, a)
	}
}
