package simbatest

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/simba-go/simba"
)

func TestEventuallyReachesARareJob(t *testing.T) {
	for _, cron := range []string{"30 * * * *", "0 23 L * *"} {
		for _, correct := range []bool{true, false} {
			problem := findIn(t, 1, minCases, func() Spec {
				var db KV[bool]
				return Spec{
					Faults: []Fault{Drift},
					Start: func(_ context.Context, p *Process) error {
						bill := func(context.Context, *simba.Term) error { return db.Unfenced(p).Put("billed", correct) }
						_, err := p.Schedule("billing", simba.Cron(cron, "UTC"), bill, simba.Retry(20, time.Second))
						return err
					},
					Eventually: func() error {
						if !db.Value("billed") {
							return errors.New("not billed")
						}
						return nil
					},
				}
			}).problem()
			if correct && problem != "" || !correct && !strings.Contains(problem, "Spec.Period") {
				t.Errorf("%s, correct=%v: got %q", cron, correct, problem)
			}
		}
	}
}

// A late case begins with an empty store, so an outage at its start would lose the tick of any service.
func TestFaultsWaitUntilARareTickIsPlanned(t *testing.T) {
	for _, durable := range []bool{true, false} {
		setRapid(t, "shrinktime", time.Nanosecond)
		problem := findIn(t, 1, minCases, func() Spec {
			var db KV[bool]
			opts := []simba.ScheduleOption{simba.InitialDelay(20 * time.Second)}
			if durable {
				opts = append(opts, simba.Retry(20, time.Second))
			}
			return Spec{
				Faults: []Fault{Outage},
				Start: func(_ context.Context, p *Process) error {
					if err := db.Unfenced(p).Put("started", true); err != nil {
						return err
					}
					bill := func(context.Context, *simba.Term) error { return db.Unfenced(p).Put("billed", true) }
					_, err := p.Schedule("billing", simba.Cron("0 3 * * *", "UTC"), bill, opts...)
					return err
				},
				Eventually: func() error {
					if !db.Value("billed") {
						return errors.New("not billed")
					}
					return nil
				},
			}
		}).problem()
		if durable && problem != "" || !durable && !strings.Contains(problem, "not billed") {
			t.Errorf("durable=%v: got %q", durable, problem)
		}
	}
}
