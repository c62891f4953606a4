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

// tally returns the calls of the query's limit.
func (n note) tally(q *Query) backend.Tally {
	step := q.Count.Step
	if len(n.Periods) == 0 { // v0.18 has stored only a time
		left := min(time.Duration(n.PaidAt-n.wall), n.remaining, time.Duration(q.Burst)*step)
		used := stepsIn(max(0, left), step)
		return backend.Tally{Used: used, Elapsed: time.Duration(used)*step - left, Left: left}.After(0, step)
	}
	i := slices.IndexFunc(n.Periods, func(p job.RatePeriod) bool { return p.Period == q.Period })
	if i < 0 {
		return backend.Tally{}
	}
	p := n.Periods[i]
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

// set replaces the calls of one period. It reports whether the note has room for them.
func (n *note) set(period time.Duration, t backend.Tally) bool {
	n.Periods = slices.DeleteFunc(n.Periods, func(p job.RatePeriod) bool { return p.Period == period || p.Until <= n.wall })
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
