package swarm

import (
	"time"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/backend/memory"
	"github.com/simba-go/simba/sim"
)

// doRandomAction makes a client do something, or injects a fault.
func (s *Simulation) doRandomAction() {
	cl := s.Clients[s.Choose("client", int64(len(s.Clients)))]
	switch f := s.faults; s.Choose("action", 23) {
	case 0, 1: // no action
	case 2, 3:
		ifEnabled(f.pauses, s.pause, cl)
	case 4:
		ifEnabled(f.sleeps, s.sleep, cl)
	case 5:
		ifEnabled(f.crashes, s.crash, cl)
	case 6, 7:
		ifEnabled(f.cuts, s.cut, cl)
	case 8:
		s.storeFault()
	case 9:
		s.loseLeases()
	case 10:
		ifEnabled(f.clockRates && !cl.Asleep(), func(cl *sim.Client) { cl.SetRate(s.drawRate()) }, cl)
	case 11, 12:
		s.stepDown(cl, s.drawName())
	case 13, 14:
		s.stop(cl, s.drawName())
	case 15:
		ifEnabled(f.closes, s.close, cl)
	case 16, 17:
		ifEnabled(f.locks, s.lock, cl)
	case 18:
		s.releaseLocks()
	case 19:
		ifEnabled(f.drops, s.dropMessage, cl)
	case 20:
		s.Monitor.ReadTerms()
	case 21, 22:
		s.addTrigger(cl, s.drawName())
	}
}

// ifEnabled calls do(cl) if the simulation has this class of faults.
func ifEnabled(on bool, do func(*sim.Client), cl *sim.Client) {
	if on {
		do(cl)
	}
}

func (s *Simulation) drawName() string { return s.names[s.Choose("name", int64(len(s.names)))] }

func (s *Simulation) pause(cl *sim.Client) {
	cl.Pause()
	s.In(s.drawDuration("pause", 2*lease), cl.Resume)
}

func (s *Simulation) sleep(cl *sim.Client) {
	cl.Suspend()
	s.In(s.drawDuration("sleep", 2*lease), func() { s.wake(cl) })
}

// wake ends the sleep of a machine, and makes all clients on it check their deadlines.
func (s *Simulation) wake(cl *sim.Client) {
	for _, other := range s.Clients {
		if other.SameMachine(cl.Node) {
			other.Wake()
		}
	}
}

func (s *Simulation) crash(cl *sim.Client) {
	cl.Crash()
	if s.yes("stays down") {
		s.In(s.drawDuration("down", lease), func() { s.start(cl) })
		return
	}
	s.start(cl)
}

// start starts a client unless it runs already.
func (s *Simulation) start(cl *sim.Client) {
	if cl.Elections == nil {
		cl.Start()
		s.electAll(cl)
	}
}

func (s *Simulation) cut(cl *sim.Client) {
	toStore, fromStore := true, true
	switch s.Choose("direction", 3) {
	case 1:
		fromStore = false
	case 2:
		toStore = false
	}
	if toStore {
		s.Net.CutOneWay(cl.Node, s.Store)
	}
	if fromStore {
		s.Net.CutOneWay(s.Store, cl.Node)
	}
	s.In(s.drawDuration("cut", 2*lease), func() {
		if toStore {
			s.Net.HealOneWay(cl.Node, s.Store)
		}
		if fromStore {
			s.Net.HealOneWay(s.Store, cl.Node)
		}
	})
}

// storeFault injects a fault of the store's process.
func (s *Simulation) storeFault() {
	switch f := s.faults; s.Choose("store fault", 4) {
	case 0:
		if f.storePauses {
			s.Store.Pause()
			s.In(s.drawDuration("store pause", lease), s.Store.Resume)
		}
	case 1:
		if f.storeRestarts {
			s.RestartStore()
			s.storeNotifies, s.outage = false, false
		}
	case 2:
		if f.outages {
			s.StopStore()
			s.storeNotifies, s.outage = false, true
			s.In(s.drawDuration("outage", lease), s.endOutage)
		}
	case 3:
		if f.clockJumps {
			s.setStoreClock()
		}
	}
}

// setStoreClock sets the clock of the store ahead or back, by up to two leases or by an hour.
func (s *Simulation) setStoreClock() {
	d := s.drawDuration("clock jump", 2*lease)
	if s.OneIn("clock jump of an hour", 4) {
		d = time.Hour
	}
	if s.yes("back") {
		d = -d
	}
	s.SetStoreClock(d, s.OneIn("monotonic clock", 4))
}

// endOutage restarts the store after an outage, unless it was restarted already.
func (s *Simulation) endOutage() {
	if s.outage {
		s.outage = false
		s.StartStore()
	}
}

// loseLeases makes the store lose all data or the newest, or an operator delete a lease.
func (s *Simulation) loseLeases() {
	switch f := s.faults; {
	case f.dataLosses && s.OneIn("newest data", 3):
		server, earlier := s.Model, s.Model.Clone()
		s.In(s.drawDuration("age of the data", lease), func() {
			if !s.recovering && s.Model == server {
				s.RestoreData(earlier)
				s.storeNotifies, s.outage = false, false
			}
		})
	case f.dataLosses && s.yes("all data"):
		s.LoseData()
		s.storeNotifies, s.outage = false, false
	case f.otherServers && s.yes("another server"):
		s.changeServer()
	case f.leaseRemovals && len(s.locks) > 0 && s.yes("lease of a lock"):
		s.RemoveLease(s.locks[0].Names()[0])
	case f.leaseRemovals:
		s.RemoveLease(s.drawName())
	}
}

// changeServer makes the address of the store lead to another server for a while, and then back to the first one, which still has its
// data. The other server is empty, a replica that lags behind, or in use by other clients, and its tokens may be smaller or greater.
func (s *Simulation) changeServer() {
	const clockError = 10 * time.Minute
	first, other, isNew := s.Model, memory.NewModel(memory.Config{Wall: s.StoreWallClock}), true
	switch s.Choose("other server", 4) {
	case 1:
		other, isNew = first.Clone(), false
	case 2:
		other = memory.NewModel(memory.Config{Wall: func(now actor.Instant) uint64 { return s.StoreWallClock(now.Add(clockError)) }})
	case 3:
		other = memory.NewModel(memory.Config{Wall: func(now actor.Instant) uint64 { return s.StoreWallClock(now) / 2 }})
	}
	if s.yes("other clients") {
		now := s.Store.Now()
		if _, err := other.Open(now, "other client", lease, "other client"); err == nil {
			_, _ = other.Acquire(now, "other client", []string{s.drawName()}, backend.Each)
		}
	}
	change := func(from, to *memory.Model, isNew bool) {
		if s.Model == from && !s.recovering {
			s.ChangeServer(to, isNew)
			s.storeNotifies, s.outage = false, false
		}
	}
	s.In(s.drawDuration("age of the other server's data", lease), func() {
		change(first, other, isNew)
		s.In(s.drawDuration("time at the other server", 2*lease), func() { change(other, first, false) })
	})
}

// dropMessage makes the network lose the next message of a random type between a client and
// the store.
func (s *Simulation) dropMessage(cl *sim.Client) {
	kinds := []func(actor.Message) bool{
		isType[*backend.RenewRequest], isType[*backend.RenewAnswer], isType[*backend.AcquireAnswer],
		isType[*backend.ReleaseRequest], isType[*backend.ReleaseAnswer], isType[*backend.Freed], isType[*backend.Granted],
	}
	matches := kinds[s.Choose("message to drop", int64(len(kinds)))]
	s.Net.DropNext(cl.Node, s.Store, matches)
	s.Net.DropNext(s.Store, cl.Node, matches)
}

// isType reports whether a message has the type M.
func isType[M actor.Message](msg actor.Message) bool {
	_, ok := msg.(M)
	return ok
}

// drawCooldown draws a cooldown. Half of them are much shorter than any other duration.
func (s *Simulation) drawCooldown() time.Duration {
	if s.OneIn("tiny cooldown", 2) {
		return s.drawTinyCooldown()
	}
	return s.upTo("cooldown", lease)
}

func (s *Simulation) drawTinyCooldown() time.Duration {
	return 1 + s.upTo("cooldown", 20*time.Microsecond)
}

// stepDownBriefly makes an election step down, and contend again before its session has
// handled the win.
func (s *Simulation) stepDownBriefly(cl *sim.Client, name string) {
	if e := cl.Elections[name]; e != nil && s.set == nil {
		s.mustReturn("StepDown of "+name, cl, e.StepDown(s.drawTinyCooldown()))
	}
}

func (s *Simulation) stepDown(cl *sim.Client, name string) {
	if s.set != nil { // users control the elections of a set only through its list
		s.readTable(cl)
		return
	}
	e := cl.Elections[name]
	if e == nil {
		return
	}
	s.mustReturn("StepDown of "+name, cl, e.StepDown(s.drawCooldown()))
	if s.OneIn("second step-down", 3) {
		s.mustReturn("StepDown of "+name, cl, e.StepDown(s.drawCooldown()))
	}
}

// stop stops an election, and starts another one of the same name: after Stop has returned,
// or immediately.
func (s *Simulation) stop(cl *sim.Client, name string) {
	if s.partitions > 0 { // users cannot stop the election of a partition
		s.leave(cl)
		return
	}
	if s.set != nil {
		s.editTable(cl, name)
		return
	}
	old := cl.Elections[name]
	if old == nil {
		return
	}
	restart := func() {
		if cl.Elections != nil && cl.Elections[name] == old && !cl.Closing() {
			cl.Elect(name, s.drawUserCode(cl, name))
		}
	}
	if s.OneIn("restart before Stop returns", 4) {
		s.mustReturn("Stop of "+name, cl, old.Stop())
		restart()
		return
	}
	s.mustReturn("Stop of "+name, cl, old.Stop(restart))
}

// close closes a client, and restarts it after that.
func (s *Simulation) close(cl *sim.Client) {
	if cl.Elections == nil || cl.Closing() {
		return
	}
	generation := cl.Generation()
	s.mustReturn("Close", cl, cl.Close(func() {
		s.In(s.drawDuration("closed", time.Second), func() {
			if cl.Generation() == generation && cl.Elections != nil {
				cl.Crash()
				s.start(cl)
			}
		})
	}))
}

func (s *Simulation) lock(cl *sim.Client) {
	if cl.Elections == nil {
		return
	}
	l := cl.Lock(s.yes("lock tries once"), s.lockSets[s.Choose("names of the lock", int64(len(s.lockSets)))]...)
	s.locks = append(s.locks, clientLock{l, cl, cl.Generation()})
}

func (s *Simulation) releaseLocks() {
	for _, l := range s.locks {
		if l.generation == l.client.Generation() {
			s.mustReturn("Release of a lock", l.client, l.Release())
		}
	}
	s.locks = nil
}

// mustReturn records a call that must return; see checkCallsReturn.
func (s *Simulation) mustReturn(what string, cl *sim.Client, reply *sim.Reply) {
	s.pendingCalls = append(s.pendingCalls, pendingCall{what, cl, cl.Generation(), reply})
}
