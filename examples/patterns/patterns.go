// Package patterns has tested solutions for common needs of schedules, elections and groups. Copy
// what you need.
package patterns

import (
	"context"
	"fmt"
	"net/http"
	"runtime/debug"
	"strconv"
	"time"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/schedule/jobs"
)

// classify returns the result of a run for the answer of a server. The schedule needs Reliable or
// Retry. Later ticks wait for a tick's retry, so the server's delay is limited to an hour.
func classify(response *http.Response) error {
	err := fmt.Errorf("the vendor answers %s", response.Status)
	seconds, invalid := strconv.Atoi(response.Header.Get("Retry-After"))
	switch {
	case response.StatusCode < 300:
		return nil
	case invalid == nil:
		return simba.RetryAfter(time.Duration(min(seconds, 3600))*time.Second, err)
	case response.StatusCode == http.StatusForbidden:
		return simba.Permanent(err)
	}
	return err
}

// everySecondWeek runs fn at every other tick of a weekly schedule. first is one of those ticks.
//
// A cron expression cannot count weeks: THU/2 means Thursday and Saturday. So schedule the result
// each week, as with "0 8 * * THU". It counts from a fixed date, because some years have 53
// numbered weeks. In the other weeks, a requested run does nothing either.
func everySecondWeek(first time.Time, fn simba.TaskFunc) simba.TaskFunc {
	const week = 7 * 24 * time.Hour
	return func(ctx context.Context, t *simba.Term) error {
		tick := simba.TickOf(ctx)
		weeks := tick.Time.Sub(first).Round(week) / week
		if weeks%2 != 0 && tick.Skipped == 0 { // a skipped tick was one of the right weeks
			return nil
		}
		return fn(ctx, t)
	}
}

// forEachDay calls work for each date in zone up to that of the tick. It passes the date as midnight UTC.
//
// The checkpoint has the first unfinished day. Unlike Tick.First and Tick.Skipped, that also covers
// days whose runs have failed. A crash or a failed save can repeat one day.
//
// A day that always fails stops the later ones.
func forEachDay(zone *time.Location, work func(context.Context, time.Time) error) simba.TaskFunc {
	return func(ctx context.Context, t *simba.Term) error {
		today := simba.TickOf(ctx).Time.In(zone).Format(time.DateOnly)
		next, err := t.LoadCheckpoint(ctx)
		if err == nil && next == nil { // the first run
			next = []byte(today)
			err = t.SaveCheckpoint(ctx, next)
		}
		for err == nil && string(next) <= today {
			if err := simba.CheckHandover(ctx); err != nil {
				return err
			}
			day, _ := time.Parse(time.DateOnly, string(next))
			if err = work(ctx, day); err == nil {
				next = day.AddDate(0, 0, 1).AppendFormat(nil, time.DateOnly)
				err = t.SaveCheckpoint(ctx, next)
			}
		}
		return err
	}
}

// runNow has the leader of the schedule "report" run it, and returns the result of that run.
//
// Call it in any replica, with client.Store(). The run overlaps no other, and the times of Cron and
// Rate stay as they are. If it fails, the error matches jobs.ErrRunFailed.
//
// Wait includes all retries, so leave it out in an HTTP handler. The call then returns when the
// leader has accepted the request, within about 5 s.
func runNow(ctx context.Context, store simba.Store) error {
	_, err := jobs.New(store).Run(ctx, "report", jobs.RunOptions{Wait: true})
	return err
}

// scheduleInWindow runs fn each hour from 08:00 to 17:00, for the ticks up to end.
//
// After an outage, a late run or a retry could start at night. StartWithin and RetryWithin drop it
// instead, so only a requested run starts after 18:00. The ticks after end do nothing, until you
// remove the schedule.
func scheduleInWindow(client *simba.Client, end time.Time, fn simba.TaskFunc) error {
	_, err := client.Schedule("calls", simba.Cron("0 8-17 * * *", "Europe/Berlin"), func(ctx context.Context, t *simba.Term) error {
		if simba.TickOf(ctx).Time.After(end) {
			return nil
		}
		return fn(ctx, t)
	}, simba.Reliable(), simba.StartWithin(time.Hour), simba.RetryWithin(time.Hour))
	return err
}

// sendOnce waits five minutes for an invoice, even if send ignores its context. Such a call
// continues and keeps its key, so that a retry does not send the invoice again meanwhile.
//
// Use it instead of OnceWith in the loop of examples/nightly. There, an invoice that panics or
// ignores its context keeps each attempt from reaching the later ones.
//
// A late success counts. After 20 minutes, the watchdog frees the key, and a retry sends the
// invoice again. A watchdog on the run's term would instead end each attempt at the same invoice.
// Each invoice that hangs delays the run by five minutes, so shorten that time for a long list.
func sendOnce(ctx context.Context, client *simba.Client, key string, send func(context.Context, string) error) error {
	ctx, cancel := context.WithTimeout(ctx, 5*time.Minute)
	defer cancel()
	result := make(chan error, 1)
	go func() {
		defer func() {
			if value := recover(); value != nil {
				result <- fmt.Errorf("panic: %v\n%s", value, debug.Stack())
			}
		}()
		keep := simba.OnceOptions{Keep: 30 * 24 * time.Hour}
		_, err := client.OnceWith(ctx, "invoice", key, keep, func(ctx context.Context, t *simba.Term) error {
			t.Watchdog(20 * time.Minute) // frees the key if send never returns
			return send(ctx, key)
		})
		result <- err
	}()
	select {
	case err := <-result:
		return err
	case <-ctx.Done():
		return ctx.Err()
	}
}
