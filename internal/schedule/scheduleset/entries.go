package scheduleset

import (
	"maps"
	"slices"
	"time"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/election"
	"github.com/simba-go/simba/internal/recovery"
	"github.com/simba-go/simba/internal/schedule"
	"github.com/simba-go/simba/term"
)

// entries keeps the schedules of the process equal to the list.
//
// Invariant: a job has at most one schedule. Its next version starts when that one has ended.
//
// A new entry counts its ticks from when it was listed, but only until the store has worked for six
// rounds. A note that is missing later was lost, and making up for its ticks would repeat work.
//
// The edits that a process remembers count until the store has worked for two lease durations, and
// not if a leader has had later times: a standby's list must not cause a run at a later deployment.
type entries struct {
	wanted   Update
	running  map[string]*entry // the schedules that have not ended, by job name
	unlisted map[string]bool   // jobs that may need to be marked as removed; all values are true
	young    map[string]youth  // the jobs whose wanted version is not [schedule.Established] yet

	supervision recovery.Supervise // zero while the process is healthy
	capacity    schedule.Capacity
}

// youth counts the rounds with a working store since a version has started.
type youth struct {
	rounds  int
	hasTick bool // a tick of earlier times may need a run, so the count must outlast a takeover
}

// youngRounds is the number of rounds with a working store after which each job has had a leader.
const youngRounds = 6

// entry is the schedule that runs one version.
type entry struct {
	Job
	name    string
	version Version
	ending  bool // it stops after its current run
	offers  offers
	kept    *term.Term // the last one in a round without an excess
	offered *term.Term // the last one; the election may not have stepped down yet
	move    move

	afterStall bool // it has started while the process was not healthy
}

func (es *entries) update(ctx actor.Context, list Update) {
	before := es.wanted
	es.wanted = list
	for _, name := range slices.Sorted(maps.Keys(before)) {
		if !es.isListed(name) && backend.CheckName(name) == nil {
			es.unlisted[name] = true
			es.match(ctx, name)
		}
	}
	for _, name := range slices.Sorted(maps.Keys(list)) {
		delete(es.unlisted, name)
		if list[name] != nil && list[name] != before[name] {
			es.edit(ctx, name, before[name])
		}
		es.match(ctx, name)
	}
}

// edit passes the ticks of a job on to its wanted version. old is nil if the last list had none.
func (es *entries) edit(ctx actor.Context, name string, old Version) {
	next := es.wanted[name].Plan()
	_, wasYoung := es.young[name]
	es.young[name] = youth{hasTick: old != nil && next.Replace(old.Plan(), !wasYoung)}
	if current := es.running[name]; current != nil {
		ctx.Send(current.Schedule, schedule.Edited{Next: next})
	}
}

func (es *entries) isListed(name string) bool {
	_, listed := es.wanted[name]
	return listed
}

// match takes the next step towards the wanted version of a job.
func (es *entries) match(ctx actor.Context, name string) {
	current, wanted := es.running[name], es.wanted[name]
	switch {
	case current == nil && wanted != nil:
		if j, ok := wanted.Start(name, ctx.Self()); ok {
			es.running[name] = &entry{Job: j, name: name, version: wanted}
			es.young[name] = youth{hasTick: es.young[name].hasTick}
			ctx.Send(j.Schedule, &es.capacity)
			if es.supervision.ReportTo != nil {
				es.running[name].afterStall = true
				ctx.Send(j.Schedule, es.supervision)
			}
		}
	case current != nil && current.version != wanted && !current.ending:
		current.ending = true
		request(ctx, current.Election, election.Stop{Finish: true})
	}
}

// ended starts the next version of a job. After a panic of the engine, only the next list does that.
func (es *entries) ended(ctx actor.Context, name string) {
	last := es.running[name]
	delete(es.running, name)
	if last != nil && last.ending {
		es.match(ctx, name)
	}
}

// age counts a round in which the store has worked.
func (es *entries) age(ctx actor.Context, round, lease time.Duration) {
	for _, name := range slices.Sorted(maps.Keys(es.young)) {
		y, e := es.young[name], es.running[name]
		y.rounds++
		switch {
		case e == nil:
			delete(es.young, name)
		case y.rounds < youngRounds, y.hasTick && time.Duration(y.rounds)*round < 2*lease+e.Plan.Delay:
			es.young[name] = y
		default:
			delete(es.young, name)
			ctx.Send(e.Schedule, schedule.Established{})
		}
	}
}

// stop ends all schedules, and returns their longest drain.
func (es *entries) stop(ctx actor.Context) (drain time.Duration) {
	es.wanted = nil
	for _, name := range slices.Sorted(maps.Keys(es.running)) {
		drain = max(drain, es.running[name].Plan.Drain)
		request(ctx, es.running[name].Election, election.Stop{})
	}
	return drain
}

// retired takes in the result of a retirement, during which the list may have changed.
func (es *entries) retired(open map[string]bool) {
	for _, name := range slices.Sorted(maps.Keys(open)) {
		if open[name] && !es.isListed(name) {
			es.unlisted[name] = true
		} else {
			delete(es.unlisted, name)
		}
	}
}
