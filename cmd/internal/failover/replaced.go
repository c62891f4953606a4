package failover

import (
	"context"
	"errors"
	"log/slog"
	"maps"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/internal/job"
)

// Times has the times of a crontab's jobs, by their names in the store.
type Times map[string]string

// FindEdit returns the removed jobs that a new line may be an edit of: those that share the most with
// it, first its times and then its program. name is that of its job. A line with the option name is
// never an edit of a different job.
func FindEdit(l Line, name string, removed Times, now time.Time) job.LineEdit {
	const sameProgram, sameTimes = 1, 2
	if l.IsNamed {
		return job.LineEdit{}
	}
	var names []string
	best := sameProgram
	for _, old := range slices.Sorted(maps.Keys(removed)) {
		likeness := 0
		if slices.Equal(strings.Fields(removed[old]), strings.Fields(l.Times)) {
			likeness += sameTimes
		}
		if programOf(old) == programOf(name) {
			likeness += sameProgram
		}
		if likeness > best {
			best, names = likeness, nil
		}
		if likeness == best {
			names = append(names, old)
		}
	}
	return job.LineEdit{Replaces: strings.Join(names, " "), IsCertain: best == sameProgram+sameTimes, At: now.UnixMilli()}
}

// digestOfCommand matches the end of a name that follows from a command.
var digestOfCommand = regexp.MustCompile(`-[0-9a-f]{8}(-\d+)?$`)

func programOf(name string) string { return digestOfCommand.ReplaceAllString(name, "") }

// RecordedTimes is for a process without --failover. It returns the jobs that the crontab has at the
// store, and waits until it can read them. The only error is the cause of ctx.
func RecordedTimes(ctx context.Context, client *simba.Client, name string, log *slog.Logger) (Times, error) {
	s := newStore(client, name, log)
	for {
		n, err := s.list(ctx)
		// A store that refuses such reads has no pauses either.
		if err == nil || errors.Is(err, backend.ErrNoExtendedNotes) || errors.Is(err, backend.ErrPermission) {
			times := Times{}
			for name, r := range n.records(name) {
				if r.Retired == 0 {
					times[name] = r.When
				}
			}
			return times, nil
		}
		if ctx.Err() == nil {
			log.Warn("simba: cannot read the jobs of the crontab", "name", name, "err", err)
		}
		select {
		case <-ctx.Done():
			return nil, context.Cause(ctx)
		case <-time.After(s.actor.Timeout):
		}
	}
}

// LostPause is the warning about a paused job that an edit has removed, and that no new one replaces.
const LostPause = "the removed job was paused; if its line was only edited, it now runs under a new name, without the pause"

func (d *dispatcher) isRecorded(l *line) bool { return l.record.Set == d.Name && l.record.Retired == 0 }

// findReplaced finds the lines that the file has lost, and whose pauses its new lines take over.
func (d *dispatcher) findReplaced(now moment) {
	removed := Times{}
	for name, l := range d.lines {
		if d.isRecorded(l) && !l.listed {
			removed[name] = l.record.When
		}
	}
	withoutHeir := maps.Clone(removed)
	for _, l := range d.listed {
		if d.isRecorded(l) {
			continue
		}
		l.edit, l.replaced = FindEdit(l.Line, l.Name, removed, timeOf(now)), nil
		for name := range strings.FieldsSeq(l.edit.Replaces) {
			l.replaced = append(l.replaced, d.lines[name].control)
			delete(withoutHeir, name)
		}
	}
	for _, name := range slices.Sorted(maps.Keys(withoutHeir)) {
		if d.lines[name].pauses(now).Own.ID != 0 {
			d.notify(d.lines[name], LostPause)
		}
	}
}

// endUnusedPause ends the pause of the crontab if the file has lost lines, and has only exempt ones left.
// The lines that were removed during the pause keep it, in case they return.
func (d *dispatcher) endUnusedPause(ctx actor.Context, now moment) {
	isRemoved := func(l *line) bool { return d.isRecorded(l) && !l.listed }
	isHeld := func(l *line) bool { return l.pauses(now).Shared.ID != 0 }
	pause := d.switches.PauseOfSet(milli(now))
	if pause.ID == 0 || len(d.listed) == 0 || slices.ContainsFunc(d.listed, isHeld) ||
		!slices.ContainsFunc(slices.Collect(maps.Values(d.lines)), isRemoved) {
		return
	}
	var removed []string
	for name, r := range d.survey.records {
		if d.byControl[job.ControlName(name)] == nil && (r.Retired == 0 || milli(r.Retired) >= pause.Since) {
			removed = append(removed, name)
		}
	}
	d.endPauseAfter(ctx, removed, d.switches.Shared)
}

// endPauseAfter gives each of the removed lines the pause in all as its own, and then ends that.
func (d *dispatcher) endPauseAfter(ctx actor.Context, removed []string, all job.Control) {
	now := milli(d.Wall())
	w := write{control: job.AllName(d.Name), edit: job.EndPauseOfSet(all.Pause.ID, now, false), done: func(actor.Context, string) {
		d.Log.Info("simba: the pause of the crontab has ended, because all its remaining lines were resumed", "name", d.Name)
	}}
	if len(removed) > 0 {
		w = write{control: removed[0], edit: job.KeepPauseOfSet(all, d.Name, now), done: func(ctx actor.Context, _ string) {
			d.endPauseAfter(ctx, removed[1:], all)
		}}
	}
	d.writer.add(ctx, job.ControlName(w.control), w)
	d.writer.flush(ctx)
}
