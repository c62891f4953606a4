package simbatest

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/internal/testkit/testtier"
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

// Eventually cannot hold in a case that begins before the tick of a job which it does not ask about.
func TestEventuallyMayNeedOneOfTwoRareJobs(t *testing.T) {
	testtier.Long(t)
	setRapid(t, "shrinktime", time.Nanosecond)
	for _, tt := range []struct {
		needs  string
		option simba.ScheduleOption
		passes bool
	}{
		{"archive", simba.Retry(20, time.Second), true},
		{"billing", simba.Retry(20, time.Second), true},
		{"billing", simba.Durable(), false}, // a crash loses the tick
		{"a third job", simba.Retry(20, time.Second), false},
	} {
		problem := findIn(t, 1, minCases, func() Spec {
			var db KV[bool]
			return Spec{
				Faults: []Fault{Crash},
				Start: func(_ context.Context, p *Process) error {
					work := func(_ context.Context, t *simba.Term) error { return db.Unfenced(p).Put(t.Name(), true) }
					_, first := p.Schedule("archive", simba.Cron("0 5 * * SUN", "UTC"), work, tt.option)
					_, second := p.Schedule("billing", simba.Cron("0 3 * * *", "UTC"), work, tt.option)
					return errors.Join(first, second)
				},
				Eventually: func() error {
					if !db.Value(tt.needs) {
						return errors.New("not done")
					}
					return nil
				},
			}
		}).problem()
		if tt.passes && problem != "" || !tt.passes && !strings.Contains(problem, "not done") {
			t.Errorf("%s, passes=%v: got %q", tt.needs, tt.passes, problem)
		}
	}
}
