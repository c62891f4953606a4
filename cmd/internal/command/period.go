package command

import (
	"context"
	"encoding/json"
	"fmt"
	"strings"
	"time"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/internal/job"
	"github.com/simba-go/simba/internal/schedule/durations"
	"github.com/simba-go/simba/internal/schedule/localzone"
)

const (
	day  = 24 * time.Hour
	week = 7 * day
)

// periodStart is the value of --period-start.
type periodStart struct {
	text    string
	offset  time.Duration // after midnight on Monday
	weekday bool          // text names one
}

// Set implements [pflag.Value].
func (p *periodStart) Set(s string) error {
	*p = periodStart{text: s}
	if d, err := durations.Parse(s); err == nil && d >= 0 {
		p.offset = d
		return nil
	}
	clock := strings.TrimSpace(s)
	first, rest, _ := strings.Cut(clock, " ")
	for i := range 7 {
		if name := time.Weekday((i + 1) % 7).String(); strings.EqualFold(first, name) || strings.EqualFold(first, name[:3]) {
			p.offset, p.weekday, clock = time.Duration(i)*day, true, strings.TrimSpace(rest)
		}
	}
	if p.weekday && clock == "" {
		return nil
	}
	for _, layout := range []string{"15:04", time.TimeOnly} {
		if t, err := time.Parse(layout, clock); err == nil {
			p.offset += t.Sub(t.Truncate(day))
			return nil
		}
	}
	return fmt.Errorf("invalid start %.64q: want a time such as 20:30 or 'Sat 20:30', or a delay such as 15m", s)
}

// String implements [pflag.Value].
func (p *periodStart) String() string { return p.text }

// Type implements [pflag.Value].
func (p *periodStart) Type() string { return "TIME" }

// periodKey names the period of now by its local start. Periods start offset after midnight on a
// Monday. Jobs start on the boundary of a period, so the key changes a little earlier, in the middle
// of a minute, when cron starts nothing.
func periodKey(now time.Time, period, offset time.Duration) string {
	now = now.Add(periodLead(period))
	start := wallClock(now).Add(-offset).Truncate(period).Add(offset)
	if period <= time.Hour { // in UTC, because the local time repeats when clocks go back
		start = start.Add(now.Sub(wallClock(now)))
	}
	return job.PeriodKey(start, period)
}

// needsZone reports whether periods in UTC would not fit the times of this machine's cron. In London,
// a line at midnight would run twice on one day of UTC each spring, and lose the second run. A change
// of the clocks does not move periods of up to an hour.
func needsZone(period time.Duration) bool {
	return period > time.Hour && !localzone.SameClock(time.Local, time.UTC, time.Now())
}

// periodLead returns how long before its start a period gets its key.
func periodLead(period time.Duration) time.Duration { return min(30*time.Second, period/4) }

// wallClock returns the moment at which clocks in UTC show the local time of t.
func wallClock(t time.Time) time.Time {
	_, offset := t.Zone()
	return t.UTC().Add(time.Duration(offset) * time.Second)
}

// periodRunTimeout limits by how much a [job.PeriodRun] delays the exit of simba.
const periodRunTimeout = 3 * time.Second

// withPeriodRun calls f with the term whose checkpoint has the [job.PeriodRun] of name.
func withPeriodRun(ctx context.Context, c *connection, name string, f simba.TaskFunc) error {
	ctx, cancel := context.WithTimeout(ctx, periodRunTimeout)
	defer cancel()
	c.markAsTool()
	return c.WithLock(ctx, job.PeriodName(name), f)
}

func savePeriodRun(ctx context.Context, c *connection, name string, r job.PeriodRun) error {
	return withPeriodRun(ctx, c, name, func(ctx context.Context, t *simba.Term) error {
		text, err := t.LoadCheckpoint(ctx)
		if err != nil {
			return err
		}
		var last job.PeriodRun
		_ = json.Unmarshal(text, &last) // the client names an unreadable record
		text, err = json.Marshal(r.After(last))
		if err != nil {
			return err
		}
		return t.SaveCheckpoint(ctx, text)
	})
}

// loadPeriodRun returns the zero value if there is none.
func loadPeriodRun(ctx context.Context, c *connection, name string) (r job.PeriodRun, err error) {
	err = withPeriodRun(ctx, c, name, func(ctx context.Context, t *simba.Term) error {
		text, err := t.LoadCheckpoint(ctx)
		if err != nil || len(text) == 0 {
			return err
		}
		return json.Unmarshal(text, &r)
	})
	return r, err
}

// isLongBefore reports whether r is too early in its period to come from the same crontab line as a
// call at now. Crontabs follow the local time.
func isLongBefore(r job.PeriodRun, now time.Time, period time.Duration) bool {
	return wallClock(now).Sub(wallClock(r.At)) > min(period/2, time.Hour)
}
