package failover

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/internal/job"
	"github.com/simba-go/simba/internal/job/cronnote"
	"github.com/simba-go/simba/observe"
	"github.com/simba-go/simba/term"
)

// A survey is what the store has about a crontab.
type survey struct {
	spreaders []backend.Holder // processes without --failover; if there are any, the rest is empty
	notes     notes
	all       job.Control // pauses the whole crontab
	records   map[string]cronnote.Record
	ticks     map[string]moment // by name, the last tick that such a process has started
}

// surveyed is the result of read.
type surveyed struct {
	term   *term.Term
	survey *survey
	err    error
}

func (s store) survey(ctx context.Context, file []Line) (v *survey, err error) {
	v = &survey{ticks: map[string]moment{}}
	if v.spreaders, err = s.spreaders(ctx, allSeats); err != nil || len(v.spreaders) > 0 {
		return v, err
	}
	if v.notes, err = s.list(ctx); err != nil {
		return v, err
	}
	lease := job.ControlName(job.AllName(s.name))
	all, err := s.read(ctx, lease)
	if err != nil {
		return v, err
	}
	v.all = job.ParseControl(all[lease].Text)
	v.records = v.notes.records(s.name)
	names := slices.Collect(maps.Keys(v.records))
	for _, l := range file {
		names = append(names, l.SpreadName) // a schedule writes its first tick before its record
	}
	for _, name := range names {
		if tick, ok := job.ParseTick(v.notes[name].Text); ok {
			v.ticks[name] = moment(tick)
		}
	}
	return v, nil
}

// read begins a survey.
func (d *dispatcher) read(ctx actor.Context) {
	d.machine.Apply(ctx, Read)
	stopTimer(&d.timer)
	t, s, file := d.term, d.crontab.store, d.file
	ctx.Go(func(ctx context.Context) actor.Message {
		v, err := s.survey(ctx, file)
		return surveyed{t, v, err}
	})
}

// yieldState is what a term knows about processes without --failover.
type yieldState struct {
	warnAt  actor.Instant     // of the next warning
	settled map[string]moment // their last ticks, before a wait in which none has appeared
}

const (
	yieldWarnInterval = 10 * time.Minute
	// settleRounds is the number of renew intervals in which a live process is back after an outage.
	settleRounds = 2
)

func (d *dispatcher) surveyed(ctx actor.Context, m surveyed) {
	switch {
	case m.term != d.term:
	case m.err != nil:
		d.storeFailed(m.err)
		d.wakeAfter(ctx, retryPause(d.env))
	case len(m.survey.spreaders) > 0:
		if d.yield.warnAt == 0 || !ctx.Now().Before(d.yield.warnAt) {
			d.yield.warnAt = ctx.Now().Add(yieldWarnInterval)
			d.Log.Warn("simba: waiting, because a process runs this crontab without --failover; "+
				"stop all such processes to switch the mode", "name", d.Name, "process", m.survey.spreaders[0].Label)
		}
		d.yield.settled = nil
		d.yieldFor(ctx, d.env.Timeout)
	case d.yield.isNews(m.survey.ticks):
		d.yield.settled = m.survey.ticks
		d.Log.Info("simba: the crontab has last run without --failover; making sure that this has ended", "name", d.Name)
		d.yieldFor(ctx, settleRounds*d.env.Timeout)
	default:
		d.survey, d.yield.warnAt = m.survey, 0
		d.open(ctx)
	}
}

// isNews reports whether a process without --failover has written one of ticks since the last wait.
func (y *yieldState) isNews(ticks map[string]moment) bool {
	for name, tick := range ticks {
		if y.settled[name] != tick {
			return true
		}
	}
	return false
}

func (d *dispatcher) yieldFor(ctx actor.Context, pause time.Duration) {
	d.machine.Apply(ctx, Yield)
	d.deactivate(ctx)
	d.wakeAfter(ctx, pause)
}

func (d *dispatcher) storeFailed(err error) {
	d.Events(observe.NoteFailed{Name: d.term.Name(), Token: d.term.Token(), Err: err})
}
