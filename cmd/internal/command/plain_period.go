package command

import (
	"context"
	"errors"
	"time"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/internal/job"
)

// Adding --period-start to a crontab line changes its key, and machines get the new line one at a
// time. So that they do not run CMD twice, a call with that flag also holds and completes the plain
// key: the one that the line has without the flag.

// A plainPeriod relates a period with --period-start to the period without it in which it starts.
type plainPeriod struct {
	key   string    // empty if the call has no plain key
	start time.Time // of the period with --period-start
}

// plainPeriodOf returns the plain period of a call at now. There is none for a call that is so late
// that its plain key belongs to the next period, or if a change of the clocks gives two periods one key.
func plainPeriodOf(now time.Time, period, offset time.Duration) plainPeriod {
	if offset%period == 0 {
		return plainPeriod{}
	}
	local := wallClock(now.Add(periodLead(period))).Add(-offset).Truncate(period).Add(offset)
	start, key := inZone(local, now.Location()), plainKey(now, period)
	previous := inZone(local.Add(-period), now.Location())
	if key != plainKey(start, period) || key == plainKey(previous, period) || key == periodKey(now, period, offset) {
		return plainPeriod{}
	}
	return plainPeriod{key, start}
}

// plainKey returns the key of a call at t without --period-start. The old line may lack --tz too. Of
// the two keys, the earlier one may be that of the old line's previous run, so it takes the later one.
func plainKey(t time.Time, period time.Duration) string {
	return max(periodKey(t, period, 0), periodKey(t.UTC(), period, 0))
}

// inZone is the inverse of wallClock.
func inZone(t time.Time, zone *time.Location) time.Time {
	return time.Date(t.Year(), t.Month(), t.Day(), t.Hour(), t.Minute(), t.Second(), t.Nanosecond(), zone)
}

// withPlainKey calls once while it holds the plain key, or after it has found that key complete.
func (r *onceRunner) withPlainKey(ctx context.Context, once func(plainComplete bool) error) error {
	if r.plain.key == "" {
		return once(false)
	}
	plainCtx, cancel := context.WithCancel(ctx)
	defer cancel()
	var result error
	plain, err := r.runOnce(plainCtx, r.plain.key, 0, func(context.Context, *simba.Term) error {
		if result = once(false); result == nil {
			return nil
		}
		cancel() // so that the failure is not recorded a second time
		return plainCtx.Err()
	})
	switch {
	case plain.Ran:
		return result
	case err == nil, errors.Is(err, simba.ErrPaused): // a complete key is no error during a pause
		return once(err == nil)
	}
	return err
}

// ranUnderPlainKey reports whether the run that has completed the plain key belongs to this period.
// It does not if a crontab has several lines for the name, at different times.
// The start of that run may not be stored.
func (r *onceRunner) ranUnderPlainKey(ctx context.Context) bool {
	last, err := loadPeriodRun(ctx, r.conn, r.name)
	if err != nil || last.Key == r.key {
		return false
	}
	period := time.Duration(r.per)
	earlier := last.At.Add(periodLead(period)).Before(r.plain.start)
	return !earlier || plainKey(last.At.In(r.called.Location()), period) != r.plain.key
}

// isPlainKeyOf reports whether run had --period-start, and the key of this call as its plain key.
func (r *onceRunner) isPlainKeyOf(run job.PeriodRun) bool {
	_, period := run.Period()
	return run.Key != periodKey(run.At, period, 0) && r.key == plainKey(run.At, period)
}
