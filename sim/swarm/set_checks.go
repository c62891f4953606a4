package swarm

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/election"
	"github.com/simba-go/simba/internal/job"
	"github.com/simba-go/simba/internal/schedule"
	"github.com/simba-go/simba/sim"
	"github.com/simba-go/simba/term"
)

// checkCancellation checks that only Close and the loss of a term cancel a run.
func (s *Simulation) checkCancellation(to actor.Ref, msg actor.Message) {
	if m, ok := msg.(election.Stall); ok {
		s.set.stalled[m.Term] = true
	}
	m, ok := msg.(election.CancelTask)
	if !ok || s.set.stalled[m.Term] || !m.Reason.Voluntary() || !strings.Contains(to.String(), "/host of ") {
		return
	}
	for _, cl := range s.Clients {
		if !cl.Closing() && slices.Contains(s.set.replicas[cl].running, m.Term) {
			s.Violate(sim.SetCancelsNoRun, "%v cancels a run of %q with the reason %v", cl, m.Term.Name(), m.Reason)
		}
	}
}

func (s *Simulation) checkLimitOfRuns() {
	var running []string
	for _, cl := range s.Clients {
		for _, t := range s.set.replicas[cl].running {
			if cl.Elections != nil && cl.Now().Before(term.ExpiresAt(t)) {
				running = append(running, t.Name())
			}
		}
	}
	if limit := s.set.limit.Runs; limit > 0 && len(running) > limit {
		s.Violate(sim.RunsWithinLimit, "%v run at the same time, with a limit of %d", running, limit)
	}
}

// checkSetFollowsList lets all clients read the table. One joins late, so it has no job at first.
func (s *Simulation) checkSetFollowsList() {
	s.RunFor(maxMessageDelay + lease) // until the effects of earlier faults have appeared
	for _, cl := range s.Clients {
		s.readTable(cl)
	}
	s.redeploy(s.Clients[0])
	clear(s.set.runs)
	for _, name := range s.names {
		if _, listed := s.set.table[name]; listed {
			s.within(maxRunDelay, func() bool { return s.set.runs[name] > 0 && s.hasLastVersion(name) },
				sim.SetFollowsList, "%q does not run in its last version", name)
		} else {
			s.within(maxRunDelay, func() bool { return s.Leader(name) == nil && !s.needsMark(name) },
				sim.SetFollowsList, "no client lists %q, but it has a leader, or is not marked as removed", name)
		}
	}
}

func (s *Simulation) hasLastVersion(name string) bool {
	return !slices.ContainsFunc(s.Clients, func(cl *sim.Client) bool {
		return cl.Elections[name] == nil || cl.Elections[name].Plan() != s.set.replicas[cl].list[name].Plan
	})
}

func (s *Simulation) needsMark(name string) bool {
	r, ok := schedule.ParseRecord(s.Monitor.Note(job.RunsName(name)))
	return ok && r.Retired == 0 && s.Clients[1].Snapshot().ExtendedNotes
}

// setTerms returns the terms of the jobs that are not moving, and how many each client has.
func (s *Simulation) setTerms() (terms []*term.Term, loads []int) {
	loads = make([]int, len(s.Clients))
	for i, cl := range s.Clients {
		for _, name := range s.names {
			if e := cl.Elections[name]; e != nil && e.Status() == election.Leader {
				terms, loads[i] = append(terms, e.Term()), loads[i]+1
			}
		}
	}
	return terms, loads
}

// checkSetRests checks that the jobs spread evenly, and then stay.
func (s *Simulation) checkSetRests() {
	jobs := len(s.set.table)
	share := (jobs + len(s.Clients) - 1) / len(s.Clients)
	s.RunFor(2 * lease) // until the seat of the crashed process has expired
	terms, loads := s.setTerms()
	for end := s.Now().Add(maxRunDelay); s.Err() == nil && (len(terms) < jobs || slices.Max(loads) > share); {
		if s.Now() > end {
			s.Violate(sim.SetComesToRest, "after %v, the clients lead %v of %d jobs", maxRunDelay, loads, jobs)
		}
		s.RunFor(lease / 3)
		terms, loads = s.setTerms()
	}
	s.RunFor(2 * lease)
	if later, _ := s.setTerms(); s.Err() == nil && !slices.Equal(later, terms) {
		s.Violate(sim.SetComesToRest, "jobs move although the clients lead %v of %d", loads, jobs)
	}
}

// checkEditDuringRun switches a new job off during a long run, before or after its next tick. One
// client lists it, because the wall clocks differ. If that client cannot reach the store, the edit
// is not in the record, and the next term has to find out when it happened.
func (s *Simulation) checkEditDuringRun() {
	cl, name := s.Clients[0], job.InSet(setName, "new")
	cl.SetRate(1) // a wall clock that drifts is set from time to time
	s.set.table = map[string]setRow{}
	for _, other := range s.Clients {
		s.readTable(other)
	}
	s.RunFor(s.set.runTime + lease)
	s.set.runTime = 2 * maxSetInterval
	s.set.table[name] = setRow{when: schedule.Cron(fmt.Sprint("@every ", maxSetInterval), "UTC")}
	s.readTable(cl)
	if !s.within(2*maxSetInterval, func() bool { return s.set.runs[name] > 0 }, sim.SetFollowsList, "%q does not run", name) {
		return
	}
	isCut := s.yes("the store is unreachable during the edit")
	if isCut {
		s.Net.Cut(cl.Node, s.Store)
	}
	want := 1
	if s.yes("a tick passes before the edit") {
		want++
		s.RunFor(maxSetInterval + time.Second)
	}
	s.set.table[name] = setRow{when: schedule.Cron("@never", "UTC")}
	s.readTable(cl)
	if isCut {
		s.RunFor(maxSetInterval + time.Second)
		s.Net.Heal(cl.Node, s.Store)
		s.RunFor(s.maxTimeWithoutLeader())
	}
	s.RunFor(s.set.runTime + lease)
	if got := s.set.runs[name]; s.Err() == nil && got != want {
		s.Violate(sim.EditKeepsTicks, "%q has had %d runs, but %d ticks were due before its edit", name, got, want)
	}
}
