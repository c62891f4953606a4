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
}

// event is something that happens to the service. Its field At counts from Monday at midnight.
type event interface {
	// plan puts the event's actions on the agenda.
	plan(w *world)
}

const everyMachine = -1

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
		if c.Machine == machine || c.Machine == everyMachine {
			w.at(c.At, func() { c.hit(w, machine) })
		}
	}
	w.trafficAround(c.At)
}

func (c crash) hit(w *world, machine int) {
	w.do(func() {
		for _, r := range w.replicas {
			if r.machine == machine && r.alive.Err() == nil && !r.hasExited() {
				w.crashReplica(r)
			}
		}
	})
	time.Sleep(c.For)
	w.supervise(machine)
	w.do(func() {
		w.troubles = append(w.troubles, &trouble{w.start.Add(c.At), time.Now(), machine})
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

// defect makes the work of scheduled jobs fail: on a machine with a full disk, or on all in a bad
// night.
type defect struct {
	At, For time.Duration
	Machine int
}

func (d defect) plan(w *world) {
	w.at(d.At, func() {
		w.do(func() {
			w.tell("defect", "BEGINS: %+v", d)
			w.defects = append(w.defects, &d)
		})
	})
	w.at(min(d.At+d.For, 7*day), func() {
		w.do(func() {
			w.tell("defect", "ends")
			w.defects = slices.DeleteFunc(w.defects, func(other *defect) bool { return other == &d })
		})
	})
}

func (d defect) hits(e *effort) bool {
	isScheduled := e.job != "webhooks" && !slices.Contains(queueNames, e.job)
	return isScheduled && (d.Machine == everyMachine || d.Machine == e.by.machine)
}

func (d defect) text() string {
	if d.Machine == everyMachine {
		return "the warehouse is down"
	}
	return "no space left on device"
}
