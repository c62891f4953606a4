package simba_test

import (
	"context"
	"errors"
	"fmt"
	"log"
	"log/slog"
	"time"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/observe"
)

func ExampleWhen_NextTimes() {
	now := time.Date(2027, time.January, 15, 12, 0, 0, 0, time.UTC)
	times, err := simba.Cron("0 18 LW * *", "Europe/Berlin").NextTimes(now, 2)
	if err != nil {
		log.Fatal(err) // a form shows it beside the field
	}
	for _, t := range times {
		fmt.Println(t.Format(time.RFC1123))
	}
	// Output:
	// Fri, 29 Jan 2027 18:00:00 CET
	// Fri, 26 Feb 2027 18:00:00 CET
}

func ExampleCronWithSeconds() {
	when := simba.CronWithSeconds("*/20 0 3 * * *", "UTC")
	times, err := when.NextTimes(time.Date(2027, time.January, 1, 0, 0, 0, 0, time.UTC), 4)
	if err != nil {
		log.Fatal(err)
	}
	for _, t := range times {
		fmt.Println(t.Format(time.Stamp))
	}
	// Output:
	// Jan  1 03:00:00
	// Jan  1 03:00:20
	// Jan  1 03:00:40
	// Jan  2 03:00:00
}

func ExampleLocalZone() {
	zone, err := simba.LocalZone()
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println(simba.Cron("0 3 * * *", zone))
}

// The job runs every second, so the retry follows after 1/32 s.
func ExampleReliable() {
	ctx := context.Background()
	client, err := simba.Connect(ctx, "memory:", simba.WithLogger(slog.New(slog.DiscardHandler)))
	if err != nil {
		log.Fatal(err)
	}
	defer client.Close(ctx)

	sent := make(chan simba.Tick, 100)
	_, err = client.Schedule("reminders", simba.Rate(time.Second), func(ctx context.Context, _ *simba.Term) error {
		tick := simba.TickOf(ctx)
		if tick.Attempt == 1 {
			return errors.New("the mail server is down")
		}
		sent <- tick
		return nil
	}, simba.Reliable())
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println("sent in attempt", (<-sent).Attempt)
	// Output: sent in attempt 2
}

// The first attempt obeys a server that is busy, and the second finds that a third is useless.
func ExampleRetryAfter() {
	ctx := context.Background()
	givenUp := make(chan observe.TickAbandoned, 1)
	client, err := simba.Connect(ctx, "memory:", simba.WithLogger(slog.New(slog.DiscardHandler)),
		simba.WithEvents(func(r observe.Record) {
			if e, ok := r.Event.(observe.TickAbandoned); ok {
				givenUp <- e
			}
		}))
	if err != nil {
		log.Fatal(err)
	}
	defer client.Close(ctx)

	_, err = client.Schedule("export", simba.Rate(24*time.Hour), func(ctx context.Context, _ *simba.Term) error {
		if simba.TickOf(ctx).Attempt == 1 {
			return simba.RetryAfter(10*time.Millisecond, errors.New("429 Too Many Requests"))
		}
		return simba.Permanent(errors.New("403 Forbidden"))
	}, simba.Retry(5, time.Hour))
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println("given up after attempt", (<-givenUp).Attempts)
	// Output: given up after attempt 2
}

func ExamplePermanent() {
	errNoAccount := errors.New("no such account")
	err := fmt.Errorf("export: %w", simba.Permanent(errNoAccount)) // a run that returns it gets no retry
	fmt.Println(err, errors.Is(err, errNoAccount))
	// Output: export: no such account true
}

func ExampleWithBaseContext() {
	type tenantKey struct{}
	ctx := context.Background()
	base := context.WithValue(ctx, tenantKey{}, "acme")
	client, err := simba.Connect(ctx, "memory:", simba.WithBaseContext(base))
	if err != nil {
		log.Fatal(err)
	}
	defer client.Close(ctx)

	tenant := make(chan any, 1)
	_, err = client.Schedule("report", simba.Every(time.Hour), func(ctx context.Context, _ *simba.Term) error {
		tenant <- ctx.Value(tenantKey{})
		return nil
	})
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println(<-tenant)
	// Output: acme
}

func ExampleCheckHandover() {
	sent := map[string]bool{} // in a service: keys of Once, a checkpoint, or its own table
	sendAll := func(ctx context.Context, _ *simba.Term) error {
		for _, customer := range []string{"acme", "globex"} {
			if err := simba.CheckHandover(ctx); err != nil {
				return err // a different replica continues
			}
			if !sent[customer] {
				fmt.Println("invoice for", customer)
				sent[customer] = true
			}
		}
		return nil
	}
	// A service passes sendAll to Schedule, with Reliable. A test can call it directly.
	if err := sendAll(context.Background(), nil); err != nil {
		log.Fatal(err)
	}
	// Output:
	// invoice for acme
	// invoice for globex
}
