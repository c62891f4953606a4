// Package patterns has the code of docs/schedule-patterns.md. Copy what you need.
package patterns

import (
	"context"
	"fmt"
	"net/http"
	"strconv"
	"time"

	"github.com/simba-go/simba"
)

// classify returns the result of a run for the answer of a server.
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

// everySecondWeek runs fn at every other tick of a weekly schedule, such as the tick first.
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
func forEachDay(zone *time.Location, work func(context.Context, time.Time) error) simba.TaskFunc {
	return func(ctx context.Context, t *simba.Term) error {
		today := simba.TickOf(ctx).Time.In(zone).Format(time.DateOnly)
		next, err := t.LoadCheckpoint(ctx)
		if err == nil && next == nil { // the first run
			next = []byte(today)
			err = t.SaveCheckpoint(ctx, next)
		}
		for err == nil && string(next) <= today {
			day, _ := time.Parse(time.DateOnly, string(next))
			if err = work(ctx, day); err == nil {
				next = day.AddDate(0, 0, 1).AppendFormat(nil, time.DateOnly)
				err = t.SaveCheckpoint(ctx, next)
			}
		}
		return err
	}
}
