package api_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/simba-go/simba"
)

// releaseWait is how long Close waits for the Release of a lock.
const releaseWait = 3 * time.Second

// cancelledWork starts each kind of function that has a term, under the name "deaf".
func cancelledWork(yield func(string, func(*process, simba.TaskFunc)) bool) {
	for kind, start := range ignoringWork {
		if kind != "OnRevoked" && !yield(kind, start) {
			return
		}
	}
	yield("partition", func(p *process, fn simba.TaskFunc) { must(p.Share("deaf", 1, forEachPartition(fn))) })
}

func TestCloseWaitsForACleanupWhileItsTermLasts(t *testing.T) {
	for kind, start := range cancelledWork {
		for _, takes := range []time.Duration{interval - time.Millisecond, interval, 6 * time.Second, 9 * time.Second} {
			t.Run(fmt.Sprint(kind, "/", takes), func(t *testing.T) {
				virtualTime(t, func(t *testing.T, env *testEnv) {
					p := env.start()
					var flushed atomic.Bool
					start(p, func(ctx context.Context, term *simba.Term) error {
						<-ctx.Done()
						time.Sleep(takes)
						flushed.Store(term.Valid())
						return ctx.Err()
					})
					time.Sleep(time.Minute)
					p.store.inject(delayReply(10 * time.Millisecond))
					began := time.Now()
					err := p.Close(canceledContext)
					if took := time.Since(began); err != nil || !flushed.Load() || took > takes+time.Second {
						t.Errorf("Close returned %v after %v; flushed: %v", err, took, flushed.Load())
					}
				})
			})
		}
	}
}

func TestCloseStopsWaitingWithTheTerm(t *testing.T) {
	for kind, start := range cancelledWork {
		t.Run(kind, func(t *testing.T) {
			virtualTime(t, func(t *testing.T, env *testEnv) {
				p := env.start()
				defer closeForGood(t, p)
				promised := make(chan time.Duration, 1)
				start(p, func(ctx context.Context, term *simba.Term) error {
					<-ctx.Done()
					promised <- term.Remaining()
					return sleepAnHour(ctx, term)
				})
				time.Sleep(time.Minute + time.Second)
				began := time.Now()
				err := p.Close(canceledContext)
				if took, least := time.Since(began), <-promised; err == nil || took < least || took > lease {
					t.Errorf("Close returned %v after %v, and the term had promised %v", err, took, least)
				}
			})
		})
	}
}

func TestDeadlineEndsTheWaitForACleanup(t *testing.T) {
	for _, deadline := range []time.Duration{2 * time.Second, 7 * time.Second} {
		virtualTime(t, func(t *testing.T, env *testEnv) {
			p := env.start()
			defer closeForGood(t, p)
			must(p.Run("deaf", sleepAnHour))
			env.wait()
			ctx, cancel := context.WithTimeout(t.Context(), deadline)
			cancel()
			began := time.Now()
			if err := p.Close(ctx); !strings.Contains(fmt.Sprint(err), `"deaf"`) || time.Since(began) != deadline {
				t.Errorf("Close returned %v after %v, want the name of the task after %v", err, time.Since(began), deadline)
			}
		})
	}
}

func TestDeadStoreGetsNoFurtherTime(t *testing.T) {
	obeys := returnsAfter(time.Hour, nil)
	for kind, start := range map[string]func(*process){
		"a task":      func(p *process) { must(p.Run("n", obeys)) },
		"a function":  func(p *process) { go p.WithLock(context.Background(), "n", obeys) },
		"a key":       func(p *process) { go p.Once(context.Background(), "n", "k", obeys) },
		"a held lock": func(p *process) { must(p.Lock(context.Background(), "n")) },
	} {
		t.Run(kind, func(t *testing.T) {
			virtualTime(t, func(t *testing.T, env *testEnv) {
				p := env.start()
				start(p)
				time.Sleep(time.Second)
				p.store.inject(p.store.ignoreContext)
				began := time.Now()
				if err := p.Close(canceledContext); err == nil || time.Since(began) != interval {
					t.Errorf("Close returned %v after %v, want an error after %v", err, time.Since(began), interval)
				}
			})
		})
	}
}

// After a late cleanup, Close waits for the release only if the last renewal has succeeded.
func TestStoreThatFailsRenewalsGetsNoTimeAfterACleanup(t *testing.T) {
	const takes = interval + 2*time.Second // a renewal fails meanwhile, and the term lasts longer
	virtualTime(t, func(t *testing.T, env *testEnv) {
		p := env.start()
		must(p.Run("n", func(ctx context.Context, _ *simba.Term) error {
			<-ctx.Done()
			time.Sleep(takes)
			return ctx.Err()
		}))
		time.Sleep(time.Second)
		p.store.inject(p.store.ignoreContext)
		p.store.inject(fail, opRenew)
		began := time.Now()
		if err := p.Close(canceledContext); err == nil || time.Since(began) != takes {
			t.Errorf("Close returned %v after %v, want an error after %v", err, time.Since(began), takes)
		}
	})
}

// heldLocks take each kind of lock that the program has to release.
var heldLocks = map[string]func(context.Context, *process) (*simba.Term, func(context.Context) error){
	"Lock": func(ctx context.Context, p *process) (*simba.Term, func(context.Context) error) {
		l := must(p.Lock(ctx, "n"))
		return l.Term, l.Release
	},
	"LockAll": func(ctx context.Context, p *process) (*simba.Term, func(context.Context) error) {
		l := must(p.LockAll(ctx, "n", "o"))
		return l.Terms()[0], l.Release
	},
	"a permit": func(ctx context.Context, p *process) (*simba.Term, func(context.Context) error) {
		l := must(p.Semaphore("n", 1).Acquire(ctx))
		return l.Term, l.Release
	},
	"an unordered permit": func(ctx context.Context, p *process) (*simba.Term, func(context.Context) error) {
		l := must(p.Semaphore("n", 1).Unordered().Acquire(ctx))
		return l.Term, l.Release
	},
	"a read lock": func(ctx context.Context, p *process) (*simba.Term, func(context.Context) error) {
		l := must(p.RWLock("n").RLock(ctx))
		return l.Term, l.Release
	},
	"a write lock": func(ctx context.Context, p *process) (*simba.Term, func(context.Context) error) {
		l := must(p.RWLock("n").Lock(ctx))
		return l.Term, l.Release
	},
}

func TestCloseWaitsForTheReleaseOfALock(t *testing.T) {
	const takes = releaseWait - time.Millisecond
	for kind, lock := range heldLocks {
		for _, cleanup := range []time.Duration{0, 3 * time.Second, 4 * time.Second} { // of a task, which comes first
			t.Run(fmt.Sprint(kind, "/", cleanup), func(t *testing.T) {
				virtualTime(t, func(t *testing.T, env *testEnv) {
					var log logBuffer
					p := env.start(simba.WithLogger(log.logger(slog.LevelWarn)))
					must(p.Run("task", func(ctx context.Context, _ *simba.Term) error {
						<-ctx.Done()
						time.Sleep(cleanup)
						return nil
					}))
					term, release := lock(t.Context(), p)
					time.Sleep(time.Second)
					began := time.Now()
					closed := async(func() error { return p.Close(canceledContext) })
					<-term.Done()
					if cause := context.Cause(term.Context()); cause != simba.ErrHandover || term.Remaining() != releaseWait {
						t.Errorf("the cause is %v, and %v remain", cause, term.Remaining())
					}
					time.Sleep(takes)
					if !term.Valid() || !env.holder(term.Name()).Held {
						t.Error("the lock is free before its release")
					}
					if err := errors.Join(release(t.Context()), <-closed); err != nil || time.Since(began) != cleanup+takes {
						t.Errorf("got %v after %v", err, time.Since(began))
					}
					if got := log.String(); got != "" {
						t.Errorf("the log has:\n%s", got)
					}
				})
			})
		}
	}
}

func TestCloseFreesALockThatIsNeverReleased(t *testing.T) {
	for kind, lock := range heldLocks {
		for deadline, want := range map[time.Duration]time.Duration{
			0: releaseWait, time.Second: 750 * time.Millisecond, time.Minute: releaseWait,
		} {
			t.Run(fmt.Sprint(kind, "/", deadline), func(t *testing.T) {
				virtualTime(t, func(t *testing.T, env *testEnv) {
					var log logBuffer
					p := env.start(simba.WithLogger(log.logger(slog.LevelWarn)))
					term, _ := lock(t.Context(), p)
					ctx, cancel := context.WithTimeout(t.Context(), deadline)
					defer cancel()
					began := time.Now()
					if err := p.Close(ctx); err != nil || time.Since(began) != want {
						t.Errorf("Close returned %v after %v, want nil after %v", err, time.Since(began), want)
					}
					if term.Valid() || env.holder(term.Name()).Held {
						t.Error("the lock is still held")
					}
					if got := log.String(); !strings.Contains(got, "not released in time") || !strings.Contains(got, "names=n") {
						t.Errorf("want a warning with the name:\n%s", got)
					}
				})
			})
		}
	}
}
