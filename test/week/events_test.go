package week_test

import (
	"slices"
	"time"
)

// week is all that is drawn. A failure prints it as Go code, which [TestStories] can take.
type week struct {
	Seed   uint64        // of latencies, jitter and traffic
	Lease  time.Duration // of all clients
	Drain  time.Duration // of the report and of Once
	Events []event

	// Without Renew, the clients have the defaults for these three.
	Renew, Margin time.Duration
	Drift         float64

	Patience time.Duration // of the sender of a webhook, at its first try; 0 for no limit
	Frequent int           // the number of jobs that run each minute or more often
	Exports  int           // the jobs of the set beyond one for each customer
	Limit    int           // of the exports that run at the same time; 0 for none

	Unwatched int  // the percentage of the work that has no watchdog
	Workers   bool // the report hands the context of each lock to a goroutine

	StopsEarly bool // in a handover, the report stops between two invoices
}

// event is something that happens to the service. Its field At counts from Monday at midnight.
type event interface {
	// plan puts the event's actions on the agenda.
	plan(w *world)
}

const everyMachine = -1

// includes reports whether an event that hits target also hits machine.
func includes(target, machine int) bool { return target == everyMachine || target == machine }

// afterWork delays an event until just after some work has ended, when its record is on the way.
type afterWork struct {
	Delay time.Duration
	Event event
}

func (a afterWork) plan(w *world) {
	first := len(w.agenda)
	a.Event.plan(w)
	for i, planned := range w.agenda[first:] {
		if planned.at != w.agenda[first].at {
			return
		}
		w.agenda[first+i].do = func() {
			var ended chan struct{}
			w.do(func() { ended = w.workEnded })
			select {
			case <-ended:
				time.Sleep(a.Delay)
			case <-time.After(10 * time.Second):
			}
			planned.do()
		}
	}
}

// deployment replaces the replicas one after the other.
type deployment struct {
	At, Gap time.Duration
	First   int  // machine
	Surge   bool // each new replica starts before the old one stops
}

func (d deployment) plan(w *world) {
	w.at(d.At, func() {
		w.deploying <- struct{}{}
		defer func() { <-w.deploying }()
		for i := range machines {
			d.replace(w, (d.First+i)%machines)
			time.Sleep(d.Gap)
		}
	})
	w.trafficAround(d.At)
}

func (d deployment) replace(w *world, machine int) {
	var old, next *replica
	w.do(func() {
		if old = w.replicaOn(machine); old != nil && d.Surge {
			next = w.startReplica(machine)
		}
	})
	if next != nil {
		<-next.ready
	}
	if old != nil {
		old.stop()
	}
	w.supervise(machine)
}

// crash kills the processes of a machine, or of all.
type crash struct {
	At, For time.Duration
	Machine int
}

func (c crash) plan(w *world) {
	for machine := range machines {
		if includes(c.Machine, machine) {
			w.at(c.At, func() { c.hit(w, machine) })
		}
	}
	w.trafficAround(c.At)
}

func (c crash) hit(w *world, machine int) {
	down := &trouble{from: time.Now(), machine: machine, isCrash: true}
	w.do(func() {
		w.troubles = append(w.troubles, down)
		for _, r := range w.replicas {
			if r.machine == machine && r.alive.Err() == nil && !r.hasExited() {
				w.crashReplica(r)
			}
		}
	})
	time.Sleep(c.For)
	if c.For > 2*w.Lease {
		w.judgeStates(false)
	}
	w.supervise(machine)
	w.do(func() {
		down.to = time.Now()
		w.stayAwake(w.settleTime())
	})
}

// outage is a fault of the store, as one machine or all see it.
type outage struct {
	At, For time.Duration
	Machine int
	Fault   storeFault
	Latency time.Duration // of a slow store
}

func (o outage) plan(w *world) {
	w.at(o.At, func() {
		t := &trouble{from: time.Now(), machine: o.Machine}
		w.do(func() {
			w.tell("store", "FAILS: %+v", o)
			w.outages, w.troubles = append(w.outages, &o), append(w.troubles, t)
		})
		time.Sleep(o.For)
		w.do(func() {
			w.tell("store", "works again")
			w.outages = slices.DeleteFunc(w.outages, func(other *outage) bool { return other == &o })
			t.to = time.Now().Add(o.Latency)
			w.stayAwake(w.settleTime())
			w.judgeOutage(o, t.from)
		})
	})
	w.trafficAround(o.At)
}

// heavyLoad makes the work that begins within a minute last longer, so that it can outlast a lease.
type heavyLoad struct {
	At     time.Duration
	Factor int
}

func (h heavyLoad) plan(w *world) {
	w.at(h.At, func() {
		w.do(func() {
			w.tell("load", "SLOWS work by the factor %d", h.Factor)
			w.load, w.loadEnds = h.Factor, time.Now().Add(time.Minute)
		})
	})
}

// durationOf returns how long work takes that usually takes d. The caller holds w.mu.
func (w *world) durationOf(d time.Duration) time.Duration {
	if time.Now().Before(w.loadEnds) {
		d *= time.Duration(w.load)
	}
	return d + max(time.Until(w.hangEnds), 0)
}

// hang makes work wait, as for a database that does not answer.
type hang struct{ At, For time.Duration }

func (h hang) plan(w *world) {
	w.at(h.At, func() {
		w.do(func() {
			w.tell("load", "HANGS work for %v", h.For)
			w.hangEnds = time.Now().Add(h.For)
		})
		time.Sleep(h.For)
	})
	w.trafficAround(h.At)
}

// defect makes the work of scheduled jobs fail: on a machine with a full disk, or on all in a bad
// night.
type defect struct {
	At, For time.Duration
	Machine int
}

func (d defect) plan(w *world) {
	c := &cause{d.Machine, "no space left on device", func(job string) bool {
		return job != "webhooks" && job != "mails" && !slices.Contains(queueNames, job)
	}}
	if d.Machine == everyMachine {
		c.text = "the warehouse is down"
	}
	w.at(d.At, func() { w.addCause(c) })
	w.at(min(d.At+d.For, 7*day), func() { w.removeCause(c) })
}

// poison makes the consumers of a machine fail, or those of all.
type poison struct {
	At, For time.Duration
	Machine int
}

func (p poison) plan(w *world) {
	c := &cause{p.Machine, "unknown type of message", func(job string) bool { return slices.Contains(queueNames, job) }}
	w.at(p.At, func() {
		w.addCause(c)
		time.Sleep(p.For)
		w.removeCause(c)
	})
	w.trafficAround(p.At)
}

// cause is a reason why work fails.
type cause struct {
	machine int
	text    string
	affects func(job string) bool
}

func (c *cause) hits(e *effort) bool {
	return c.affects(e.job) && includes(c.machine, e.by.machine)
}

func (w *world) addCause(c *cause) {
	w.do(func() {
		w.tell("defect", "BEGINS on machine %d: %s", c.machine, c.text)
		w.causes = append(w.causes, c)
	})
}

func (w *world) removeCause(c *cause) {
	w.do(func() {
		w.tell("defect", "ends on machine %d: %s", c.machine, c.text)
		w.causes = slices.DeleteFunc(w.causes, func(other *cause) bool { return other == c })
	})
}
