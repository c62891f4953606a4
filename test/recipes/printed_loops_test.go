//go:build unix

package recipes_test

// This file has copies of the printed loops, except for those in printed_test.go. TestLoops fails
// if a page has different code.

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/simba-go/simba"
)

func oneWorker(ctx context.Context, invoice sendFunc) error {
	var failures []error
	for _, customer := range customers {
		if err := simba.CheckHandover(ctx); err != nil {
			return errors.Join(append(failures, err)...) // a different replica continues
		}
		if err := invoice(ctx, customer); err != nil {
			failures = append(failures, err) // one bad item must not stop the others
		}
	}
	return errors.Join(failures...)
}

func severalWorkers(ctx context.Context, invoice sendFunc) error {
	var g errgroup.Group
	g.SetLimit(8)
	for _, customer := range customers {
		if err := simba.CheckHandover(ctx); err != nil {
			return errors.Join(g.Wait(), err)
		}
		g.Go(func() error { return invoice(ctx, customer) })
	}
	return g.Wait()
}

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

func shareWithCheckpoints(client *simba.Client, awaitMessage func(context.Context, int, []byte) error,
	consumeAfter func(context.Context, int, []byte) ([]byte, error),
) (*simba.Group, error) {
	group, err := client.Share("orders", 16, func(ctx context.Context, partition int, t *simba.Term) error {
		offset, err := t.LoadCheckpoint(ctx) // nil the first time
		for err == nil {
			if err := awaitMessage(ctx, partition, offset); err != nil {
				return err
			}
			if ctx.Err() != nil {
				return ctx.Err() // a handover stops the loop between two messages
			}
			if offset, err = consumeAfter(t.Context(), partition, offset); err == nil {
				err = t.SaveCheckpoint(ctx, offset)
			}
		}
		return err
	})
	return group, err
}

// shareOrders calls next again and again for each partition of this process.
func shareOrders(client *simba.Client, delay time.Duration, next simba.PartitionFunc) (*simba.Group, error) {
	return client.Share("orders", 4, func(ctx context.Context, part int, t *simba.Term) error {
		for {
			t.Watchdog(2*time.Minute + delay) // if a round takes longer, the partition moves
			if err := next(ctx, part, t); err != nil {
				return cmp.Or(ctx.Err(), err) // a handover is no failure
			}
			select {
			case <-time.After(delay):
			case <-ctx.Done():
				return ctx.Err()
			}
		}
	}, simba.CrashBackoff())
}

// relay runs while this process leads.
func relay(ctx context.Context, t *simba.Term) error {
	fmt.Println("active with token", t.Token())
	defer fmt.Println("no longer active")
	for {
		t.Watchdog(time.Minute) // if a round takes longer, a standby takes over
		select {
		case <-time.After(time.Second):
			if err := sendNext(t.Context()); err != nil { // a handover lets this round finish
				return err
			}
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

func relayWithWatchdog(ctx context.Context, t *simba.Term, relayOneBatch func(context.Context) error) error {
	for ctx.Err() == nil {
		t.Watchdog(time.Minute) // I will call this again, or return, within a minute
		if err := relayOneBatch(t.Context()); err != nil {
			return err
		}
	}
	return ctx.Err()
}
