package api_test

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"github.com/simba-go/simba"
)

// A worker's key runs until it is cancelled. It begins before Close, or just before the run's drain ends.
func TestKeyOfAWorkerGetsNoLessTimeWithADrain(t *testing.T) {
	const untilClose = 25 * time.Second
	for _, row := range workerContexts[:3] {
		for _, delay := range []time.Duration{0, untilClose + workerDrain - time.Second} {
			cancelledAfter := func(drain time.Duration) (after time.Duration) {
				virtualTime(t, func(t *testing.T, env *testEnv) {
					p, began := env.start(), time.Now()
					endless := func(ctx context.Context, _ *simba.Term) error {
						<-ctx.Done()
						after = time.Since(began)
						time.Sleep(time.Second) // a cleanup
						return ctx.Err()
					}
					drainingFunctions["run"](p, withWorker(p, row.pick, func(ctx context.Context, _ *simba.Term) error {
						time.Sleep(delay)
						_, err := p.OnceWith(ctx, "pay", "key", simba.OnceOptions{Drain: drain}, endless)
						return err
					}))
					time.Sleep(untilClose)
					if err := p.Close(canceledContext); err != nil && drain > 0 {
						t.Errorf("context %q, Drain %v after %v: %v", row.name, drain, delay, err)
					}
					must(0, p.Close(t.Context()))
				})
				return after
			}
			without := cancelledAfter(0)
			for _, drain := range []time.Duration{time.Second, time.Minute, time.Hour} {
				if with := cancelledAfter(drain); with < without {
					t.Errorf("context %q, after %v: cancelled at %v with Drain %v, and at %v without",
						row.name, delay, with, drain, without)
				}
			}
		}
	}
}

func TestCloseCutsNoKeyOfABatchThatOutlastsItsDrain(t *testing.T) {
	for _, row := range workerContexts[1:3] {
		virtualTime(t, func(t *testing.T, env *testEnv) {
			p := env.start()
			var done, cut atomic.Int32
			pay := func(ctx context.Context, _ *simba.Term) error {
				err := workFor(ctx, 3100*time.Millisecond)
				if err != nil {
					cut.Add(1)
				}
				done.Add(1)
				return err
			}
			drainingFunctions["run"](p, withWorker(p, row.pick, func(ctx context.Context, _ *simba.Term) (err error) {
				for i := 0; err == nil; i++ {
					_, err = p.OnceWith(ctx, "pay", fmt.Sprint(i), simba.OnceOptions{Drain: time.Minute}, pay)
				}
				return err
			}))
			time.Sleep(time.Minute)
			if err := p.Close(canceledContext); err != nil || cut.Load() > 0 || done.Load() < 200 {
				t.Errorf("context %q: Close returned %v, and has cut %d of %d keys", row.name, err, cut.Load(), done.Load())
			}
		})
	}
}

func TestKeyOfAWorkerKeepsItsTimeForACleanup(t *testing.T) {
	const cleanup = 7 * time.Second
	for _, row := range workerContexts[1:3] {
		for _, delay := range []time.Duration{0, time.Minute} {
			virtualTime(t, func(t *testing.T, env *testEnv) {
				p := env.start()
				result := make(chan error, 1)
				drainingFunctions["run"](p, withWorker(p, row.pick, func(ctx context.Context, _ *simba.Term) error {
					time.Sleep(delay)
					_, err := p.OnceWith(ctx, "pay", "key", simba.OnceOptions{Drain: time.Minute}, func(ctx context.Context, _ *simba.Term) error {
						<-ctx.Done()
						time.Sleep(cleanup)
						return nil
					})
					result <- err
					return err
				}))
				time.Sleep(25 * time.Second)
				ctx, cancel := context.WithTimeout(t.Context(), workerDrain+20*time.Second)
				defer cancel()
				if err := errors.Join(p.Close(ctx), <-result); err != nil {
					t.Errorf("context %q, after %v: %v", row.name, delay, err)
				}
			})
		}
	}
}

// The key begins its drain late, because a different schedule has a longer Drain.
func TestRunKeepsItsTermWhileTheKeyOfItsWorkerDrains(t *testing.T) {
	for _, row := range workerContexts[:3] {
		virtualTime(t, func(t *testing.T, env *testEnv) {
			var running, runs atomic.Int32
			export := func(ctx context.Context, _ *simba.Term) error {
				if runs.Add(1) == 1 {
					<-ctx.Done()
					time.Sleep(12 * time.Second) // a cleanup
				}
				return ctx.Err()
			}
			start := func() *process {
				p := env.start()
				batch := withWorker(p, row.pick, func(ctx context.Context, _ *simba.Term) error {
					_, err := p.OnceWith(ctx, "export", "key", simba.OnceOptions{Drain: 2 * time.Second}, export)
					return err
				})
				daily := simba.Rate(24 * time.Hour)
				must(p.Schedule("exports", daily, func(ctx context.Context, term *simba.Term) error {
					defer running.Add(-1)
					if running.Add(1) > 1 {
						t.Errorf("context %q: the next leader's run overlaps the old one", row.name)
					}
					return batch(ctx, term)
				}, simba.Retry(5, time.Millisecond), simba.Drain(20*time.Second)))
				must(p.Schedule("backup", daily, lasting(0), simba.Drain(workerDrain)))
				time.Sleep(6 * time.Second)
				return p
			}
			first, _ := start(), start()
			must(0, first.Close(t.Context()))
			time.Sleep(time.Minute)
			if runs.Load() != 2 {
				t.Errorf("context %q: the key ran %d times, want once in each process", row.name, runs.Load())
			}
		})
	}
}

// The run also waits for the end of its term, so each extension delays Close.
func TestTermIsExtendedOnlyByTheTimeThatAKeyGains(t *testing.T) {
	const untilClose, runDrain, keyDrain = 6 * time.Second, 20 * time.Second, 2 * time.Second
	closeTakes := func(afterRun time.Duration) (took time.Duration) {
		virtualTime(t, func(t *testing.T, env *testEnv) {
			p, daily := env.start(), simba.Rate(24*time.Hour)
			must(p.Schedule("exports", daily, func(ctx context.Context, term *simba.Term) error {
				go p.OnceWith(term.Context(), "export", "key", simba.OnceOptions{Drain: keyDrain}, lasting(untilClose+runDrain+afterRun))
				<-term.Done()
				return ctx.Err()
			}, simba.Drain(runDrain)))
			must(p.Schedule("backup", daily, lasting(0), simba.Drain(workerDrain)))
			time.Sleep(untilClose)
			began := time.Now()
			must(0, p.Close(t.Context()))
			took = time.Since(began)
		})
		return took
	}
	usual := closeTakes(-runDrain - time.Second)
	for afterRun, want := range map[time.Duration]time.Duration{time.Second: 0, keyDrain + 3*time.Second: 3 * time.Second} {
		if got := closeTakes(afterRun) - usual; got.Round(time.Second) != want {
			t.Errorf("a key that returns %v after its run was cancelled delays Close by %v, want %v", afterRun, got, want)
		}
	}
}
