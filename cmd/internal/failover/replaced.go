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

// The name of a job follows from its command, so an edit of the command ends one job and begins a
// different one. An operator who has paused the line still expects it not to run.

// Times has the times of a crontab's jobs, by their names in the store.
type Times map[string]string

// Replaced returns the removed jobs that a new one may be an edit of: those that share the most
// with it, first its times and then its program. If there are several, any pause among them counts.
func Replaced(name, times string, removed Times) (names []string) {
	best := 1
	for _, old := range slices.Sorted(maps.Keys(removed)) {
		likeness := 0
		if slices.Equal(strings.Fields(removed[old]), strings.Fields(times)) {
			likeness += 2
		}
		if programOf(old) == programOf(name) {
			likeness++
		}
		if likeness > best {
			best, names = likeness, nil
		}
		if likeness == best {
			names = append(names, old)
		}
	}
	return names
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

// findReplaced finds the lines that the file has lost, and whose pauses its new lines take over.
func (d *dispatcher) findReplaced(now moment) {
	isRecorded := func(l *line) bool { return l.record.Set == d.Name && l.record.Retired == 0 }
	removed := Times{}
	for name, l := range d.lines {
		if isRecorded(l) && !l.listed {
			removed[name] = l.record.When
		}
	}
	withoutHeir := maps.Clone(removed)
	for _, l := range d.listed {
		if isRecorded(l) {
			continue
		}
		l.replaced = nil
		for _, name := range Replaced(l.Name, l.Times, removed) {
			l.replaced = append(l.replaced, d.lines[name].control)
			delete(withoutHeir, name)
		}
	}
	for _, name := range slices.Sorted(maps.Keys(withoutHeir)) {
		if pause := d.lines[name].pause(now); pause.ID != 0 && !pause.IsOfSet(d.Name) {
			d.notify(d.lines[name], LostPause)
		}
	}
}

// inheritance returns the pauses that a line takes over. confirm writes them into its control.
func (d *dispatcher) inheritance(l *line) job.Inheritance {
	return job.Inheritance{Name: l.Name, Set: d.Name, All: d.all, Replaced: l.replaced}
}

// allRead takes the control that pauses the whole crontab.
func (d *dispatcher) allRead(ctx actor.Context, all job.Control) {
	changed := all.Pause != d.all.Pause
	if d.all = all; changed {
		for _, l := range d.listed {
			d.serve(ctx, l)
		}
	}
}
