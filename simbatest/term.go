package simbatest

import (
	"context"
	"log/slog"
	"time"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/backend/memory"
	"github.com/simba-go/simba/internal/job"
)

// NewTerm returns a real term of name, for a unit test that calls the function of a job directly:
//
//	ctx := simbatest.WithTick(t.Context(), simba.Tick{Time: monday})
//	err := sendReport(ctx, simbatest.NewTerm(t, "report"))
//
// The term has its own store in memory, which keeps its checkpoint. It is valid until the test ends.
// It does not need synctest, but also works within it. The token comes from the clock, so sleep
// between two calls if the second term needs a greater one.
func NewTerm(t TB, name string) *simba.Term {
	t.Helper()
	clock := actor.NewGoClock()
	client, err := simba.Open(t.Context(), memory.New(memory.WithClock(clock)), simba.WithClock(clock),
		simba.WithLease(24*time.Hour), // it outlasts a stop in a debugger
		simba.WithLogger(slog.New(slog.DiscardHandler)))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { client.Close(context.Background()) })
	elected := make(chan *simba.Term, 1)
	_, err = client.Elect(name, simba.Listener{OnElected: func(_ context.Context, term *simba.Term) {
		select {
		case elected <- term:
		default:
		}
	}})
	if err != nil {
		t.Fatal(err)
	}
	return <-elected
}

// WithTick returns a context for which [simba.TickOf] returns tick. As in a real run, its times are in
// UTC, and its attempt is at least 1. Without a First, that is its Time.
func WithTick(ctx context.Context, tick simba.Tick) context.Context {
	if tick.First.IsZero() {
		tick.First = tick.Time
	}
	tick.Time, tick.First = tick.Time.UTC(), tick.First.UTC()
	tick.Attempt = max(tick.Attempt, 1)
	return context.WithValue(ctx, job.TickKey{}, tick)
}
