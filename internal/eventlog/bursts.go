package eventlog

import (
	"context"
	"log/slog"
	"slices"
	"time"

	"github.com/simba-go/simba/internal/scheduleset"
	"github.com/simba-go/simba/observe"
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
	count int
}

// burstKind is what the lines of a burst have in common.
type burstKind struct{ set, message, detail string }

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

// write writes or holds the line for an event. A log with the level debug gets each line.
func (b *bursts) write(ctx context.Context, line slog.Record, about observe.Record) error {
	set, detail, folds := b.classify(about)
	if !folds || b.out.Enabled(context.Background(), slog.LevelDebug) {
		return b.out.Handle(ctx, line)
	}
	b.startTimer()
	kind := burstKind{set, line.Message, detail}
	if i := slices.IndexFunc(b.held, func(h *burst) bool { return h.kind == kind }); i >= 0 {
		b.held[i].count++
	} else {
		b.held = append(b.held, &burst{kind, ctx, line, 1})
	}
	return nil
}

// classify reports whether the line for an event may be part of a burst. A line about failed or lost
// work never is, because the operator needs the name of each job.
func (b *bursts) classify(about observe.Record) (set, detail string, folds bool) {
	set = b.largeSetOf(about.Name)
	switch e := about.Event.(type) {
	case observe.Revoked:
		if set == "" && !e.Reason.Voluntary() {
			b.startTimer()
			b.losses++
			return "", e.Reason.String(), b.losses > fewLines
		}
		detail = e.Reason.String()
	case observe.RunEnded:
		return set, "", set != "" && e.Err == nil
	case observe.CronAmbiguous:
		detail = e.Reading
	case observe.JobPaused:
		detail = e.By + " " + e.Reason
	case scheduleset.Retired:
		set = b.largeSetOf(e.Name)
	case observe.Elected, observe.NoteFailed, observe.RequestsFailed, observe.JobResumed,
		observe.ScheduleChanged, observe.TickAhead, observe.TicksSkipped, observe.PausedTickSkipped:
	default:
		return "", "", false
	}
	return set, detail, set != ""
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

// flush writes the first line of each burst, with the number of lines that it stands for.
func (b *bursts) flush() {
	held := b.held
	b.held = nil // even if the user's logger panics
	for _, h := range held {
		if h.count > 1 {
			if h.kind.set != "" {
				h.first.AddAttrs(slog.String("set", h.kind.set))
			}
			h.first.AddAttrs(slog.Int("count", h.count))
		}
		_ = b.out.Handle(h.ctx, h.first) // as slog.Logger does
	}
}
