package simbatest

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/simba-go/simba"
)

// batch is a job whose rows are idempotent, except the fragile one.
type batch struct {
	rows    int
	fragile int           // counted from 1; 0 for none
	pace    time.Duration // between two rows
	cron    string        // empty for a job that runs once
	poller  bool
	fault   Fault
}

// spec returns a service that fails only after a fault right at the fragile row. The failure shows
// when the job is complete.
func (b batch) spec() Spec {
	var unconfirmed, damaged bool
	var violation error
	job := func(ctx context.Context, p *Process) error {
		for row := 1; row <= b.rows; row++ {
			err := p.Effect(fmt.Sprint("write row ", row), func() error {
				damaged = damaged || unconfirmed
				unconfirmed = row == b.fragile
				if damaged && row == b.rows {
					violation = fmt.Errorf("one of %d rows is damaged", b.rows)
				}
				return nil
			})
			if err := errors.Join(err, ctx.Err()); err != nil {
				return err
			}
			unconfirmed = false
			time.Sleep(b.pace)
		}
		return nil
	}
	return Spec{
		Faults: []Fault{b.fault},
		Always: func() error { return violation },
		Start: func(ctx context.Context, p *Process) (err error) {
			if b.poller {
				p.Go(func() { repeat(ctx, func() error { return p.Effect("poll", func() error { return nil }) }) })
			}
			task := func(ctx context.Context, _ *simba.Term) error { return job(ctx, p) }
			if b.cron == "" {
				_, err = p.Once(ctx, "batch", "key", task)
			} else {
				_, err = p.Schedule("batch", simba.Cron(b.cron, "UTC"), task, simba.Retry(3, time.Second))
			}
			return err
		},
	}
}

func (b batch) setup(*rapid.T) Spec { return b.spec() }

func TestSweepFindsASingleFaultAnywhere(t *testing.T) {
	batches := map[string]batch{
		"last row":        {rows: 50, fragile: 50, fault: Crash},
		"slow job":        {rows: 8, fragile: 6, fault: Crash, pace: 20 * time.Second},
		"beside a poller": {rows: 5, fragile: 4, fault: Crash, pace: 15 * time.Second, poller: true},
		"frequent job":    {rows: 10, fragile: 7, fault: Crash, cron: "* * * * *"},
		"nightly job":     {rows: 10, fragile: 7, fault: Crash, cron: "0 3 * * *"},
	}
	for _, fault := range []Fault{Pause, LostAnswer, Deploy, Outage} {
		batches[string(fault)] = batch{rows: 6, fragile: 4, fault: fault}
	}
	for row := 1; *thorough && row <= 50; row++ {
		batches[fmt.Sprint("row ", row)] = batch{rows: 50, fragile: row, fault: Crash}
	}
	for name, b := range batches {
		t.Run(name, func(t *testing.T) {
			s := runSweep(t, b.setup, minBudget)
			if s.story == nil || s.story.faults != 1 || !strings.Contains(s.story.failure, "damaged") {
				t.Errorf("want the damage after one fault, got %v, %v", s.story, s.fatal)
			}
		})
	}
}

func TestFailureOfTheSweepShrinksItsDraws(t *testing.T) {
	setRapid(t, "nofailfile", true)
	setRapid(t, "seed", 1)
	got := check(t, func(rt *rapid.T) Spec {
		return batch{rows: pick(rt, []int{0, 5, 8, 12}), fragile: 5, fault: Crash}.spec()
	}).problem()
	if !strings.Contains(got, "one of 5 rows") || !strings.Contains(got, "-rapid.seed=") {
		t.Errorf("want the fewest rows and a seed, got %s", got)
	}
}

func TestSweepSaysWhatItHasCovered(t *testing.T) {
	const budget = 4
	for want, setup := range map[string]func(*rapid.T) Spec{
		"at all 3 effects, in 6 runs":                                     batch{rows: 3, fault: Crash}.setup,
		"at 4 of 9 effects, in 8 runs; that is not all: -rapid.checks=9 ": batch{rows: 9, fault: Crash}.setup,
		"more effects after these":                                        batch{poller: true, fault: Crash}.setup,
		"the values that the test draws": func(rt *rapid.T) Spec {
			return batch{rows: rapid.IntRange(1, 3).Draw(rt, "rows"), fault: Crash}.spec()
		},
		"had no effect": func(rt *rapid.T) Spec {
			rt.SkipNow()
			return Spec{}
		},
	} {
		if got := runSweep(t, setup, budget).summary(budget); !strings.Contains(got, want) {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

func TestSampleKeepsEndsAndRareKinds(t *testing.T) {
	var effects []surveyedEffect
	for i := range 1000 {
		effects = append(effects, surveyedEffect{what: fmt.Sprint("poll ", i)})
		if i%20 == 10 {
			effects = append(effects, surveyedEffect{what: fmt.Sprint("row ", i)})
		}
	}
	chosen := sample(targetsOf(plan{}, effects), minBudget)
	counts := make(map[string]int)
	for _, target := range chosen {
		counts[target.kind]++
	}
	if counts["row "] != 50 || counts["poll "] != 50 || chosen[0].skip != 0 || chosen[99].skip != 999 {
		t.Errorf("got %v, want all 50 rows, and 50 polls with the first and the last", counts)
	}
}
