package eventlog

import (
	"cmp"
	"context"
	"log/slog"
	"slices"
	"time"

	"github.com/simba-go/simba/internal/group"
	"github.com/simba-go/simba/internal/job"
	"github.com/simba-go/simba/internal/schedule/scheduleset"
	"github.com/simba-go/simba/internal/slots"
	"github.com/simba-go/simba/observe"
	"github.com/simba-go/simba/term"
)

const (
	// burstTime is how long the log waits for further lines of the same kind.
	burstTime = time.Second
	// fewLines is the number of lines of one kind that are still easy to read.
	fewLines = 10
)

// SetListed says how many entries a set of schedules has now. It is an event for the log only.
type SetListed struct {
	Set     string // its name
	Entries int    // in its list
}

// SetEnded says that the set named Set has stopped. It is an event for the log only.
type SetEnded struct{ Set string }

// burstOver is the event of the timer of [bursts].
type burstOver struct{}

// bursts turns the lines that one cause has for many leases into one line with a count.
//
// Invariant: while a line is held, the timer runs.
type bursts struct {
	out       slog.Handler
	wake      func()          // sends burstOver
	largeSets map[string]bool // have had more than fewLines entries
	held      []*burst
	losses    int // lines about lost terms outside of large sets, since the timer began
	timer     *time.Timer
}

type burst struct {
	kind  burstKind
	ctx   context.Context
	first slog.Record
	names map[string]bool // of the leases; one can have several lines
}

// burstKind is what the lines of a burst have in common.
type burstKind struct {
	set             string
	whole           string // the group, the semaphore, or the name from which reserved names are derived
	message, detail string
}

// follow takes in the events that change which lines are held.
func (b *bursts) follow(event observe.Event) {
	switch e := event.(type) {
	case SetListed:
		if e.Entries > fewLines {
			b.largeSets[e.Set] = true
		}
	case SetEnded:
		delete(b.largeSets, e.Set)
		b.flush()
	case burstOver, observe.Closed, observe.Dropped: // one of the other two may have been dropped
		if b.timer != nil {
			b.timer.Stop()
		}
		b.timer, b.losses = nil, 0
		b.flush()
	}
}

// write writes or holds the line for an event. A log with the level debug gets each line, but the
// further lines of a warning only at that level.
func (b *bursts) write(ctx context.Context, line slog.Record, about observe.Record) error {
	kind, folds := b.classify(about, line.Level)
	wantsAll := folds && b.out.Enabled(context.Background(), slog.LevelDebug)
	if !folds || wantsAll && line.Level < slog.LevelWarn {
		return b.out.Handle(ctx, line)
	}
	b.startTimer()
	kind.message = line.Message
	name := about.Name
	switch e := about.Event.(type) { // the records of these have no name
	case observe.TaskResumed:
		name = e.Name
	case scheduleset.Retired:
		name = e.Name
	}
	i := slices.IndexFunc(b.held, func(h *burst) bool { return h.kind == kind })
	if i < 0 {
		b.held = append(b.held, &burst{kind, ctx, line, map[string]bool{name: true}})
		return nil
	}
	b.held[i].names[name] = true
	if !wantsAll {
		return nil
	}
	line.Level = slog.LevelDebug
	return b.out.Handle(ctx, line)
}

// classify reports whether the line for an event may be part of a burst. A line about failed or lost
// work never is, because the operator needs the name of each job.
func (b *bursts) classify(about observe.Record, level slog.Level) (kind burstKind, folds bool) {
	kind.set = b.largeSetOf(about.Name)
	switch e := about.Event.(type) {
	case observe.Revoked:
		kind.detail = e.Reason.String()
		if kind.set != "" || level < slog.LevelWarn {
			break
		}
		stem, _ := job.Stem(e.Name)
		if slot, ok := slots.ParseName(e.Name); ok {
			stem = slot.Name
		}
		if kind.whole = cmp.Or(about.Group, stem); kind.whole != "" && e.Reason != term.TakenOver {
			return kind, true
		}
		b.startTimer()
		b.losses++
		return kind, b.losses > fewLines
	case observe.TaskResumed:
		partition, ok := group.ParseName(e.Name)
		return burstKind{whole: partition.Group}, ok
	case observe.RunEnded:
		return kind, kind.set != "" && e.Err == nil
	case observe.CronAmbiguous:
		kind.detail = e.Reading
	case observe.JobPaused:
		kind.detail = e.By + " " + e.Reason
	case scheduleset.Retired:
		kind.set = b.largeSetOf(e.Name)
	case observe.Elected, observe.RequestsFailed, observe.JobResumed,
		observe.ScheduleChanged, observe.TickAhead, observe.TicksSkipped, observe.PausedTickSkipped,
		observe.TickWaits, observe.RunLate:
	default:
		return kind, false
	}
	return kind, kind.set != ""
}

// largeSetOf returns the large set that has a job, or "".
func (b *bursts) largeSetOf(job string) string {
	for i := len(job) - 1; i > 0; i-- {
		if job[i] == '.' && b.largeSets[job[:i]] {
			return job[:i]
		}
	}
	return ""
}

func (b *bursts) startTimer() {
	if b.timer == nil {
		b.timer = time.AfterFunc(burstTime, b.wake)
	}
}

// flush writes the first line of each burst, with the number of leases that it stands for.
func (b *bursts) flush() {
	held := b.held
	b.held = nil // even if the user's logger panics
	for _, h := range held {
		if len(h.names) > 1 {
			if h.kind.set != "" {
				h.first.AddAttrs(slog.String("set", h.kind.set))
			}
			h.first.AddAttrs(slog.Int("count", len(h.names)))
		}
		_ = b.out.Handle(h.ctx, h.first) // as slog.Logger does
	}
}
