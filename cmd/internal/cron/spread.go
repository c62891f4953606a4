package cron

import (
	"context"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/cmd/internal/failover"
)

// spreadMode runs each line as a schedule of a set, on any machine. Two crontabs without --name are
// one set, so while one of them is down, the jobs that only it has show as removed.
type spreadMode struct {
	*Service
	set *simba.ScheduleSet
}

func (m *spreadMode) start(ctx context.Context, t *Table) (err error) {
	if m.set, err = m.Client.ScheduleSet(t.file.Name); err != nil {
		return err
	}
	if err := m.Client.Subscribe(m.reportEvent); err != nil {
		return err
	}
	if err := failover.AwaitEnd(ctx, m.Client, t.file.Name, t.lines(nil), m.Log); err != nil {
		return err
	}
	go m.compareVersions(ctx)
	return m.update(t)
}

func (m *spreadMode) update(t *Table) error {
	var entries []simba.ScheduleEntry
	for _, j := range t.Jobs {
		if j.AtStart() {
			continue
		}
		entries = append(entries, simba.ScheduleEntry{
			Name: j.Name, When: j.When(), Options: j.Options.ForSchedule(),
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
