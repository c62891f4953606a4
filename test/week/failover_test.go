package week_test

import (
	"context"
	"slices"
	"time"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/backend/memory"
)

// serverEvent is a row of the table in docs/stores.md.
type serverEvent string

const (
	cleanRestart serverEvent = "clean restart" // as on Redis, which reports a loss
	durableCrash serverEvent = "durable crash" // the server keeps its writes, and reports nothing
	switchover   serverEvent = "switchover"
	promotion    serverEvent = "promotion"     // of a replica that lags, or a crash with an old snapshot
	restore      serverEvent = "restore"       // of a dump
	emptyRestart serverEvent = "empty restart" // as on Redis without persistence
)

func (e serverEvent) hasSnapshot() bool { return e == promotion || e == restore }

// failover takes the server of the memory store away from all machines, and brings one back.
type failover struct {
	At, For time.Duration
	Kind    serverEvent
	Lag     time.Duration // the age of the data at At, if Kind has a snapshot
	// Restarts ends all processes when the outage begins, and starts new ones after it. For a
	// restore, they get SIGTERM before the outage, as the manual demands.
	Restarts bool
}

// loss is a failover that the server has reported.
type loss struct {
	snapshot time.Time // writes from then until down are lost; zero if none are
	down, up time.Time // the outage; the server reports up as the time of the loss
	isSilent bool      // clients notice the outage only when a renewal times out

	downByClock actor.Instant // down, by the clock of the replicas
}

// isTotal reports whether the server has come back without any record.
func (w *world) isTotal(l loss) bool { return l.snapshot.Equal(w.start) }

func (f failover) plan(w *world) { f.planWith(w, func(loss, *memory.Model) {}) }

// planWith calls next when the server is back, with the loss and the data that it has begun with.
func (f failover) planWith(w *world, next func(loss, *memory.Model)) {
	if !f.Kind.hasSnapshot() {
		f.Lag = 0
	}
	w.at(max(f.At-f.Lag, time.Minute), func() {
		w.failingOver <- struct{}{}
		defer func() { <-w.failingOver }()
		l, data := w.takeSnapshot(f.Kind)
		time.Sleep(f.Lag)
		f.replaceServer(w, l, data)
		if f.Restarts {
			for machine := range machines {
				w.begin(func() { w.supervise(machine) })
			}
		}
		next(l, data)
		time.Sleep(w.Lease + w.renewInterval()) // grants resume, and leaders write pauses back
		w.operator.repeatLostResumes()
	})
	w.trafficAround(f.At - f.Lag/2)
	w.trafficAround(f.At)
}

// takeSnapshot returns the data with which the server comes back, or nil if it keeps its own.
func (w *world) takeSnapshot(kind serverEvent) (l loss, data *memory.Model) {
	switch {
	case kind.hasSnapshot():
		l.snapshot, data = time.Now(), w.server.snapshot()
		w.do(func() { w.tell("store", "takes a SNAPSHOT") })
	case kind == emptyRestart:
		l.snapshot, data = w.start, w.server.snapshot()
		data.Reset()
	}
	return l, data
}

// doubleLoss is a failover that loses writes, and a second one that removes all that was written
// in between.
type doubleLoss struct {
	First      failover
	After, For time.Duration // the second outage; After counts from the end of the first
	Empty      bool          // the second server is empty, and otherwise begins like the first
}

func (d doubleLoss) plan(w *world) {
	d.First.planWith(w, func(l loss, data *memory.Model) {
		second := failover{For: d.For, Kind: promotion}
		if d.Empty {
			second.Kind = emptyRestart
			l, data = w.takeSnapshot(emptyRestart)
		}
		time.Sleep(d.After)
		second.replaceServer(w, l, data)
	})
}

func (f failover) replaceServer(w *world, l loss, data *memory.Model) {
	if f.Restarts && f.Kind == restore {
		w.stopAll()
	}
	// The machine of a primary dies without closing its connections.
	l.down, l.downByClock, l.isSilent = time.Now(), w.clock.Now(), f.Kind == promotion
	o, t := &outage{Machine: everyMachine, Fault: refuses}, &trouble{from: l.down, machine: everyMachine, isFailover: true}
	if l.isSilent {
		o.Fault = hangs
	}
	w.do(func() {
		w.tell("store", "FAILS: %+v", f)
		w.outages, w.troubles = slices.Insert(w.outages, 0, o), append(w.troubles, t)
		for _, r := range w.replicas {
			if f.Restarts && r.alive.Err() == nil && !r.hasExited() {
				w.crashReplica(r)
			}
		}
	})
	if !l.isSilent {
		w.server.breakConnections()
	}
	time.Sleep(f.For)
	w.do(func() {
		w.tell("store", "works again")
		l.up, t.to = time.Now(), time.Now()
		if f.Kind != durableCrash {
			w.server.takeOver(data, w.Lease)
			w.losses, t.to = append(w.losses, l), l.up.Add(w.Lease)
			w.operator.doubtOrders(l)
		}
		w.outages = slices.DeleteFunc(w.outages, func(other *outage) bool { return other == o })
		w.stayAwake(time.Until(t.to) + w.settleTime())
	})
}

// stopAll sends SIGTERM to all processes, and gives them half a minute.
func (w *world) stopAll() {
	ctx, cancel := context.WithTimeout(context.Background(), 30*time.Second)
	defer cancel()
	t := &trouble{from: time.Now(), machine: everyMachine, isFailover: true} // no process takes over
	w.do(func() { w.troubles = append(w.troubles, t) })
	defer w.do(func() { t.to = time.Now() })
	var running []*replica
	w.do(func() { running = filter(w.replicas, func(r *replica) bool { return r.running.Err() == nil }) })
	for _, r := range running {
		w.begin(r.stop)
	}
	for _, r := range running {
		select {
		case <-r.exited:
		case <-ctx.Done():
		}
	}
}
