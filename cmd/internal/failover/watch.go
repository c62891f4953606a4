package failover

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/internal/job"
	"github.com/simba-go/simba/internal/job/cronnote"
	"github.com/simba-go/simba/observe"
)

// Each process holds a presence lease. The active one reports the runs of a process that has lacked
// it for three rounds. A late result corrects that.

// watchRound is the timer of watch. It comes a renew interval after the end of the last round.
type watchRound struct{}

// watched is the result of a round.
type watched struct {
	lines     []*line           // for which other processes owe a result
	processes map[string]uint64 // those processes, by the lease of their presence
	present   []backend.Holder
	notes     notes    // the records of lines, and the claims if one is doubtful
	isVacant  bool     // this process drains, and no process is active
	fenced    *dueTick // the doubtful tick, if its claim could no longer arrive when notes were read
	err       error
}

// missingRounds is how often a process must be missing in a row. After an outage, a live one may
// come back later than the active one.
const missingRounds = settleRounds + 1

// watch reads what other processes may have changed. Usually there is nothing to read.
func (d *dispatcher) watch(ctx actor.Context) {
	m := watched{processes: map[string]uint64{}}
	var leases []string
	if d.doubtful != nil {
		leases = append(leases, cronnote.ActiveName(d.Name))
	}
	for _, l := range d.contestedLines() {
		leases = append(leases, job.RunsName(l.Name))
	}
	for _, l := range d.lines {
		others := d.otherRunners(l)
		for _, process := range others {
			m.processes[cronnote.PresenceName(d.Name, process)] = process
		}
		// A process that was only cut off may still report a result, or give its tick back.
		mayReturn := l.listed && l.record.Lost != 0 && l.record.IsFailing()
		if len(others) > 0 || mayReturn {
			m.lines, leases = append(m.lines, l), append(leases, job.RunsName(l.Name))
		}
	}
	s, isDraining := d.crontab.store, d.isDraining()
	// A process that is ending gets no further term, whose claims would resolve its doubt.
	client, doubtful, isEnding := d.Client, d.doubtful, d.shutdown.begun
	ctx.Go(func(ctx context.Context) actor.Message {
		if isEnding && doubtful != nil && fenceClaims(ctx, client, s) {
			m.fenced = doubtful
		}
		if isDraining {
			active, err := s.held(ctx, cronnote.ActiveName(s.name))
			m.isVacant = err == nil && len(active) == 0
		}
		// In this order, the records have all that a process has written before it left.
		if m.present, m.err = s.held(ctx, slices.Collect(maps.Keys(m.processes))...); m.err == nil {
			m.notes, m.err = s.read(ctx, leases...)
		}
		return m
	})
}

// otherRunners returns the other processes that owe a result of a line, if this one is active.
func (d *dispatcher) otherRunners(l *line) (processes []uint64) {
	for _, r := range l.record.Runners {
		processes = append(processes, r.Process)
	}
	for _, r := range l.control.Runs {
		processes = append(processes, cmp.Or(r.Token, r.Finishing))
	}
	return slices.DeleteFunc(processes, func(p uint64) bool { return p == 0 || p == d.process || !d.active })
}

func (d *dispatcher) watched(ctx actor.Context, m watched) {
	ctx.After(d.env.Timeout, watchRound{})
	d.checkSuccessor(m.isVacant)
	d.restoreAttempts(ctx)
	for _, l := range d.contestedLines() {
		lease := job.RunsName(l.Name)
		if note, ok := m.notes[lease]; ok {
			l.record = cronnote.ParseRecord(d.writer.learn(lease, note))
		}
	}
	if note, ok := m.notes[cronnote.ActiveName(d.Name)]; ok {
		d.resolveDoubt(ctx, cronnote.ParseClaims(note.Text), m.fenced == d.doubtful)
	}
	before := d.missing
	d.missing = map[uint64]int{}
	if m.err != nil || !d.active {
		return
	}
	for _, h := range m.present {
		delete(m.processes, h.Name)
	}
	for _, process := range m.processes {
		d.missing[process] = before[process] + 1
	}
	for _, l := range m.lines {
		lease := job.RunsName(l.Name)
		l.record = cronnote.ParseRecord(d.writer.learn(lease, m.notes[lease]))
		for process, rounds := range d.missing {
			if rounds < missingRounds {
				continue
			}
			_, owesResult := l.record.Runner(process)
			if d.reportLoss(ctx, l, process); owesResult {
				d.dropDoubtedPending(ctx, l, 0, d.Wall())
			}
		}
		if l.Exclusive {
			d.readControl(ctx, l)
		}
		d.serve(ctx, l)
	}
	if d.late.inherited != nil {
		d.inheritLateRuns(ctx, d.Wall())
	}
}

// reportLoss ends the runs of a line that belong to a process which has disappeared.
func (d *dispatcher) reportLoss(ctx actor.Context, l *line, process uint64) {
	err, now := errors.New(cronnote.NoResult), d.Wall()
	runner, ok := l.record.Runner(process)
	attempt := max(l.record.Attempt, 1)
	var started []job.Request
	isUnrecorded := false
	for _, r := range l.control.Runs {
		if r.RunsUnder(process) {
			r.Token = process
			started = append(started, r)
			// Without a runner, only the claims have the label of the process.
			if former := d.claims.Former; !ok && former.Process == process && l.lacksRetry(r) {
				runner = cronnote.Runner{Process: process, By: former.By, Tick: moment(r.Tick)}
				attempt, isUnrecorded = r.Attempt, true
			}
		}
	}
	requested := len(started) > 0
	defer func() { // the retry depends on the deaths in the record
		for _, r := range started {
			d.settle(ctx, l, r, err)
		}
	}()
	if !ok && !isUnrecorded {
		return
	}
	deaths := l.deathsAfterLoss(runner, requested)
	err = deaths.Explain(err)
	d.Events(observe.RunInterrupted{
		Name: l.Name, Token: d.claims.Token, Tick: int64(runner.Tick), Attempt: attempt,
		NoRetry: l.listed && !l.hasRetries(), Deaths: deaths.Suspicious(),
	})
	d.notify(l, "%s (%s, on %q)", err, format(runner.Tick), runner.By)
	d.change(ctx, l, func(r *cronnote.Record) {
		// The failure of a later tick stays, because it says more about the line.
		hasFailedSince := r.Failure > r.Success && r.FailedTick > runner.Tick
		_, owes := r.Runner(process)
		owes = owes || isUnrecorded && !showsStart(r, runner.Tick, attempt)
		if owes && !hasFailedSince {
			r.ReportLoss(now, runner)
		}
		if owes {
			r.SetDeaths(process, deaths)
		}
		r.SetRunner(cronnote.Runner{Process: process})
		limitBlock(r, now)
	})
	if !requested && l.listed && l.hasRetries() {
		if p := l.record.Pending; p.Waits() && p.Tick < runner.Tick {
			d.countShared(l, p.Tick)
		}
		taken := cronnote.Pending{Tick: runner.Tick, Taker: d.process}
		d.change(ctx, l, func(r *cronnote.Record) {
			if r.Pending.Tick <= taken.Tick { // the retry does the work, so the tick must not come back
				r.Pending = taken
			}
		})
		d.retryTick(ctx, l, runner.Tick, err)
	}
}

// lacksRetry reports whether a started request is a retry of which the record shows neither the
// start nor the loss. A retry is claimed in the control, and does not wait for the record.
func (l *line) lacksRetry(r job.Request) bool {
	if !l.listed { // its control is not followed, so the process may have given the retry back
		return false
	}
	return r.By == retryLabel && l.record.Lost != r.Token && !showsStart(&l.record, moment(r.Tick), r.Attempt)
}

// showsStart reports whether an attempt for tick, or a later one for it, is the last run in r.
func showsStart(r *cronnote.Record, tick moment, attempt int) bool {
	return r.Tick == tick && r.Attempt >= attempt
}
