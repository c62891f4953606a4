package simbatest

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"pgregory.net/rapid"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/internal/testkit/testtier"
	"github.com/simba-go/simba/simbatest/internal/resource"
)

var thorough = flag.Bool("thorough", false, "find and shrink each bug with 10 seeds, run 10,000 cases of each corrected service, and repeat each history 100 times")

// setRapid sets a flag of rapid for one test.
func setRapid(t *testing.T, name string, value any) {
	f := flag.Lookup("rapid." + name).Value
	old := f.String()
	t.Cleanup(func() { f.Set(old) })
	if err := f.Set(fmt.Sprint(value)); err != nil {
		t.Fatal(err)
	}
}

// find runs 100 cases from a seed.
func find(t *testing.T, seed int, spec func() Spec) *report { return findIn(t, seed, 100, spec) }

func findIn(t *testing.T, seed, cases int, spec func() Spec) *report {
	setRapid(t, "nofailfile", true)
	setRapid(t, "seed", seed*1_000_003)
	setRapid(t, "checks", map[bool]int{false: cases, true: 5 * cases}[testing.Short()]) // rapid divides by 5 with -short
	return checkWithBudget(t, func(*rapid.T) Spec { return spec() }, budgetOr(4))
}

// budgetOr returns the budget that users have with -thorough, and otherwise a cheaper one.
func budgetOr(effects int) budget {
	if *thorough {
		return usualBudget
	}
	return budget{first: effects, surveyed: maxFinite}
}

var usualBudget = newBudget(defaultCases, false)

func TestCheckFindsTypicalBugs(t *testing.T) {
	seeds := 10 // and as much time for shrinking as a user has
	if !*thorough {
		seeds = 1
		setRapid(t, "shrinktime", time.Nanosecond) // TestStoryAndTimeline shrinks one bug in any case
	}
	for name, service := range services {
		t.Run(name, func(t *testing.T) {
			var faults []int
			for seed := 1; seed <= seeds; seed++ {
				r := find(t, seed, func() Spec { return service(true) })
				if r.story == nil {
					continue
				}
				if *thorough && r.story.faults > 6 || !strings.Contains(r.story.failure, "violated") || strings.Contains(r.problem(), "did not repeat") {
					t.Errorf("want a violation that repeats, with at most 6 faults: %s", r.problem())
				} else if faults == nil {
					t.Log(r.problem())
				}
				faults = append(faults, r.story.faults)
			}
			t.Logf("found with %d of %d seeds; faults after shrinking: %v", len(faults), seeds, faults)
			if 10*len(faults) < 9*seeds {
				t.Error("want 9 of 10 seeds")
			}
		})
	}
}

func TestCheckPassesCorrectedServices(t *testing.T) {
	if checks := flag.Lookup("rapid.checks"); checks.Value.String() == checks.DefValue {
		setRapid(t, "checks", map[bool]int{false: 20, true: 10_000}[*thorough])
	}
	for name, service := range services {
		t.Run(name, func(t *testing.T) {
			setup := func(*rapid.T) Spec { return service(false) }
			if problem := checkWithBudget(t, setup, budgetOr(1)).problem(); problem != "" {
				t.Error(problem)
			}
		})
	}
}

// busyService has several goroutines in each process that contend for locks, and a schedule.
func busyService(bool) Spec {
	var kv KV[int]
	return Spec{
		Start: func(ctx context.Context, p *Process) error {
			count := func(_ context.Context, t *simba.Term) error {
				return increment(kv.Fenced(p, t.Name(), t.Token()), t.Name())
			}
			for _, name := range []string{"x", "x", "y"} {
				p.Go(func() {
					for ; ctx.Err() == nil; time.Sleep(7 * time.Second) {
						p.WithLock(ctx, name, count)
					}
				})
			}
			_, err := p.Schedule("z", simba.Rate(10*time.Second), count, simba.Durable(), simba.Jitter(time.Second))
			return err
		},
		Always: counts(&kv, "x", "y", "z"),
	}
}

// twinService has partitions whose tickers have the same interval, and whose effects look alike.
func twinService(bool) Spec {
	return Spec{
		Start: func(_ context.Context, p *Process) error {
			_, err := p.Share("orders", 6, func(ctx context.Context, _ int, t *simba.Term) error {
				for ticks := time.Tick(7 * time.Second); ; {
					select {
					case <-ticks:
					case <-ctx.Done():
						return nil
					}
					if err := p.Effect("poll", func() error { return nil }); err != nil {
						return err
					}
					if err := t.SaveCheckpoint(ctx, []byte("offset")); err != nil {
						return err
					}
				}
			})
			return err
		},
		Always: func() error { return nil },
	}
}

// sharedBuffer has partitions that start their tickers after one answer of the store, and share a
// buffer within their process.
func sharedBuffer(bool) Spec {
	return Spec{
		Start: func(_ context.Context, p *Process) error {
			var last atomic.Int64
			_, err := p.Share("orders", 4, func(ctx context.Context, partition int, t *simba.Term) error {
				if _, err := t.LoadCheckpoint(ctx); err != nil {
					return err
				}
				return repeat(ctx, func() error {
					return p.Effect(fmt.Sprint("write after ", last.Swap(int64(partition))), func() error { return nil })
				})
			})
			return err
		},
		Always: func() error { return nil },
	}
}

func TestSameSeedSameHistory(t *testing.T) {
	testtier.Long(t)
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(0))
	runs := 4
	if *thorough {
		runs = 100
	}
	plans := rapid.Custom(func(t *rapid.T) plan { return drawPlan(t, Spec{Faults: allFaults}) })
	for i, service := range []func(bool) Spec{unfencedWrite, checkThenAct, wrongToken, busyService, twinService, sharedBuffer} {
		for seed := range 5 {
			var first *story
			for run := range runs {
				runtime.GOMAXPROCS([]int{1, 8}[run%2])
				var s *story
				synctest.Test(t, func(*testing.T) { s = runTrial(service(false), plans.Example(seed), newEnvironment()) })
				if first == nil {
					first = s
				}
				if s.effects == 0 || s.failure != "" || !slices.Equal(s.entries, first.entries) {
					t.Fatalf("service %d, seed %d, run %d:\n%v\nwant effects, no failure, and the first history:\n%v", i, seed, run, s, first)
				}
			}
		}
	}
}

func TestCheckExplainsWrongTests(t *testing.T) {
	holds := func() error { return nil }
	idle := func(context.Context, *Process) error { return nil }
	for want, spec := range map[string]Spec{
		"no function Start":            {Always: holds},
		"no property":                  {Start: idle},
		"27 processes":                 {Start: idle, Always: holds, Processes: 27},
		`the faults ["flood"]`:         {Start: idle, Always: holds, Faults: []Fault{"flood"}},
		"the period -1s":               {Start: idle, Always: holds, Period: -time.Second},
		"invalid parameters":           {Start: idle, Always: holds, Options: []simba.Option{simba.WithLease(-1)}},
		"had no effect":                {Start: idle, Always: holds, Processes: 1},
		"without a fault: no config":   {Start: func(context.Context, *Process) error { return errors.New("no config") }, Always: holds},
		"Check injects the faults":     {Start: func(_ context.Context, p *Process) error { p.Crash(); return nil }, Always: holds},
		"panics: a bug in the task":    {Start: leader(func(context.Context, *Process, *simba.Term) error { panic("a bug in the task") }), Always: holds},
		"panic: a bug in the property": {Start: idle, Always: func() error { panic("a bug in the property") }},
	} {
		if got := find(t, 1, func() Spec { return spec }).problem(); !strings.Contains(got, want) {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

// The stuck case never ends, so it runs in a child process.
func TestCheckNamesAContendedMutex(t *testing.T) {
	const child = "SIMBATEST_STUCK_CHILD"
	if os.Getenv(child) != "" {
		Check(t, func(*rapid.T) Spec {
			var mu sync.Mutex
			return Spec{Always: func() error { return nil }, Start: func(_ context.Context, p *Process) error {
				mu.Lock()
				defer mu.Unlock()
				return p.Effect("write", func() error { return nil })
			}}
		})
		return
	}
	cmd := exec.CommandContext(t.Context(), os.Args[0], "-test.run=^"+t.Name()+"$")
	cmd.Env = append(os.Environ(), child+"=1")
	out, err := cmd.CombinedOutput()
	if got := string(out); err == nil || !strings.Contains(got, "waits for a mutex") || !strings.Contains(got, "simbatest/check_test.go:") {
		t.Errorf("want a failure with the cause and its place, got %v:\n%s", err, got)
	}
}

// Without a Period, faults still meet the runs of a schedule whose interval is many leases.
func TestCheckWaitsForASchedule(t *testing.T) {
	setRapid(t, "shrinktime", time.Nanosecond)
	r := find(t, 1, func() Spec {
		var kv KV[int]
		return Spec{Always: counts(&kv, "n"), Start: func(_ context.Context, p *Process) error {
			_, err := p.Schedule("report", simba.Cron("*/3 * * * *", "UTC"), func(context.Context, *simba.Term) error {
				return increment(kv.Unfenced(p), "n")
			})
			return err
		}}
	})
	if got := r.problem(); !strings.Contains(got, "Always is violated") {
		t.Errorf("got %q, want a violation", got)
	}
}

// A property may fail through rapid's T, and a fake may draw from it.
func TestCheckWithRapidsMethods(t *testing.T) {
	setRapid(t, "shrinktime", time.Nanosecond)
	setRapid(t, "nofailfile", true)
	for want, fail := range map[string]func(*rapid.T){
		"the test fails: too large": func(t *rapid.T) { t.Fatal("too large") },
		"has reported an error":     func(t *rapid.T) { t.Error("too large") },
	} {
		got := check(t, func(t *rapid.T) Spec {
			sum := 0
			return Spec{
				Start: func(_ context.Context, p *Process) error {
					return p.Effect("add", func() error { sum += rapid.IntRange(0, 100).Draw(t, "amount"); return nil })
				},
				Always: func() error {
					if sum > 10 {
						fail(t)
					}
					return nil
				},
			}
		}).problem()
		if !strings.Contains(got, want) || strings.Contains(got, "did not repeat") {
			t.Errorf("want %q in a story that repeats, got %s", want, got)
		}
	}
}

func TestStoryShowsCheckpoints(t *testing.T) {
	setRapid(t, "shrinktime", time.Nanosecond)
	got := find(t, 1, func() Spec {
		return Spec{
			Start: leader(func(ctx context.Context, _ *Process, t *simba.Term) error {
				return t.SaveCheckpoint(ctx, []byte("41"))
			}),
			Faults:     []Fault{Drift},
			Eventually: func() error { return errors.New("nothing is done") },
		}
	}).problem()
	if want := `saves the checkpoint "41" of "job"`; !strings.Contains(got, want) {
		t.Errorf("%q is missing in:\n%s", want, got)
	}
}

func TestStoryShowsKeysAndTheirRecords(t *testing.T) {
	for keep, record := range map[time.Duration]string{0: "as complete\n", time.Hour: "as complete, for 1h0m0s\n"} {
		synctest.Test(t, func(t *testing.T) {
			got := runTrial(Spec{Start: func(ctx context.Context, p *Process) error {
				_, err := p.OnceWith(ctx, "mail", "order 17", simba.OnceOptions{Keep: keep}, func(context.Context, *simba.Term) error { return nil })
				return err
			}}, plan{processes: 2}, newEnvironment()).String()
			const key = `the key "order 17" of "mail" `
			if !strings.Contains(got, "wins "+key) || strings.Count(got, "records "+key+record) != 1 {
				t.Errorf("want the key and one record in:\n%s", got)
			}
		})
	}
}

func TestStoryAndTimeline(t *testing.T) {
	folder := filepath.Join(t.TempDir(), "new")
	t.Setenv(timelineVar, folder)
	setRapid(t, "shrinktime", time.Hour)
	r := find(t, 1, func() Spec { return checkThenAct(true) })
	got := r.problem()
	if r.story == nil || r.story.faults != 1 {
		t.Fatalf("want a story with one fault: %s", got)
	}
	for _, want := range []string{`wins "seat" with token 2`, "FAULT 1: is paused", `its term of "seat" expires`, "update tickets -> 2", "Always is violated: the seat", "go test -run '^TestStoryAndTimeline$' -rapid.seed="} {
		if !strings.Contains(got, want) {
			t.Errorf("%q is missing in:\n%s", want, got)
		}
	}
	if page, err := os.ReadFile(filepath.Join(folder, t.Name()+".html")); err != nil || !strings.Contains(string(page), "FAULT 1") {
		t.Errorf("the timeline does not show the fault: %v", err)
	}
}

// By hand, too, a pause blocks an effect, and a crash between two effects prevents the second.
func TestEffectsInACluster(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		rapid.SyncTest(t, func(t *rapid.T) {
			var kv KV[int]
			p := NewCluster(t, nil).Start("a")
			p.Pause()
			p.Go(func() {
				kv.Unfenced(p).Put("n", 1)
				p.Crash()
				kv.Unfenced(p).Put("n", 2)
			})
			time.Sleep(time.Duration(rapid.IntRange(1, 30).Draw(t, "pause")) * time.Second)
			if n := kv.Value("n"); n != 0 {
				t.Errorf("the paused process has written %d", n)
			}
			p.Resume()
			time.Sleep(time.Minute)
			if got := kv.History("n"); !slices.Equal(got, []int{1}) {
				t.Errorf("the process has written %v, want only the value before its crash", got)
			}
		})
	})
}

// The longest plans shrink as quickly as others, so a slow service also gets a short story in time.
func TestLongestPlanShrinksQuickly(t *testing.T) {
	setRapid(t, "nofailfile", true)
	setRapid(t, "seed", 1)
	setRapid(t, "checks", 1000)
	setRapid(t, "shrinktime", time.Hour)
	var needed []step // for the failure: one from the middle of the first longest plan
	longFailures := 0
	rapid.Check(&report{TB: t}, func(rt *rapid.T) {
		steps := drawPlan(rt, Spec{Faults: allFaults}).steps
		if needed == nil && len(steps) == maxSteps {
			needed = steps[6:7]
		}
		if needed != nil && slices.Contains(steps, needed[0]) {
			if len(steps) > 6 {
				longFailures++
			}
			rt.FailNow()
		}
	})
	if needed == nil || longFailures > 100 {
		t.Errorf("rapid has run %d plans with more than 6 steps, want 1 to 100", longFailures)
	}
}

func newEnvironment() environment { return environment{new(atomic.Uint64), new(resource.Case)} }
