package api_test

import (
	"context"
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/simba-go/simba"
)

const nestedWarning = "has waited for a minute within a lock"

// lockForm holds name in one of the ways that a client offers, and calls work with the context for
// the work.
type lockForm func(ctx context.Context, c *simba.Client, name string, work func(context.Context) error) error

var lockForms = map[string]lockForm{
	"WithLock": withLock,
	"Lock":     underLockContext,
	"LockAll": func(ctx context.Context, c *simba.Client, name string, work func(context.Context) error) error {
		locks, err := c.LockAll(ctx, name+"-too", name)
		if err != nil {
			return err
		}
		defer locks.Release(ctx)
		return work(locks.Terms()[0].Context())
	},
	"WithPermit": func(ctx context.Context, c *simba.Client, name string, work func(context.Context) error) error {
		return c.Semaphore(name, 1).WithPermit(ctx, func(ctx context.Context, _ int, _ *simba.Term) error { return work(ctx) })
	},
	"Unordered": func(ctx context.Context, c *simba.Client, name string, work func(context.Context) error) error {
		return c.Semaphore(name, 1).Unordered().WithPermit(ctx, func(ctx context.Context, _ int, _ *simba.Term) error { return work(ctx) })
	},
	"writer": func(ctx context.Context, c *simba.Client, name string, work func(context.Context) error) error {
		return c.RWLock(name).WithLock(ctx, asTask(work))
	},
	"RLock": func(ctx context.Context, c *simba.Client, name string, work func(context.Context) error) error {
		l, err := c.RWLock(name).RLock(ctx)
		if err != nil {
			return err
		}
		defer l.Release(ctx)
		return work(l.Context())
	},
}

func withLock(ctx context.Context, c *simba.Client, name string, work func(context.Context) error) error {
	return c.WithLock(ctx, name, asTask(work))
}

func underLockContext(ctx context.Context, c *simba.Client, name string, work func(context.Context) error) error {
	l, err := c.Lock(ctx, name)
	if err != nil {
		return err
	}
	defer l.Release(ctx)
	return work(l.Context())
}

func asTask(work func(context.Context) error) simba.TaskFunc {
	return func(ctx context.Context, _ *simba.Term) error { return work(ctx) }
}

func sleeping(d time.Duration) func(context.Context) error {
	return func(context.Context) error { time.Sleep(d); return nil }
}

// startLogging starts a process, and returns a function for its warnings about nested waits.
func (env *testEnv) startLogging(label string) (p *process, warnings func() []string) {
	log := new(logBuffer)
	return env.start(simba.WithLabel(label), simba.WithLogger(log.logger(slog.LevelWarn))), func() (lines []string) {
		env.wait()
		for line := range strings.Lines(log.String()) {
			if strings.Contains(line, nestedWarning) {
				lines = append(lines, line)
			}
		}
		return lines
	}
}

func wantOneWarning(t *testing.T, warnings []string, text string) {
	t.Helper()
	if len(warnings) != 1 || !strings.Contains(warnings[0], text) {
		t.Errorf("the warnings are %q, want one with %s", warnings, text)
	}
}

func TestNestedWaitWarnsOnceAndContinues(t *testing.T) {
	test := func(outer, inner, holder string) {
		t.Run(outer+" around "+inner, func(t *testing.T) {
			virtualTime(t, func(t *testing.T, env *testEnv) {
				p, warnings := env.startLogging("waiter")
				other := env.start(simba.WithLabel("other"))
				go lockForms[holder](t.Context(), other.Client, "inner", sleeping(150*time.Second))
				time.Sleep(time.Second)
				result := async(func() error {
					return lockForms[outer](t.Context(), p.Client, "outer", func(ctx context.Context) error {
						return lockForms[inner](ctx, p.Client, "inner", sleeping(0))
					})
				})
				time.Sleep(59 * time.Second)
				if early := warnings(); early != nil {
					t.Errorf("after 59 s: %q", early)
				}
				time.Sleep(2 * time.Second)
				want := "name=inner within=outer holder=other"
				if outer == "LockAll" {
					want = "name=inner within=outer,outer-too holder=other"
				}
				wantOneWarning(t, warnings(), want)
				if err := within(t, 2*time.Minute, "the inner lock", result); err != nil {
					t.Error(err)
				}
				wantOneWarning(t, warnings(), want)
			})
		})
	}
	for form := range lockForms {
		test(form, "WithLock", "Lock")
	}
	for inner, holder := range map[string]string{
		"Lock": "Lock", "LockAll": "Lock", "WithPermit": "WithPermit", "Unordered": "Unordered", "writer": "RLock", "RLock": "writer",
	} {
		test("WithLock", inner, holder)
	}
}

func TestEachSideOfDeadlockWarns(t *testing.T) {
	for _, processes := range []int{1, 2} {
		virtualTime(t, func(t *testing.T, env *testEnv) {
			a, warningsOfA := env.startLogging("a")
			b, warningsOfB := env.startLogging("b")
			if processes == 1 {
				b = a
			}
			transfer := func(p *process, from, to string, pause time.Duration) {
				withLock(t.Context(), p.Client, from, func(ctx context.Context) error {
					time.Sleep(pause)
					return withLock(ctx, p.Client, to, sleeping(0))
				})
			}
			go transfer(a, "x", "y", time.Second)
			go transfer(b, "y", "x", 20*time.Second)
			time.Sleep(79 * time.Second)
			wantOneWarning(t, append(warningsOfA(), warningsOfB()...), "name=y within=x holder="+"ab"[processes-1:processes])
			time.Sleep(3 * time.Second)
			if both := append(warningsOfA(), warningsOfB()...); len(both) != 2 || !strings.Contains(both[1], "name=x within=y holder=a") {
				t.Errorf("the warnings are %q, want a second one about x", both)
			}
		})
	}
}

func TestWaitForOwnLockWarns(t *testing.T) {
	virtualTime(t, func(t *testing.T, env *testEnv) {
		p, warnings := env.startLogging("self")
		go withLock(t.Context(), p.Client, "x", func(ctx context.Context) error {
			return withLock(ctx, p.Client, "x", sleeping(0))
		})
		time.Sleep(61 * time.Second)
		wantOneWarning(t, warnings(), "name=x within=x holder=self")
	})
}

// The warning names the locks beyond an election, and comes even if the store does not name the holder.
func TestNestedWarningNamesEachOuterLock(t *testing.T) {
	virtualTime(t, func(t *testing.T, env *testEnv) {
		p, warnings := env.startLogging("waiter")
		must(env.start().Lock(t.Context(), "inner"))
		p.store.inject(hang, opInspect)
		go withLock(t.Context(), p.Client, "a", func(ctx context.Context) error {
			return underLockContext(ctx, p.Client, "b", func(ctx context.Context) error {
				return p.Lead(ctx, "election", asTask(func(ctx context.Context) error {
					return withLock(ctx, p.Client, "inner", sleeping(0))
				}))
			})
		})
		time.Sleep(70 * time.Second)
		wantOneWarning(t, warnings(), "name=inner within=a,b err=")
	})
}

func TestOtherWaitsDoNotWarn(t *testing.T) {
	type work = func(context.Context) error
	for name, call := range map[string]func(ctx context.Context, c *simba.Client, wait work){
		"outside of a lock": func(ctx context.Context, _ *simba.Client, wait work) { wait(ctx) },
		"in a task":         func(_ context.Context, c *simba.Client, wait work) { must(c.Run("task", asTask(wait))) },
		"with the term of a task": func(_ context.Context, c *simba.Client, wait work) {
			must(c.Run("task", func(_ context.Context, t *simba.Term) error { return wait(t.Context()) }))
		},
		"in a run with a permit": func(_ context.Context, c *simba.Client, wait work) {
			must(c.Schedule("job", simba.Rate(time.Second), asTask(wait), simba.LimitRuns("vendor", 1)))
		},
		"in a key": func(ctx context.Context, c *simba.Client, wait work) { c.Once(ctx, "keys", "a", asTask(wait)) },
		"after the release": func(ctx context.Context, c *simba.Client, wait work) {
			withLock(ctx, c, "outer", func(ctx context.Context) error {
				go wait(context.WithoutCancel(ctx))
				time.Sleep(30 * time.Second)
				return nil
			})
		},
		"for less than a minute each": func(ctx context.Context, c *simba.Client, wait work) {
			withLock(ctx, c, "outer", func(ctx context.Context) error {
				for ctx.Err() == nil {
					brief, cancel := context.WithTimeout(ctx, 59*time.Second)
					wait(brief)
					cancel()
				}
				return nil
			})
		},
	} {
		t.Run(name, func(t *testing.T) {
			virtualTime(t, func(t *testing.T, env *testEnv) {
				c, log := must(env.open(t.Context(), env.store)), new(logBuffer)
				defer c.Close(t.Context())
				must(c.Lock(t.Context(), "inner"))
				waiter := must(env.open(t.Context(), env.store, simba.WithLogger(log.logger(slog.LevelWarn))))
				defer waiter.Close(t.Context())
				var waits textLog
				go call(t.Context(), waiter, func(ctx context.Context) error {
					waits.add("wait")
					return withLock(ctx, waiter, "inner", sleeping(0))
				})
				time.Sleep(150 * time.Second)
				if waits.String() == "" || strings.Contains(log.String(), nestedWarning) {
					t.Errorf("the calls are %q, and the log has:\n%s", &waits, log)
				}
			})
		})
	}
}

func TestFreeNestedLockCostsNoMore(t *testing.T) {
	virtualTime(t, func(t *testing.T, env *testEnv) {
		p := env.start()
		outer := must(p.Lock(t.Context(), "outer"))
		allocations := func(ctx context.Context) float64 {
			return testing.AllocsPerRun(300, func() { must(p.Lock(ctx, "inner")).Release(ctx) })
		}
		allocations(t.Context()) // small tokens need fewer
		plain, nested := allocations(t.Context()), allocations(outer.Context())
		time.Sleep(2 * time.Minute)
		if reads := p.store.count(opInspect); reads > 0 || nested > plain+1 { // the race detector varies the count
			t.Errorf("%d reads of holders, and %v allocations instead of %v", reads, nested, plain)
		}
	})
}

func BenchmarkNestedLock(b *testing.B) {
	c := openForBenchmark(b)
	ctx := must(c.Lock(b.Context(), "outer")).Context()
	b.ReportAllocs()
	for b.Loop() {
		if err := must(c.Lock(ctx, "n")).Release(ctx); err != nil {
			b.Fatal(err)
		}
	}
}

// Each job holds its user's lock, and waits for a permit. The queue is long, but it moves.
func TestNestedWaitsForOneNameWarnOnceAMinute(t *testing.T) {
	virtualTime(t, func(t *testing.T, env *testEnv) {
		const jobs, served = 30, 7 // in the first minute
		p, warnings := env.startLogging("queue")
		for user := range jobs {
			go withLock(t.Context(), p.Client, fmt.Sprint("user-", user), func(ctx context.Context) error {
				return lockForms["WithPermit"](ctx, p.Client, "vendor", sleeping(9*time.Second))
			})
		}
		time.Sleep(119 * time.Second)
		wantOneWarning(t, warnings(), fmt.Sprint("suppressed=", jobs-served-1))
		time.Sleep(10 * time.Minute)
		if all := warnings(); len(all) != 4 {
			t.Errorf("a queue of four and a half minutes has logged %q, want a warning each minute", all)
		}
	})
}

func TestDeadlockIsNamedAfterOtherWaitsForItsName(t *testing.T) {
	virtualTime(t, func(t *testing.T, env *testEnv) {
		p, warnings := env.startLogging("self")
		waitForX := func(ctx context.Context) error { return withLock(ctx, p.Client, "x", sleeping(0)) }
		go withLock(t.Context(), p.Client, "x", func(ctx context.Context) error {
			time.Sleep(30 * time.Second)
			return waitForX(ctx)
		})
		env.wait()
		for i := range 5 {
			go withLock(t.Context(), p.Client, fmt.Sprint("bystander-", i), waitForX)
		}
		time.Sleep(119 * time.Second)
		wantOneWarning(t, warnings(), "name=x within=bystander")
		time.Sleep(2 * time.Second)
		wantOneWarning(t, warnings()[1:], "name=x within=x")
		wantOneWarning(t, warnings()[1:], "suppressed=1")
	})
}

func TestBothSidesOfADeadlockAreNamedBeforeBystanders(t *testing.T) {
	virtualTime(t, func(t *testing.T, env *testEnv) {
		p, warnings := env.startLogging("self")
		nest := func(outer, inner string, pause time.Duration) {
			withLock(t.Context(), p.Client, outer, func(ctx context.Context) error {
				time.Sleep(pause)
				return withLock(ctx, p.Client, inner, sleeping(0))
			})
		}
		go nest("x", "y", 30*time.Second)
		go nest("y", "x", 30*time.Second)
		env.wait()
		for i := range 5 {
			go nest(fmt.Sprint("bystander-", i), "x", 0)
		}
		time.Sleep(121 * time.Second)
		log := strings.Join(warnings(), "")
		for _, side := range []string{"name=y within=x", "name=x within=y"} {
			if !strings.Contains(log, side) {
				t.Errorf("the log lacks %s:\n%s", side, log)
			}
		}
	})
}
