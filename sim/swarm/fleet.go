package swarm

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/simba-go/simba/election"
	"github.com/simba-go/simba/internal/group"
	"github.com/simba-go/simba/sim"
	"github.com/simba-go/simba/term"
)

// fleet is a group whose members differ: in their weights and limits, in the number of partitions
// that they want, and in the tasks that they can run. Its checks ask which tasks run, and not who
// holds which lease.
type fleet struct {
	name     string
	members  map[*sim.Client]*fleetMember
	poisoned string        // the lease of a partition whose task fails everywhere, or empty
	failIn   time.Duration // how long a failing task runs
}

type fleetMember struct {
	group.Config
	broken bool // all of its tasks fail
}

const (
	maxFleet = 5
	// maxRecovery covers the longest rest of a member whose tasks have failed, and its trial.
	maxRecovery = 40 * lease
)

// drawFleet makes this a simulation of a fleet.
func (s *Simulation) drawFleet() {
	names := []string{"g", "g:member:a", "g:7", "g:join", "g:0.v2", ":", strings.Repeat("g", 117)}
	s.fleet = &fleet{
		name: names[s.Choose("name of the group", int64(len(names)))], members: make(map[*sim.Client]*fleetMember),
		failIn: []time.Duration{time.Millisecond, lease / 2, 5 * lease}[s.Choose("time until a task fails", 3)],
	}
	s.partitions = 1 + int(s.Choose("partitions", 24))
	s.names = nil
	for _, suffix := range []string{":join", ":member:0", ":member:1", ":0.v2", ":0", ":1", ":2"} {
		s.names = append(s.names, s.fleet.name+suffix)
	}
}

// joinFleet makes a client a member. During the faults, it may deploy a new number of partitions.
func (s *Simulation) joinFleet(cl *sim.Client) {
	f := s.fleet
	m := f.members[cl]
	if m == nil {
		m = &fleetMember{Config: group.Config{Name: f.name, AwaitSize: true, MoveFailing: true}}
		m.Weight = []int{1, 1, 2, 3, 10, 30}[s.Choose("weight", 6)]
		if s.OneIn("limit", 3) {
			m.Most = 1 + int(s.Choose("most partitions", 8))
		}
		f.members[cl] = m
	}
	if !s.recovering && s.OneIn("resize", 4) {
		s.partitions = 1 + int(s.Choose("partitions", 24))
	}
	m.Partitions = s.partitions
	cl.ShareWith(m.Config, func(lease string) sim.UserCode {
		return sim.UserCode{AfterReturn: election.PolicyRestart, AfterFailure: election.PolicyStepDown, Task: func(*term.Term) sim.TaskRun {
			if m.broken || lease == f.poisoned {
				return sim.TaskRun{Duration: f.failIn, Err: errTask}
			}
			return s.drawTaskRun(cl, lease)
		}}
	})
}

// redeploy replaces the process of a client.
func (s *Simulation) redeploy(cl *sim.Client) {
	cl.Crash()
	s.start(cl)
}

// working returns the terms of the partitions that run at the clients.
func (s *Simulation) working(clients ...*sim.Client) (terms []*term.Term) {
	for _, cl := range clients {
		for p := range s.partitions {
			if t := cl.Group.Working(p); t != nil {
				terms = append(terms, t)
			}
		}
	}
	return terms
}

// exactShares returns the share of each client by weight and limit, without rounding. It raises the
// share of one seat until all partitions are used.
func (s *Simulation) exactShares(clients []*sim.Client) []float64 {
	shares := make([]float64, len(clients))
	for low, high := 0.0, float64(s.partitions); high-low > 1e-10; {
		level, sum := (low+high)/2, 0.0
		for i, cl := range clients {
			m := s.fleet.members[cl]
			shares[i] = min(level*float64(m.Weight), float64(cmp.Or(m.Most, s.partitions)))
			sum += shares[i]
		}
		if sum < float64(s.partitions) {
			low = level
		} else {
			high = level
		}
	}
	return shares
}

// almostOne is the largest distance between a share and the same share when it is rounded.
const almostOne = 1 - 1e-6

// eventually is like within, for conditions that cost too much to check them after each step.
func (s *Simulation) eventually(limit time.Duration, cond func() bool, i sim.Invariant, what string) bool {
	for end := s.Now().Add(limit); s.Err() == nil && !cond(); s.RunFor(lease / 10) {
		if s.Now() > end {
			s.Violate(i, "after %v, %s: %s", limit, what, s.explainFleet())
		}
	}
	return s.Err() == nil
}

func (s *Simulation) explainFleet() string {
	text := fmt.Sprintf("of %d partitions", s.partitions)
	for _, cl := range s.Clients {
		m, v := s.fleet.members[cl], cl.Group.Snapshot()
		text += fmt.Sprintf("; %v (%v, %v, weight %d, limit %d, broken %v) runs %d and wants %v",
			cl, v.State, v.Health, m.Weight, m.Most, m.broken, len(s.working(cl)), v.Partitions)
	}
	return text
}

// checkRunning checks that soon as many partitions run as the clients can run.
func (s *Simulation) checkRunning(clients []*sim.Client) bool {
	room, runnable := 0, s.partitions
	for _, cl := range clients {
		if m := s.fleet.members[cl]; !m.broken {
			room += cmp.Or(m.Most, s.partitions)
		}
	}
	if s.fleet.poisoned != "" {
		runnable--
	}
	return s.eventually(3*maxShareTime+4*s.fleet.failIn, func() bool { return len(s.working(clients...)) == min(room, runnable) },
		sim.PartitionsRun, "a partition that could run does not")
}

// checkAtRest checks that all clients get their shares, and that nothing moves after that.
func (s *Simulation) checkAtRest() bool {
	shares := s.exactShares(s.Clients)
	fair := func() bool {
		for i, cl := range s.Clients {
			v, n := cl.Group.Snapshot(), len(s.working(cl))
			if v.Health != group.Healthy || n != len(v.Partitions) || math.Abs(float64(n)-shares[i]) > almostOne {
				return false
			}
		}
		return true
	}
	s.RunFor(2 * lease) // until the sessions of crashed processes have expired
	if !s.checkRunning(s.Clients) || !s.eventually(maxRecovery+2*s.fleet.failIn, fair, sim.SharesFollowWeights, fmt.Sprintf("the shares are not %.1f", shares)) {
		return false
	}
	s.RunFor(lease)
	return s.checkUndisturbed(s.working(s.Clients...), 2*lease, "in a group at rest")
}

// checkUndisturbed checks that terms last for the duration d.
func (s *Simulation) checkUndisturbed(terms []*term.Term, d time.Duration, when string) bool {
	s.RunFor(d)
	for _, t := range terms {
		if t.Reason() != term.None && s.Err() == nil {
			s.Violate(sim.PartitionsStay, "%q moves %s: %s", t.Name(), when, s.explainFleet())
		}
	}
	return s.Err() == nil
}

// checkFleet completes the deployment, and then puts the fleet through one more trouble.
func (s *Simulation) checkFleet() {
	for _, cl := range s.Clients {
		if s.fleet.members[cl].Partitions != s.partitions {
			s.redeploy(cl)
		}
	}
	s.RunFor(maxMessageDelay)
	if !s.checkAtRest() {
		return
	}
	troubles := []func(one *sim.Client, others []*sim.Client){
		s.checkCutOffResize, s.checkPoison, s.checkBrokenMember, s.checkCrashLoop, s.checkSmallGroups, s.checkBlocker,
	}
	i := int(s.Choose("troubled member", int64(len(s.Clients))))
	troubles[s.Choose("trouble", int64(len(troubles)))](s.Clients[i], slices.Delete(slices.Clone(s.Clients), i, i+1))
	if s.Err() == nil {
		s.checkAtRest()
	}
}

// checkCutOffResize changes the number of partitions while a member is cut off, and changes it back
// after the member has returned.
func (s *Simulation) checkCutOffResize(one *sim.Client, others []*sim.Client) {
	deploy := func(partitions int) {
		s.partitions = partitions
		for _, cl := range others {
			s.redeploy(cl)
		}
	}
	old := s.partitions
	s.Net.CutOneWay(one.Node, s.Store)
	deploy(2 * old)
	s.checkRunning(others)
	s.Net.HealOneWay(one.Node, s.Store)
	s.RunFor(lease)
	deploy(old)
}

// checkPoison lets one partition fail at each member.
func (s *Simulation) checkPoison(one *sim.Client, others []*sim.Client) {
	terms := s.working(one)
	if len(terms) == 0 {
		return
	}
	s.fleet.poisoned = terms[0].Name()
	one.Elections[s.fleet.poisoned].StepDown(0)
	if s.checkUndisturbed(append(terms[1:], s.working(others...)...), 8*lease, "because another partition fails") {
		s.checkRunning(s.Clients)
	}
	s.fleet.poisoned = ""
}

// checkBrokenMember lets all tasks of a member fail. Its trials must not cost the others their shares.
func (s *Simulation) checkBrokenMember(one *sim.Client, others []*sim.Client) {
	healthy := s.working(others...)
	s.fleet.members[one].broken = true
	for _, t := range s.working(one) {
		one.Elections[t.Name()].StepDown(0)
	}
	if s.checkRunning(others) {
		s.checkUndisturbed(healthy, 6*lease, "because another member fails")
	}
	s.fleet.members[one].broken = false
}

// checkCrashLoop restarts a member again and again.
func (s *Simulation) checkCrashLoop(one *sim.Client, _ []*sim.Client) {
	shares, period := s.exactShares(s.Clients), lease/10+s.upTo("time between crashes", lease)
	for range 10 {
		s.redeploy(one)
		s.RunFor(period)
		for i, cl := range s.Clients {
			if cl != one && shares[i]-float64(len(s.working(cl))) > almostOne && s.Err() == nil {
				s.Violate(sim.PartitionsStay, "%v loses its share because %v restarts every %v: %s", cl, one, period, s.explainFleet())
			}
		}
	}
}

// checkSmallGroups lets the clients join groups that have fewer partitions than members.
func (s *Simulation) checkSmallGroups(*sim.Client, []*sim.Client) {
	count, size := 2+int(s.Choose("small groups", 5)), 1+int(s.Choose("partitions", int64(len(s.Clients)-1)))
	groups := make([][]*sim.Group, len(s.Clients))
	for i, cl := range s.Clients {
		main := cl.Group
		for n := range count {
			groups[i] = append(groups[i], cl.Share(fmt.Sprint("small-", n), size, func(string) sim.UserCode { return sim.UserCode{Task: sim.RunUntilCancelled} }))
		}
		cl.Group = main
		main.Leave() // it may be small too
		s.RunFor(s.upTo("time between starts", lease))
	}
	s.RunFor(2 * maxShareTime)
	var terms []*term.Term
	loads := make([]int, len(groups))
	for i := range groups {
		for _, g := range groups[i] {
			for p := range size {
				if t := g.Working(p); t != nil {
					terms, loads[i] = append(terms, t), loads[i]+1
				}
			}
		}
	}
	if s.Err() == nil && (len(terms) != count*size || slices.Max(loads)-slices.Min(loads) > 1) {
		s.Violate(sim.NoIdleProcess, "the processes run %v partitions of %d groups of %d", loads, count, size)
	}
	s.checkUndisturbed(terms, lease, "among small groups at rest")
	for _, cl := range s.Clients {
		s.redeploy(cl)
	}
}

// checkBlocker lets a process that is no member lock one of the group's names.
func (s *Simulation) checkBlocker(one *sim.Client, others []*sim.Client) {
	for _, cl := range s.Clients {
		cl.Crash()
	}
	one.Start()
	l := one.Lock(false, s.drawName())
	s.RunUntil(maxShareTime, l.Acquired.Done)
	room := 0
	for _, cl := range others {
		s.start(cl)
		room += cmp.Or(s.fleet.members[cl].Most, s.partitions)
	}
	s.RunFor(2 * maxShareTime)
	named := slices.ContainsFunc(others, func(cl *sim.Client) bool {
		err, ok := errors.AsType[*group.BlockedError](cl.Group.Snapshot().Blocked)
		return ok && err.Holder.Label == one.String()
	})
	if n := len(s.working(others...)); n < min(room, s.partitions) && !named && s.Err() == nil {
		s.Violate(sim.BlockerNamed, "%d of %d partitions run while %v locks %q, and no member says so", n, s.partitions, one, l.Names())
	}
	s.redeploy(one)
}
