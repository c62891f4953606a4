//go:build unix

package recipes_test

// This file connects the printed Go code to the work of a test.

import (
	"context"
	"time"

	"github.com/simba-go/simba"
)

type sendFunc = workFunc

var customers = []string{"acme", "globex"}

func (work workFunc) forTick(ctx context.Context) error {
	return work(ctx, simba.TickOf(ctx).Time.String())
}

func (work workFunc) forItem(ctx context.Context, item string) error {
	return work(ctx, simba.TickOf(ctx).Time.String()+item)
}

func (work workFunc) task(ctx context.Context, _ *simba.Term) error { return work.forTick(ctx) }

func readme(_ context.Context, client *simba.Client, work workFunc) error {
	return scheduleOfTheReadme(client, work.task)
}

func invoices(_ context.Context, client *simba.Client, work workFunc) error {
	return scheduleInvoices(client, work.task)
}

func invoicesWithKeys(_ context.Context, client *simba.Client, work workFunc) error {
	return scheduleInvoices(client, invoiceEach(client, work))
}

func tour(_ context.Context, client *simba.Client, work workFunc) error {
	return scheduleOfTheTour(client, work.task)
}

func tutorial(_ context.Context, client *simba.Client, work workFunc) error {
	return scheduleOfTheTutorial(client, work.task)
}

func reference(_ context.Context, client *simba.Client, work workFunc) error {
	_, err := scheduleOfTheReference(client, func(ctx context.Context, tick time.Time) error { return work(ctx, tick.String()) })
	return err
}

func plainSet(_ context.Context, client *simba.Client, work workFunc) error {
	return scheduleOfThePlainSet(client, work.task)
}

func plainTicker(_ context.Context, client *simba.Client, work workFunc) error {
	return scheduleOfThePlainTicker(client, work.task)
}

func reportOfEachCustomer(ctx context.Context, client *simba.Client, work workFunc) error {
	go scheduleReports(ctx, client, customers, time.Minute, work.forItem) // after an error, no run begins
	return nil
}

func readEntries(_ context.Context, customers []string, send sendFunc) (entries []simba.ScheduleEntry, err error) {
	for _, customer := range customers {
		entries = append(entries, simba.ScheduleEntry{
			Name: customer,
			When: simba.Cron("0 3 * * *", "Europe/Berlin"),
			Func: func(ctx context.Context, _ *simba.Term) error { return send(ctx, customer) },
		})
	}
	return entries, nil
}

func formerTicker(_ context.Context, client *simba.Client, work workFunc) error {
	return cleanUpWithSimba(client, work.forTick)
}

func formerTickerWithPool(ctx context.Context, client *simba.Client, work workFunc) error {
	pool := make(chan func(), 10)
	context.AfterFunc(ctx, func() { close(pool) })
	for range 2 {
		go func() {
			for refresh := range pool {
				refresh()
			}
		}()
	}
	return cleanUpWithSimba(client, func(ctx context.Context) error {
		return refreshAll(ctx, pool, []string{"news", "sports", "weather"}, work.forItem)
	})
}

func formerRobfig(_ context.Context, client *simba.Client, work workFunc) error {
	return reportWithSimba(client, work.forTick)
}

func reminders(_ context.Context, client *simba.Client, work workFunc) error {
	return remindWithSimba(client, func(ctx context.Context, from, _ time.Time) error { return work(ctx, from.String()) })
}

func inWindow(_ context.Context, client *simba.Client, work workFunc) error {
	return scheduleInWindow(client, time.Now().AddDate(1, 0, 0), work.task)
}
