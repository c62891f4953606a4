package week_test

import (
	"cmp"
	"slices"
	"time"
)

// order is a command of the operator, whose record the store may lose.
type order struct {
	verb         string
	job          string    // of a pause or a resume
	tick         time.Time // of a run
	began, ended time.Time // ended is zero while it lasts
}

// record notes that an order begins.
func (o *operator) record(c *order) (end func()) {
	o.w.do(func() { c.began, o.orders = time.Now(), append(o.orders, c) })
	return func() { o.w.do(func() { c.ended = time.Now() }) }
}

// lastPause returns the last order to pause a job, or nil. The caller holds w.mu.
func (o *operator) lastPause(job string) *order {
	for _, c := range slices.Backward(o.orders) {
		if c.verb == "pause" && c.job == job {
			return c
		}
	}
	return nil
}

// lostOrders returns the orders with a verb that l has removed. The caller holds w.mu.
func (o *operator) lostOrders(l loss, verb string) []*order {
	return filter(o.orders, func(c *order) bool {
		return c.verb == verb && l.covers(c.began, cmp.Or(c.ended, time.Now()))
	})
}

// wasOrderLost reports whether any loss has removed an order that matches. The caller holds w.mu.
func (o *operator) wasOrderLost(verb string, matches func(loss, *order) bool) bool {
	return slices.ContainsFunc(o.w.losses, func(l loss) bool {
		return slices.ContainsFunc(o.lostOrders(l, verb), func(c *order) bool { return matches(l, c) })
	})
}

// doubtOrders notes that the pauses are back whose ends l has removed. The caller holds w.mu.
func (o *operator) doubtOrders(l loss) {
	for _, c := range o.lostOrders(l, "resume") {
		if _, ok := o.paused[c.job]; !ok {
			o.paused[c.job] = false
		}
		o.lostResumes = append(o.lostResumes, c.job)
	}
}

// repeatLostResumes resumes the jobs of doubtOrders again, unless they have a new pause.
func (o *operator) repeatLostResumes() {
	var lost []string
	o.w.do(func() {
		lost = filter(o.lostResumes, func(job string) bool { return !o.paused[job] })
		o.lostResumes = nil
	})
	for _, job := range lost {
		for o.resume(job, false) != nil && !o.w.hasFailed() {
			time.Sleep(backoff)
		}
	}
}
