package simbatest

import (
	"context"
	"errors"
	"fmt"
	"slices"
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

func runSweep(t *testing.T, setup func(*rapid.T) Spec, b budget) *sweep {
	s := openSweep(t, setup, b)
	s.finish()
	return s
}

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
			s := runSweep(t, b.setup, usualBudget)
			if s.story == nil || s.story.faults != 1 || !strings.Contains(s.story.failure, "damaged") {
				t.Errorf("want the damage after one fault, got %v, %v", s.story, s.fatal)
			}
		})
	}
}

func TestFailureOfTheSweepShrinksItsDraws(t *testing.T) {
	setRapid(t, "nofailfile", true)
	setRapid(t, "seed", 1)
	setup := func(rt *rapid.T) Spec {
		return batch{rows: pick(rt, []int{0, 5, 8, 12}), fragile: 5, fault: Crash}.spec()
	}
	got := runRapid(t, setup, runSweep(t, setup, usualBudget)).problem()
	if !strings.Contains(got, "one of 5 rows") || !strings.Contains(got, "-rapid.seed=") {
		t.Errorf("want the fewest rows and a seed, got %s", got)
	}
}

func TestSweepSaysWhatItHasCovered(t *testing.T) {
	for want, setup := range map[string]func(*rapid.T) Spec{
		"3 effects in that time.\nIn 6 runs, tried each single fault at 3 of them.":                 batch{rows: 3, fault: Crash}.setup,
		"In 8 runs, tried each single fault at 4 of them.\nTo try the rest, use -rapid.checks=120 ": batch{rows: 120, fault: Crash}.setup,
		"for 1m15s of virtual time. To reach later work, raise Spec.Period.\nIt had 1 effect in":    batch{rows: 2, pace: 4 * time.Minute, fault: Crash}.setup,
		"Its effects did not end": batch{poller: true, fault: Crash}.setup,
		"the values that the test draws": func(rt *rapid.T) Spec {
			return batch{rows: rapid.IntRange(1, 3).Draw(rt, "rows"), fault: Crash}.spec()
		},
		"had no effect": func(rt *rapid.T) Spec {
			rt.SkipNow()
			return Spec{}
		},
	} {
		if got := runSweep(t, setup, budget{first: 4, surveyed: maxFinite}).summary(); !strings.Contains(got, want) {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

func TestRankKeepsEndsAndRareKinds(t *testing.T) {
	var effects []surveyedEffect
	for i := range 1000 {
		effects = append(effects, surveyedEffect{what: fmt.Sprint("poll ", i)})
		if i%20 == 10 {
			effects = append(effects, surveyedEffect{what: fmt.Sprint("row ", i)})
		}
	}
	targets := targetsOf(plan{}, effects)
	rank(targets)
	chosen := targets[:100]
	counts := make(map[string]int)
	for _, target := range chosen {
		counts[target.kind]++
	}
	if counts["row "] != 50 || counts["poll "] != 50 || chosen[0].skip != 0 || chosen[3].skip != 999 {
		t.Errorf("got %v, want all 50 rows, and 50 polls with the first and the last", counts)
	}
}

func TestBudgetRequiresFiniteWork(t *testing.T) {
	for _, c := range []struct {
		checks, rows, polls int
		short               bool
		want                int
	}{
		{checks: 100, rows: 100, want: 100},
		{checks: 100, rows: 50, polls: 200, want: 50},
		{checks: 100, rows: 500},
		{checks: 100, rows: 50, short: true},
		{checks: 150, polls: 200, want: 150},
	} {
		targets := append(make([]target, c.rows), slices.Repeat([]target{{endless: true}}, c.polls)...)
		newBudget(c.checks, c.short).require(targets)
		if got := len(slices.DeleteFunc(targets, func(t target) bool { return !t.required })); got != c.want {
			t.Errorf("%+v: %d effects get each fault", c, got)
		}
	}
}

func TestSweepOfAnEndlessServiceIsShortAndRepeats(t *testing.T) {
	setup := func(*rapid.T) Spec { return unfencedWrite(false) }
	first := runSweep(t, setup, newBudget(defaultCases, true))
	runs := 0
	for _, target := range first.targets {
		runs += target.tried
	}
	if runs < 6 || runs > 40 {
		t.Errorf("want 6 to 40 runs beside the 20 cases of -short: %s", first.summary())
	}
	if second := runSweep(t, setup, first.budget); second.spent != first.spent {
		t.Errorf("one sweep has counted %d events, and the next one %d", first.spent, second.spent)
	}
}

func TestRepetitionsGetFaultsLast(t *testing.T) {
	var effects []surveyedEffect
	for _, what := range []string{"put 1 = 1", "put 1 = 2", "put 2 = 1", "put 1 = done", "put 1 = 3"} {
		effects = append(effects, surveyedEffect{what: what})
	}
	targets := targetsOf(plan{}, effects)
	rank(targets)
	probes := probesOf(targets, singleFaults)
	if got, want := slices.IndexFunc(probes, func(p probe) bool { return p.skip == 1 }), 4*len(singleFaults); got != want {
		t.Errorf("the repeated write gets run %d, want %d", got, want)
	}
}

func TestRandomCasesComeBeforeMostOfTheSweep(t *testing.T) {
	setRapid(t, "nofailfile", true)
	setRapid(t, "shrinktime", time.Nanosecond)
	setRapid(t, "seed", 1)
	cases := 0
	r := checkWithBudget(t, func(*rapid.T) Spec {
		cases++
		spec := batch{rows: 50, fault: Crash}.spec()
		start := spec.Start
		spec.Start = func(ctx context.Context, p *Process) error {
			if p.Name() == "c" {
				time.Sleep(time.Second)
				panic("only random cases have three processes")
			}
			return start(ctx, p)
		}
		return spec
	}, usualBudget)
	if r.story == nil || cases > 30 {
		t.Errorf("got %q after %d cases, want a failure within 30", r.problem(), cases)
	}
}

func TestSweepContinuesAfterTheRandomCases(t *testing.T) {
	setRapid(t, "nofailfile", true)
	setRapid(t, "checks", 5)
	r := checkWithBudget(t, batch{rows: 50, fragile: 50, fault: Crash}.setup, usualBudget)
	if got := r.problem(); !strings.Contains(got, "damaged") || strings.Contains(got, "did not repeat") {
		t.Errorf("got %q, want damage that repeats", got)
	}
}
