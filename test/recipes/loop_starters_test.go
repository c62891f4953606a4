//go:build unix

package recipes_test

// This file connects the printed loops to a receiver.

import (
	"context"
	"path"
	"slices"
	"sync/atomic"
	"time"

	"github.com/simba-go/simba"
)

func scheduleBatch(client *simba.Client, batch simba.TaskFunc) error {
	_, err := client.Schedule("batch", simba.Rate(24*time.Hour), batch, simba.Reliable())
	return err
}

func batchWith(workers func(context.Context, sendFunc) error) func(*simba.Client, *receiver) error {
	return func(client *simba.Client, r *receiver) error {
		return scheduleBatch(client, func(ctx context.Context, _ *simba.Term) error { return workers(ctx, r.sendAndMark) })
	}
}

func batchWithKeys(client *simba.Client, r *receiver) error {
	send := func(ctx context.Context, key string) error { return r.send(ctx, path.Base(key)) }
	return scheduleBatch(client, invoiceEach(client, send))
}

func batchWithPool(client *simba.Client, r *receiver) error {
	return scheduleBatch(client, func(ctx context.Context, _ *simba.Term) error {
		pool := make(chan func(), 10)
		defer close(pool)
		for range 4 {
			go func() {
				for refresh := range pool {
					refresh()
				}
			}()
		}
		return refreshAll(ctx, pool, customers, r.sendAndMark)
	})
}

// missedDays begins with the checkpoint of a job that has not run since the first item's date.
func missedDays(client *simba.Client, r *receiver) error {
	catchUp := forEachDay(time.UTC, func(ctx context.Context, day time.Time) error {
		return r.send(ctx, day.Format(time.DateOnly))
	})
	return scheduleBatch(client, func(ctx context.Context, t *simba.Term) error {
		saved, err := t.LoadCheckpoint(ctx)
		if err == nil && saved == nil {
			err = t.SaveCheckpoint(ctx, []byte(customers[0]))
		}
		if err != nil {
			return err
		}
		return catchUp(ctx, t)
	})
}

// consumerWithCheckpoint has all messages in the first partition, as has consumerWithTransaction.
func consumerWithCheckpoint(client *simba.Client, r *receiver) error {
	await := func(ctx context.Context, partition int, offset []byte) error {
		if partition == 0 && string(offset) != customers[itemCount-1] {
			return nil
		}
		<-ctx.Done()
		return ctx.Err()
	}
	_, err := shareWithCheckpoints(client, await, func(ctx context.Context, partition int, offset []byte) ([]byte, error) {
		if err := await(ctx, partition, offset); err != nil {
			return nil, err
		}
		next := slices.Index(customers, string(offset)) + 1
		return []byte(customers[next]), r.send(ctx, customers[next])
	})
	return err
}

func consumerWithTransaction(client *simba.Client, r *receiver) error {
	_, err := shareOrders(client, time.Second, func(ctx context.Context, partition int, _ *simba.Term) error {
		if partition != 0 {
			return nil
		}
		return r.commitNext(ctx)
	})
	return err
}

// outboxReceiver is the receiver of relay, which has no parameter for it.
var outboxReceiver atomic.Pointer[receiver]

func sendNext(ctx context.Context) error { return outboxReceiver.Load().sendNext(ctx) }

func outbox(client *simba.Client, r *receiver) error {
	outboxReceiver.Store(r)
	_, err := client.Run("outbox", relay, simba.CrashBackoff())
	return err
}

func outboxWithWatchdog(client *simba.Client, r *receiver) error {
	_, err := client.Run("outbox", func(ctx context.Context, t *simba.Term) error {
		return relayWithWatchdog(ctx, t, r.sendNext)
	})
	return err
}
