package cron

import (
	"cmp"
	"context"
	"strings"
	"time"

	"github.com/simba-go/simba/cmd/internal/child"
	"github.com/simba-go/simba/cmd/internal/crontab"
	"github.com/simba-go/simba/cmd/internal/failover"
	"github.com/simba-go/simba/internal/client/access"
	"github.com/simba-go/simba/internal/job"
	"github.com/simba-go/simba/internal/schedule"
)

// failoverMode runs the whole file on one machine.
type failoverMode struct {
	*Service
	crontab  *failover.Crontab
	keeper   child.PipeKeeper
	starting chan struct{} // has a value for each run that is being started
}

func (m *failoverMode) start(ctx context.Context, t *Table) (err error) {
	m.prepareForRuns()
	parts := access.Of(m.Client)
	m.crontab, err = failover.Start(ctx, failover.Config{
		Client: m.Client, Name: t.file.Name, Log: m.Log, Events: parts.ScheduleEvents,
		Wall: schedule.WallClock, Notify: m.mailNotices, LeaveRuns: m.LeaveRuns,
	}, t.lines(m.execute))
	if err != nil {
		return err
	}
	access.ShowSchedules(m.Client, m.crontab.Schedules)
	go m.compareWithActive(ctx)
	return nil
}

func (m *failoverMode) update(t *Table) error {
	m.crontab.Update(t.lines(m.execute))
	return nil
}

func (m *failoverMode) aborted() <-chan struct{} { return m.crontab.Done() }

func (m *failoverMode) stop() error {
	if m.crontab == nil {
		return nil
	}
	return m.crontab.Stop(m.Abort)
}

// lines returns the jobs that have times. execute may be nil if they are not to be run.
func (t *Table) lines(execute func(context.Context, *Table, *crontab.Job, failover.Run) error) (lines []failover.Line) {
	for _, j := range t.Jobs {
		if j.AtStart() {
			continue
		}
		lines = append(lines, failover.Line{
			Name: job.InSet(t.file.Name, j.FailoverName), SpreadName: job.InSet(t.file.Name, j.SpreadName),
			IsNamed: j.IsNamed, Times: j.Times, Zone: j.Zone, Plan: j.Plan(), Exclusive: j.Options.IsExclusive(),
			Execute: func(ctx context.Context, r failover.Run) error { return execute(ctx, t, j, r) },
		})
	}
	return lines
}

// mailNotices sends one mail for each value of MAILTO. The first such value in the file also gets
// the notices about lines that were removed.
func (m *failoverMode) mailNotices(notices []failover.Notice) {
	t := m.table.Load()
	var fallback *crontab.Job
	byName := map[string]*crontab.Job{}
	for _, j := range t.Jobs {
		byName[t.nameOf(j)] = j
		if fallback == nil && len(j.Variables.Recipients()) > 0 {
			fallback = j
		}
	}
	senders, texts := map[string]*crontab.Job{}, map[string][]string{}
	for _, n := range notices {
		if j := cmp.Or(byName[n.Name], fallback); j != nil {
			to := j.Variables["MAILTO"]
			senders[to], texts[to] = cmp.Or(senders[to], j), append(texts[to], n.Name+": "+n.Text)
		}
	}
	for to, j := range senders {
		m.notify(t, j, strings.Join(texts[to], "\nsimba: "))
	}
}

// warnIfUnrelated warns, and reports true, if the active process runs none of the jobs of this one.
// Unlike other differences, that is hardly the result of a deployment.
func (m *failoverMode) warnIfUnrelated(ctx context.Context) bool {
	t := m.table.Load()
	active, _ := m.crontab.Unrelated(ctx, t.lines(nil)) // the client logs the trouble of the store
	if active != "" {
		m.Log.Warn("simba: no job of this file runs, because the active process has a crontab with the same name "+
			"and no job in common; give each crontab its own --name", "name", t.file.Name, "process", active)
	}
	return active != ""
}

// compareWithActive warns if the active process has different lines for long, until ctx is done.
func (m *failoverMode) compareWithActive(ctx context.Context) {
	var c comparison
	warned := m.crontab.DifferedAtStart() && m.warnIfUnrelated(ctx)
	for isFirst := true; ; isFirst = false {
		select {
		case <-ctx.Done():
			return
		case <-time.After(compareInterval):
		}
		t := m.table.Load()
		// The client logs the trouble of the store.
		active, err := m.crontab.Differs(ctx, t.lines(nil))
		if isFirst && !warned && active != "" { // both may have started at the same time
			m.warnIfUnrelated(ctx)
		}
		if err == nil && c.mustWarn(active != "", time.Now()) {
			m.Log.Warn("simba: the active process has a different crontab or time zone, and only its lines run; "+
				"give all the same file, or give each crontab its own --name", "name", t.file.Name, "process", active)
		}
	}
}
