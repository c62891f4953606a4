package docs_test

// This file runs the short calls that the pages print, and that are in no example.

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/simbatest"
)

func TestPrintedCalls(t *testing.T) {
	for page, calls := range map[string]func(context.Context, *simba.Client) error{
		"README.md": callsOfTheReadme,
		"locks.md":  callsOfLocks,
		"once.md":   callsOfOnce,
		"groups.md": callsOfGroups,
	} {
		t.Run(page, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				client := simbatest.New(t).Start("a").Client
				if err := calls(t.Context(), client); err != nil {
					t.Error(err)
				}
				time.Sleep(time.Minute) // the tasks start
			})
		})
	}
}

func task(context.Context, *simba.Term) error { return nil }

func indexedTask(context.Context, int, *simba.Term) error { return nil }

func callsOfTheReadme(ctx context.Context, client *simba.Client) (err error) {
	send, bill, relay := task, task, task
	askVendor, consume := indexedTask, indexedTask
	const user = "alice"
	err = client.WithLock(ctx, "invoice-42", send) // one caller at a time
	if err != nil {
		return err
	}
	err = client.Semaphore("vendor", 100).WithPermit(ctx, askVendor) // 100 callers at a time
	if err != nil {
		return err
	}
	err = client.Limiter("mail", 10, time.Second, 5).Wait(ctx, user) // 10 calls a second for each user
	if err != nil {
		return err
	}
	_, err = client.Once(ctx, "billing", "2027-01", bill) // one success, however many replicas try
	if err != nil {
		return err
	}
	_, err = client.Run("outbox", relay) // continuous work on one replica
	if err != nil {
		return err
	}
	_, err = client.Share("orders", 64, consume) // 64 partitions, spread over the replicas
	return err
}

func callsOfLocks(ctx context.Context, client *simba.Client) error {
	send, report, askVendor := task, task, indexedTask
	err := client.WithLock(ctx, "invoice-42", send)
	if err != nil {
		return err
	}
	err = client.Semaphore("vendor", 100).WithPermit(ctx, askVendor)
	if err != nil {
		return err
	}
	err = client.RWLock("schema").WithRLock(ctx, report) // or WithLock
	if err != nil {
		return err
	}
	return errors.Join(callsOfTheLimiter(ctx, client), callsWithLocalShares(ctx, client))
}

func callsOfTheLimiter(ctx context.Context, client *simba.Client) error {
	const sender = "alice"
	mail := client.Limiter("mail", 10, time.Second, 5)

	err := mail.Allow(ctx, sender) // nil, or an error that says when to retry
	if err != nil {
		return err
	}
	err = mail.Wait(ctx, sender) // waits for the sender's turn
	return errors.Join(err, callsWithWeights(ctx, mail, "carol", 2))
}

func callsWithWeights(ctx context.Context, api *simba.Limiter, key string, n int) error {
	quota, err := api.AllowN(ctx, key, n) // n calls or none; 0 only looks
	if err != nil {
		return err
	}
	err = api.WaitN(ctx, key, n)
	if err != nil {
		return err
	}
	err = api.Refund(ctx, key, 1) // a later limit has refused the call
	if err != nil {
		return err
	}
	err = api.Reset(ctx, key) // after a good login, or for an operator
	if quota.Remaining == 0 {
		return errors.Join(err, errors.New("no calls were left"))
	}
	return err
}

func callsWithLocalShares(ctx context.Context, client *simba.Client) error {
	vendor := client.Semaphore("vendor", 100).OrLocal(4)          // 25 permits for each replica
	mail := client.Limiter("mail", 10, time.Second, 5).OrLocal(4) // a quarter of the rate and of the burst
	return errors.Join(vendor.WithPermit(ctx, indexedTask), mail.Allow(ctx, "bob"))
}

func callsOfOnce(ctx context.Context, client *simba.Client) error {
	bill := func(context.Context) error { return nil }
	ran, err := client.Once(ctx, "billing", "2027-01", func(ctx context.Context, t *simba.Term) error {
		return bill(ctx)
	})
	if !ran || err != nil {
		return errors.Join(errors.New("the billing has not succeeded"), err)
	}
	return errors.Join(callWithKeep(ctx, client), callWithValue(ctx, client))
}

func callWithKeep(ctx context.Context, client *simba.Client) error {
	event, book := struct{ ID string }{"evt_1"}, task
	result, err := client.OnceWith(ctx, "payments", event.ID, simba.OnceOptions{Keep: 72 * time.Hour}, book)
	if !result.Ran {
		return errors.Join(errors.New("the payment was not booked"), err)
	}
	return err
}

func callWithValue(ctx context.Context, client *simba.Client) error {
	event := struct{ ID string }{"evt_2"}
	book := func(context.Context, *simba.Term) (string, error) { return "receipt", nil }
	result, err := client.OnceValue(ctx, "payments", event.ID, simba.OnceOptions{Keep: 72 * time.Hour}, book)
	// result.Value is the answer of the first successful call.
	if result.Value != "receipt" {
		return errors.Join(errors.New("the answer is missing"), err)
	}
	return err
}

func callsOfGroups(ctx context.Context, client *simba.Client) error {
	handleOrders := func(ctx context.Context, _ int, _ uint64) error {
		<-ctx.Done()
		return ctx.Err()
	}
	group, err := client.Share("orders", 64, func(ctx context.Context, partition int, t *simba.Term) error {
		return handleOrders(ctx, partition, t.Token()) // returns when ctx is done
	})
	if err != nil {
		return err
	}
	time.Sleep(time.Minute)
	return group.Leave(ctx)
}
