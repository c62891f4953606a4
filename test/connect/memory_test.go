package connect_test

import (
	"context"
	"log/slog"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/actor"
)

func connectInMemory(t *testing.T) *simba.Client {
	t.Helper()
	quiet := simba.WithLogger(slog.New(slog.DiscardHandler))
	client, err := simba.Connect(t.Context(), "memory:", simba.WithClock(actor.NewGoClock()), quiet)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { client.Close(context.Background()) })
	return client
}

func TestMemoryFollowsTheClockOfItsClient(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		client := connectInMemory(t)
		for call, want := range []bool{true, false, true} {
			result, err := client.OnceWith(t.Context(), "mail", "acme", simba.OnceOptions{Keep: 15 * time.Minute},
				func(context.Context, *simba.Term) error { return nil })
			if err != nil || result.Ran != want {
				t.Errorf("call %d: ran %v, want %v; error %v", call, result.Ran, want, err)
			}
			time.Sleep(10 * time.Minute)
		}
	})
}

const batchSize = 10

// A batch takes a second for each item, and continues where its last run has stopped.
type batch struct{ runs, done atomic.Int32 }

func (b *batch) run(ctx context.Context, _ *simba.Term) error {
	b.runs.Add(1)
	for b.done.Load() < batchSize {
		if err := simba.CheckHandover(ctx); err != nil {
			return err
		}
		time.Sleep(time.Second)
		b.done.Add(1)
	}
	return nil
}

func (b *batch) want(t *testing.T, runs int32) {
	t.Helper()
	if b.done.Load() != batchSize || b.runs.Load() != runs {
		t.Errorf("got %d items in %d runs, want %d in %d", b.done.Load(), b.runs.Load(), batchSize, runs)
	}
}

func TestBatchInMemoryStopsEarlyOnlyIfItsClientContinues(t *testing.T) {
	ctx, daily := context.Background(), simba.Rate(24*time.Hour)
	for name, c := range map[string]struct {
		moves, stops, closes bool
		runs                 int32
	}{
		"Close":               {closes: true, runs: 1},
		"Stop":                {stops: true, runs: 1},
		"a move":              {moves: true, runs: 2},
		"Close during a move": {moves: true, closes: true, runs: 1},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				client := connectInMemory(t)
				var single, entry batch
				schedule, err := client.Schedule("single", daily, single.run, simba.Reliable())
				if err != nil {
					t.Fatal(err)
				}
				set, err := client.ScheduleSetWith("set", simba.Reliable())
				if err != nil {
					t.Fatal(err)
				}
				update := func(options ...simba.ScheduleOption) {
					set.Update([]simba.ScheduleEntry{{Name: "entry", When: daily, Func: entry.run, Options: options}})
				}
				update()
				time.Sleep(2500 * time.Millisecond)

				if c.moves {
					go schedule.StepDown(ctx, 0)
					update(simba.RunTimeout(time.Hour))
					synctest.Wait()
				}
				if c.stops {
					go schedule.Stop(ctx)
					go set.Stop(ctx)
				}
				if c.closes {
					client.Close(ctx)
				}
				time.Sleep(time.Minute)
				single.want(t, c.runs)
				entry.want(t, c.runs)
			})
		})
	}
}
