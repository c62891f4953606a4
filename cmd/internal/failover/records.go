package failover

import (
	"fmt"
	"time"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/internal/job"
	"github.com/simba-go/simba/internal/job/cronnote"
	"github.com/simba-go/simba/internal/job/notestore"
	"github.com/simba-go/simba/internal/schedule"
	"github.com/simba-go/simba/observe"
)

// The active process writes the plan of a line. Each process writes its own runs and results.

// maxTimes is the size of a cron expression in a record.
const maxTimes = 120

// change changes the record of a line: in memory now, and at the store when that is possible.
func (d *dispatcher) change(ctx actor.Context, l *line, change cronnote.Change) {
	process := d.process
	edit := cronnote.Change(func(r *cronnote.Record) {
		r.WithdrawLoss(process) // first, because it would hide an earlier failure
		change(r)
	})
	edit(&l.record)
	d.writer.add(ctx, job.RunsName(l.Name), write{edit: edit})
	d.publish(l)
}

// refreshRecord learns from the next write of a record what other processes have added to it.
func (d *dispatcher) refreshRecord(ctx actor.Context, l *line) {
	lease := job.RunsName(l.Name)
	d.writer.add(ctx, lease, write{
		edit: cronnote.Change(func(*cronnote.Record) {}),
		done: func(ctx actor.Context, _ string) {
			if len(d.otherRunners(l)) == 0 { // otherwise watch reads it
				l.record = cronnote.ParseRecord(d.writer.expected(lease))
				d.serve(ctx, l)
			}
		},
	})
}

// recordPlan records the times of a line, and the next one that has no claim.
func (d *dispatcher) recordPlan(ctx actor.Context, l *line) {
	version, id, next, latest := l.Line, l.planID(), l.next, d.Wall()+smallStep
	pending := l.record.Pending.Tick
	d.changeAsActive(ctx, l, func(r *cronnote.Record) {
		if r.PlanID != id || r.Began > latest { // an edit, or the clock was set back
			r.BlocksUntil = 0
		}
		r.PlanID, r.When, r.Zone = id, job.Shorten(version.Times, maxTimes), version.Zone
		r.Next, r.Retired = next, 0
		if pending >= next && r.Pending.Tick == pending { // the clock was set back
			r.Pending = cronnote.Pending{}
		}
		if max(r.Tick, r.Success, r.Failure) > latest { // they would hide all new results
			r.Tick, r.Success, r.Failure, r.Error = 0, 0, 0, ""
			r.Earlier, r.Open = cronnote.Failure{}, schedule.OpenFailure{}
		}
	})
}

func (d *dispatcher) recordRemoval(ctx actor.Context, l *line, now moment) {
	d.changeAsActive(ctx, l, func(r *cronnote.Record) { r.Retired = now })
}

// changeAsActive makes a change, unless a later term or a process without --failover has written
// the record meanwhile.
func (d *dispatcher) changeAsActive(ctx actor.Context, l *line, change cronnote.Change) {
	token, seen, set := d.claims.Token, l.record.Writer, d.Name
	hidden := job.HiddenName(l.Name, job.RunsName(l.Name))
	d.change(ctx, l, func(r *cronnote.Record) {
		if r.Failover && r.Writer > token || !r.Failover && r.Writer != 0 && r.Writer != seen {
			return
		}
		if r.Running {
			r.Fail(r.Tick, r.Tick, r.By, cronnote.NoResult)
		}
		r.Failover, r.Volatile, r.Writer, r.Set, r.Job = true, true, token, set, hidden
		r.Running, r.RetryAt, r.Handovers, r.Skipped = false, 0, 0, 0
		change(r)
	})
	d.recordRuns(ctx, l)
}

// recordRuns records whether this process owes a result of the line. It does so until a retry is
// stored, so that a later tick cannot pass that retry.
func (d *dispatcher) recordRuns(ctx actor.Context, l *line) {
	own := cronnote.Runner{Process: d.process, By: d.label, Tick: l.retrying}
	taking, doubtful := l.taking, d.doubtfulTick(l)
	if len(l.runs) > 0 {
		own.Tick = l.runs[0].tick
		own.Closing = d.shutdown.begun && l.hasChosenRetries()
	}
	d.change(ctx, l, func(r *cronnote.Record) {
		runner := own
		if runner.Tick == 0 && r.Pending.IsTaken(taking, own.Process) {
			runner.Tick = taking
		}
		// A successor has passed the doubtful tick, or removed its line. It reads the record only while
		// a result is owed.
		if runner.Tick == 0 && r.Pending.Tick < doubtful && doubtful < max(r.Next, r.Retired) {
			runner.Tick = doubtful
		}
		r.SetRunner(runner)
	})
}

func (d *dispatcher) recordStart(ctx actor.Context, started *run) {
	l, tick, attempt, label := started.line, started.tick, started.attempt, d.label
	now, limit := d.Wall(), started.version.Plan.RunTimeout
	span := time.Duration(started.span)
	var taken cronnote.Pending
	exclusive := l.Exclusive
	if (exclusive || l.Plan.Jitter == 0) && started.request.ID == 0 { // no earlier tick may follow this one
		taken = cronnote.Pending{Tick: tick, Taker: d.process}
	}
	d.change(ctx, l, func(r *cronnote.Record) {
		if exclusive || r.Pending.Waits() {
			r.Pending.Advance(taken)
		}
		r.Began, r.Limit = now, limit
		if attempt == 1 {
			r.Deaths = r.Deaths.NextTick()
		}
		if tick >= r.Tick {
			r.Tick, r.Span, r.Attempt, r.By = tick, span, attempt, label
		}
	})
}

// recordOverdue records the failure of a run before its end, which a long grace period may delay.
func (d *dispatcher) recordOverdue(ctx actor.Context, overdue *run) {
	tick, now, label := overdue.tick, d.Wall(), d.label
	text := fmt.Sprintf("the run ignores its timeout of %v", overdue.version.Plan.RunTimeout)
	d.change(ctx, overdue.line, func(r *cronnote.Record) { r.Fail(now, tick, label, text) })
}

func (d *dispatcher) recordResult(ctx actor.Context, m runEnded) {
	l, tick, now, label := m.run.line, m.run.tick, d.Wall(), d.label
	l.totals.took = m.took
	if m.err != nil {
		l.totals.failed++
		text := job.ErrorText(m.err)
		d.change(ctx, l, func(r *cronnote.Record) {
			r.Fail(now, tick, label, text)
			r.Deaths.InRow = 0
		})
		return
	}
	d.change(ctx, l, func(r *cronnote.Record) {
		r.KeepOpenFailure(tick, 0)
		r.Deaths = job.Deaths{}
		if r.Success = max(r.Success, now); r.Success >= r.Failure {
			r.Unfinished = 0
		}
	})
}

// amended passes an answer on to the writer, and reports a note that keeps failing.
func (d *dispatcher) amended(ctx actor.Context, m notestore.Amended) {
	if lease := d.writer.amended(ctx, m); lease != "" {
		d.Events(observe.NoteFailed{Name: lease, Token: d.claims.Token, Err: m.Err})
	}
}
