package swarm

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/simba-go/simba/internal/job"
	"github.com/simba-go/simba/internal/schedule"
	"github.com/simba-go/simba/observe"
	"github.com/simba-go/simba/sim"
	"github.com/simba-go/simba/term"
)

// scheduleSet is the state of a simulation in which the clients share a set of schedules. They read
// one table at different moments, so their lists differ.
type scheduleSet struct {
	table    map[string]setRow
	limit    schedule.Limit // of all jobs; may be zero
	replicas map[*sim.Client]*setReplica
	runTime  time.Duration  // of each run after the end of all faults
	runs     map[string]int // by job name
	stalled  map[*term.Term]bool
}

// setRow has the settings of a job.
type setRow struct {
	when  schedule.When
	drain time.Duration
}

// setReplica is the set of one process.
type setReplica struct {
	*sim.Set
	rows    map[string]setRow // nil before the first list
	list    map[string]*sim.UserCode
	running []*term.Term
}

const (
	setName = "s"
	// maxSetInterval is the longest time between two ticks of a job.
	maxSetInterval = 4 * time.Second
)

// drawSet makes this a simulation of a set.
func (s *Simulation) drawSet() {
	s.set = &scheduleSet{
		table: make(map[string]setRow), replicas: make(map[*sim.Client]*setReplica), runs: make(map[string]int),
		runTime: 100 * time.Millisecond, stalled: make(map[*term.Term]bool),
	}
	if s.OneIn("jobs are never idle", 3) {
		s.set.runTime += maxSetInterval
	}
	if s.OneIn("limit of runs", 3) {
		s.set.limit = schedule.Limit{Name: "vendor", Runs: 1 + int(s.Choose("runs", 2))}
	}
	s.names = nil
	for i := range 3 + s.Choose("more jobs", 4) {
		s.names = append(s.names, job.InSet(setName, fmt.Sprint(i)))
		s.set.table[s.names[i]] = s.drawSetRow()
	}
	s.OnDeliver(s.checkCancellation)
}

func (s *Simulation) drawSetRow() setRow {
	interval := maxSetInterval - time.Duration(s.Choose("shorter interval", 3))*time.Second
	row := setRow{when: schedule.Cron(fmt.Sprint("@every ", interval), "UTC")}
	if s.yes("rate") {
		row.when = schedule.Rate(interval)
	}
	if s.yes("drain") {
		row.drain = maxJobRun
	}
	return row
}

func (s *Simulation) startSet(cl *sim.Client) {
	r := &setReplica{Set: cl.ScheduleSet(setName)}
	s.set.replicas[cl] = r
	cl.Sink = func(event observe.Event) {
		if e, ok := event.(observe.RunEnded); ok {
			r.running = slices.DeleteFunc(r.running, func(t *term.Term) bool { return t.Name() == e.Name })
		}
	}
	s.readTable(cl)
}

// editTable adds, edits or removes a job. Only one client learns of it.
func (s *Simulation) editTable(cl *sim.Client, name string) {
	if s.OneIn("removal", 3) {
		delete(s.set.table, name)
	} else {
		s.set.table[name] = s.drawSetRow()
	}
	s.readTable(cl)
}

// readTable gives the set of a client the current list.
func (s *Simulation) readTable(cl *sim.Client) {
	if cl.Elections == nil {
		return
	}
	r, list := s.set.replicas[cl], make(map[string]*sim.UserCode)
	for _, name := range slices.Sorted(maps.Keys(s.set.table)) {
		list[name] = r.list[name]
		if s.set.table[name] != r.rows[name] {
			list[name] = s.newVersion(r, name)
		}
	}
	r.rows, r.list = maps.Clone(s.set.table), list
	r.Update(list)
}

func (s *Simulation) newVersion(r *setReplica, name string) *sim.UserCode {
	row := s.set.table[name]
	options := schedule.Options{Durable: true, Set: setName, Drain: row.drain, Limit: s.set.limit}
	plan, err := schedule.NewPlan(name, row.when, options)
	if err != nil {
		panic(err)
	}
	switch {
	case row.when == r.rows[name].when:
		plan.EditedAt = r.list[name].Plan.EditedAt
	case r.rows != nil:
		plan.EditedAt = r.Wall()
	}
	return &sim.UserCode{Plan: plan, Task: func(t *term.Term) sim.TaskRun {
		r.running = append(r.running, t)
		s.set.runs[name]++
		s.checkLimitOfRuns()
		if s.recovering {
			return sim.TaskRun{Duration: s.set.runTime}
		}
		run := s.drawJobRun()
		run.Duration *= 4 // so that ticks, edits and moves often meet a run
		return s.drawWatchdog(run)
	}}
}
