//go:build unix

package recipes_test

// This file has copies of the printed Go code, because the examples cannot be imported.
// TestJobsInGo fails if a page has different code.

import (
	"context"
	"errors"
	"fmt"
	"log"
	"time"

	"github.com/simba-go/simba"
)

func scheduleInvoices(client *simba.Client, sendAll simba.TaskFunc) error {
	_, err := client.Schedule("invoices", simba.Cron("0 3 * * *", "Europe/Berlin"), sendAll, simba.Reliable())
	return err
}

func scheduleOfTheReadme(client *simba.Client, sendAll simba.TaskFunc) (err error) {
	_, err = client.Schedule("invoices", simba.Cron("0 3 * * *", "Europe/Berlin"), sendAll)
	return err
}

func scheduleOfTheTour(client *simba.Client, sendReport simba.TaskFunc) (err error) {
	_, err = client.Schedule("report", simba.Cron("0 3 * * *", "Europe/Berlin"), sendReport)
	return err
}

func scheduleOfTheTutorial(client *simba.Client, report simba.TaskFunc) (err error) {
	_, err = client.Schedule("report", simba.Rate(10*time.Second), report, simba.Reliable())
	return err
}

func scheduleOfTheReference(client *simba.Client, writeReport func(context.Context, time.Time) error) (*simba.Schedule, error) {
	schedule, err := client.Schedule("report", simba.Cron("0 3 * * *", "Europe/Berlin"),
		func(ctx context.Context, t *simba.Term) error {
			return writeReport(ctx, simba.TickOf(ctx).Time)
		})
	return schedule, err
}

func scheduleOfThePlainSet(client *simba.Client, sendReport simba.TaskFunc) error {
	reports, err := client.ScheduleSet("reports")
	if err != nil {
		return err
	}
	err = reports.Update([]simba.ScheduleEntry{
		{Name: "acme", When: simba.Cron("0 3 * * *", "Europe/Berlin"), Func: sendReport},
	})
	return err
}

func scheduleOfThePlainTicker(client *simba.Client, cleanUp simba.TaskFunc) (err error) {
	_, err = client.Schedule("cleanup", simba.Rate(24*time.Hour), cleanUp)
	return err
}

func scheduleReports(ctx context.Context, client *simba.Client, db []string, reload time.Duration, send sendFunc) error {
	reports, err := client.ScheduleSetWith("reports", simba.LimitRuns("mail-server", 5),
		simba.Reliable(), simba.RunTimeout(time.Hour))
	if err != nil {
		return err
	}
	for {
		// After a failed read, keep the old list: an empty one would remove all jobs.
		if entries, err := readEntries(ctx, db, send); err != nil {
			log.Print(err)
		} else {
			_ = reports.Update(entries) // the client logs each invalid entry, and runs the others
		}
		select {
		case <-ctx.Done():
			return nil
		case <-time.After(reload):
		}
	}
}

func invoiceEach(client *simba.Client, send sendFunc) simba.TaskFunc {
	return func(ctx context.Context, _ *simba.Term) error {
		zone, err := time.LoadLocation("Europe/Berlin")
		if err != nil {
			return err
		}
		night := simba.TickOf(ctx).Time.In(zone).Format(time.DateOnly) // the same in each attempt
		keep := simba.OnceOptions{Keep: 30 * 24 * time.Hour}
		var failures []error
		for _, customer := range customers {
			if err := simba.CheckHandover(ctx); err != nil {
				return errors.Join(append(failures, err)...) // a different replica continues
			}
			key := night + "/" + customer
			_, err := client.OnceWith(ctx, "invoice", key, keep, func(ctx context.Context, _ *simba.Term) error {
				ctx, cancel := context.WithTimeout(ctx, 5*time.Minute)
				defer cancel()
				return send(ctx, key)
			})
			if err != nil {
				failures = append(failures, fmt.Errorf("invoice %s: %w", key, err))
			}
		}
		return errors.Join(failures...)
	}
}

func cleanUpWithSimba(client *simba.Client, cleanUp func(context.Context) error) error {
	_, err := client.Schedule("cleanup", simba.Rate(24*time.Hour),
		func(ctx context.Context, _ *simba.Term) error { return cleanUp(ctx) },
		simba.Reliable())
	return err
}

func refreshAll(ctx context.Context, pool chan<- func(), feeds []string, refresh func(context.Context, string) error) error {
	results := make(chan error, len(feeds))
	for _, feed := range feeds {
		pool <- func() {
			err := simba.CheckHandover(ctx)
			if err == nil {
				err = refresh(ctx, feed)
			}
			results <- err
		}
	}
	var errs []error
	for range feeds {
		errs = append(errs, <-results)
	}
	return errors.Join(errs...)
}

func reportWithSimba(client *simba.Client, report func(context.Context) error) error {
	zone, err := simba.LocalZone() // as in robfig/cron; a name such as "Europe/Berlin" is safer
	if err != nil {
		return err
	}
	_, err = client.Schedule("report", simba.CronWithSeconds("0 30 3 * * *", zone),
		func(ctx context.Context, _ *simba.Term) error { return report(ctx) },
		simba.Reliable())
	return err
}

func remindWithSimba(client *simba.Client, remind func(ctx context.Context, from, before time.Time) error) error {
	_, err := client.Schedule("reminders", simba.Cron("* * * * *", "UTC"), func(ctx context.Context, _ *simba.Term) error {
		tick := simba.TickOf(ctx)
		return remind(ctx, tick.First, tick.Time.Add(time.Minute))
	}, simba.Reliable())
	return err
}

func scheduleInWindow(client *simba.Client, end time.Time, fn simba.TaskFunc) error {
	_, err := client.Schedule("calls", simba.Cron("0 8-17 * * *", "Europe/Berlin"), func(ctx context.Context, t *simba.Term) error {
		if simba.TickOf(ctx).Time.After(end) {
			return nil
		}
		return fn(ctx, t)
	}, simba.Reliable(), simba.StartWithin(time.Hour), simba.RetryWithin(time.Hour))
	return err
}
