package counter

import (
	"fmt"
	"slices"
	"time"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/internal/job"
	"github.com/simba-go/simba/observe"
)

const (
	// noteMargin is how long a note outlives its calls, and so how much wall clocks may differ.
	noteMargin = time.Minute
	// maxPeriods fit into one note.
	maxPeriods = 12
	// maxSkew is the difference between wall clocks that causes no warning.
	maxSkew = 250 * time.Millisecond
)

// note is the note of a key at one time of the wall clock. Its remaining lifetime cannot serve as the
// clock, because on some stores that is only an upper bound. It does limit the harm of a writer whose
// clock is far ahead.
type note struct {
	job.RateNote
	isReadable bool
	wall       int64
	remaining  time.Duration
}

func (c *counter) read(entry backend.NoteEntry) note {
	if entry.Note.Text == "" {
		return note{isReadable: true, wall: c.Wall()}
	}
	parsed, ok := job.ParseRate(entry.Note.Text)
	if !ok {
		return note{wall: c.Wall()}
	}
	return note{parsed, true, c.Wall(), entry.Remaining}
}

func (n note) find(period time.Duration) (job.RatePeriod, bool) {
	for _, p := range n.Periods {
		if p.Period == period && p.Until > n.wall {
			return p, true
		}
	}
	return job.RatePeriod{}, false
}

// oldDebt returns the time that v0.18 has stored, if the query's limit may be the one that has written it.
func (n note) oldDebt(q *Query) time.Duration {
	p, ok := n.find(job.UnknownPeriod)
	_, isInherited := n.find(markPeriod(q.Period))
	debt := min(time.Duration(p.Until-n.wall), n.remaining)
	if !ok || isInherited || q.Burst == 0 || debt > max(q.Period, time.Duration(q.Burst+1)*q.Count.Step)+noteMargin {
		return 0
	}
	return debt
}

// tally returns the calls of the query's limit.
func (n note) tally(q *Query) backend.Tally {
	step := q.Count.Step
	p, ok := n.find(q.Period)
	if !ok {
		debt := n.oldDebt(q)
		used := stepsIn(debt, step)
		return backend.Tally{Used: used, Elapsed: time.Duration(used)*step - debt, Left: debt}
	}
	t := backend.Tally{Used: p.Used, Elapsed: time.Duration(n.wall - p.Since), Left: min(time.Duration(p.Until-n.wall), n.remaining)}
	if t.Elapsed < 0 { // the writer's clock is ahead, and would regain that time again after each write of ours
		ahead := stepsIn(-t.Elapsed, step)
		t.Used, t.Elapsed = t.Used+ahead, t.Elapsed+time.Duration(ahead)*step
	}
	return t.After(0, step)
}

// stepsIn returns the number of steps in d, rounded up.
func stepsIn(d, step time.Duration) int64 { return int64((d + step - 1) / step) }

var errPeriods = fmt.Errorf("simba: on this store, a key can have at most %d limits with the same name", maxPeriods)

// set replaces the calls of the query's limit. It reports whether the note has room for them.
func (n *note) set(q *Query, t backend.Tally) bool {
	period, hasOldDebt := q.Period, n.oldDebt(q) > 0
	n.Periods = slices.DeleteFunc(n.Periods, func(p job.RatePeriod) bool {
		return p.Period == period || p.Period == job.UnknownPeriod && hasOldDebt || p.Until <= n.wall
	})
	if len(n.Periods) >= maxPeriods {
		return false
	}
	if t.Used > 0 {
		n.Periods = append(n.Periods, job.RatePeriod{Period: period, Used: t.Used, Since: n.wall - int64(t.Elapsed), Until: n.wall + int64(t.Left)})
	}
	n.PaidAt = n.wall
	for _, p := range n.Periods {
		n.PaidAt = max(n.PaidAt, p.Until)
	}
	n.remaining = min(time.Duration(n.PaidAt-n.wall), backend.MaxNoteLifetime-noteMargin) + noteMargin
	return true
}

// checkClock warns once an hour if a note is from the future.
func (c *counter) checkClock(ctx actor.Context, n note) {
	var ahead time.Duration
	for _, p := range n.Periods {
		ahead = max(ahead, time.Duration(p.Since-n.wall))
	}
	if ahead <= maxSkew || ctx.Now() < c.warnsAfter {
		return
	}
	c.warnsAfter = ctx.Now().Add(time.Hour)
	c.Sink(observe.StoreWarning{Cause: "clock", Text: fmt.Sprintf(
		"the wall clock of a different process is about %v ahead of this one, so limiters refuse calls below their rate; synchronize the clocks",
		ahead.Round(100*time.Millisecond))})
}
