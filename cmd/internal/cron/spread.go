package cron

import (
	"context"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/cmd/internal/failover"
	"github.com/simba-go/simba/internal/job"
	"github.com/simba-go/simba/internal/schedule"
	"github.com/simba-go/simba/schedule/jobs"
)

// spreadMode runs each line as a schedule of a set, on any machine. Two crontabs with the same
// --name are one set, so while one of them is down, the jobs that only it has show as removed.
type spreadMode struct {
	*Service
	set *simba.ScheduleSet

	times failover.Times          // of the jobs in the last table, or at first in the store
	edits map[string]job.LineEdit // by job
}

func (m *spreadMode) start(ctx context.Context, t *Table) (err error) {
	if m.set, err = m.Client.ScheduleSet(t.file.Name); err != nil {
		return err
	}
	if err := m.Client.Subscribe(m.reportEvent); err != nil {
		return err
	}
	// This comes first, because AwaitEnd removes the jobs of --failover, whose names may differ.
	if m.times, err = failover.RecordedTimes(ctx, m.Client, t.file.Name, m.Log); err != nil {
		return err
	}
	if err := failover.AwaitEnd(ctx, m.Client, t.file.Name, t.lines(nil), m.Log); err != nil {
		return err
	}
	go m.compareVersions(ctx)
	return m.update(t)
}

// findReplaced finds the jobs that the new lines of t may be edits of, and whose pauses they take over.
// It returns the other jobs that t has removed.
func (m *spreadMode) findReplaced(t *Table) []string {
	lines, removed := t.lines(nil), maps.Clone(m.times)
	for _, l := range lines {
		delete(removed, l.SpreadName)
	}
	withoutHeir, times, edits := maps.Clone(removed), failover.Times{}, map[string]job.LineEdit{}
	for _, l := range lines {
		name := l.SpreadName
		times[name], edits[name] = l.Times, m.edits[name] // a change of the option would restart the schedule
		if _, isKnown := m.times[name]; !isKnown {
			edits[name] = failover.FindEdit(l, name, removed, time.Now())
			for old := range strings.FieldsSeq(edits[name].Replaces) {
				delete(withoutHeir, old)
			}
		}
	}
	m.times, m.edits = times, edits
	return slices.Sorted(maps.Keys(withoutHeir))
}

// warnOfPauses warns of those removed jobs that have their own pause. That of the whole crontab covers
// each new line.
func (m *spreadMode) warnOfPauses(removed []string) {
	if len(removed) == 0 {
		return
	}
	ctx, cancel := context.WithTimeout(m.Abort, 5*time.Second)
	defer cancel()
	found, err := jobs.Lookup(ctx, m.Client, removed...)
	if err != nil { // the client logs the trouble of the store
		return
	}
	for _, j := range found {
		if !j.Pause.Since.IsZero() && j.Pause.Set == "" {
			m.Log.Warn("simba: "+failover.LostPause, "name", j.Name)
		}
	}
}

func (m *spreadMode) update(t *Table) error {
	defer m.warnOfPauses(m.findReplaced(t))
	var entries []simba.ScheduleEntry
	for _, j := range t.Jobs {
		if j.AtStart() {
			continue
		}
		edit := m.edits[job.InSet(t.file.Name, j.Name)]
		inheritPause := func(o *schedule.Options) { o.LineEdit = edit }
		entries = append(entries, simba.ScheduleEntry{
			Name: j.Name, When: j.When(), Options: append(j.Options.ForSchedule(), inheritPause),
			Func: func(ctx context.Context, term *simba.Term) error {
				tick := simba.TickOf(ctx)
				log := m.Log.With("name", term.Name(), "tick", tick.Time, "attempt", tick.Attempt)
				return m.run(t, j, log, func(l *Launch) error {
					l.Tick = tick
					return m.Execute(ctx, term, l)
				})
			},
		})
	}
	return m.set.Update(entries)
}

func (m *spreadMode) aborted() <-chan struct{} { return nil }

func (m *spreadMode) stop() error {
	if m.set != nil {
		_ = m.set.Stop(m.Abort) // Close reports leases that were not released
	}
	return nil
}
