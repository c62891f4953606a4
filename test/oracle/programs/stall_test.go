package programs_test

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"log/slog"
	"os"
	"sync/atomic"
	"testing"
	"time"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/backend/registry"
	_ "github.com/simba-go/simba/backend/sqlite"
	"github.com/simba-go/simba/observe"
)

// Package oracle leaves this file out for a commit that has no watchdog.
func init() {
	services = append(services,
		service{name: "hang/one replica", run: hangBeside()},
		service{name: "hang/three replicas", run: hangBeside("b", "c")},
	)
}

// hangBeside is a job whose first run stalls, and then ignores its timeout for three hours.
func hangBeside(others ...string) func(*replica) {
	return func(r *replica) {
		var hasHung atomic.Bool
		end := make(chan struct{})
		schedule := func(r *replica) {
			run := func(ctx context.Context, t *simba.Term) error {
				if hasHung.Swap(true) {
					return r.work("invoices", time.Second)(ctx, t)
				}
				t.Watchdog(10 * time.Minute)
				<-end
				return errors.New("connection reset")
			}
			must(r.Schedule("invoices", simba.Rate(time.Hour), run, simba.Retry(5, time.Minute), simba.RunTimeout(time.Hour)))
		}
		r.client = append(r.client, simba.WithEvents(r.countFailure))
		r.replace(r.label, "hung")
		schedule(r.replicas["hung"])
		time.Sleep(time.Minute)
		for _, label := range others {
			r.start(label)
			schedule(r.replicas[label])
		}
		time.Sleep(150 * time.Minute)
		r.ledger.add("failures noticed", float64(len(r.needAttention())))
		close(end)
	}
}

// countFailure counts the events on which a program may restart or page.
func (c *cluster) countFailure(r observe.Record) {
	switch r.Event.(type) {
	case observe.WorkStalled, observe.RunOverdue, observe.RunInterrupted, observe.TickAbandoned:
		c.ledger.add(fmt.Sprintf("events: %T", r.Event), 1)
	}
}

var setReplica = flag.String("replica", "", "run TestServeASet, as the replica with this name")

// TestServeASet is a replica for the script set.sh, in real time. It creates the file NAME.ready. One of
// its runs stalls when the file stall exists, and it then creates NAME.stalled. It ends with a signal.
func TestServeASet(t *testing.T) {
	if *setReplica == "" {
		t.Skip("package oracle runs this program")
	}
	store := must(registry.Open(t.Context(), os.Getenv("SIMBA_STORE")))
	client := must(simba.Open(t.Context(), store,
		simba.WithRenewInterval(200*time.Millisecond), simba.WithLogger(slog.New(slog.DiscardHandler))))
	var hasStalled atomic.Bool
	stalled := make(chan struct{})
	run := func(ctx context.Context, t *simba.Term) error {
		if _, err := os.Stat("stall"); err != nil || hasStalled.Swap(true) {
			return nil
		}
		defer close(stalled)
		t.Watchdog(100 * time.Millisecond)
		<-ctx.Done()
		return ctx.Err()
	}
	var entries []simba.ScheduleEntry
	for _, name := range jobNames("report", 6) {
		entries = append(entries, simba.ScheduleEntry{Name: name, When: simba.Rate(time.Second), Func: run})
	}
	check(must(client.ScheduleSet("reports")).Update(entries))
	report := func(suffix string) {
		time.Sleep(time.Second) // several rounds, in which the set reacts
		check(os.WriteFile(*setReplica+suffix, nil, 0o600))
	}
	report(".ready")
	<-stalled
	report(".stalled")
	time.Sleep(time.Hour)
}
