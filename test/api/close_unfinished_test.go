package api_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/simba-go/simba"
)

// slowWriter takes a while for each line.
type slowWriter struct {
	io.Writer
	delay time.Duration
}

func (w slowWriter) Write(p []byte) (int, error) {
	time.Sleep(w.delay)
	return w.Writer.Write(p)
}

func slowLogger(to io.Writer, delay time.Duration) simba.Option {
	return simba.WithLogger(slog.New(slog.NewTextHandler(slowWriter{to, delay}, &slog.HandlerOptions{Level: slog.LevelWarn})))
}

const gaveUp = "Close has stopped waiting"

// ignoringWork starts each kind of function under the name "deaf". It runs fn, and does not wait for it.
var ignoringWork = map[string]func(p *process, fn simba.TaskFunc){
	"task": func(p *process, fn simba.TaskFunc) { must(p.Run("deaf", fn)) },
	"schedule": func(p *process, fn simba.TaskFunc) {
		must(p.Schedule("deaf", simba.Rate(time.Hour), fn, simba.Drain(0)))
	},
	"Lead": func(p *process, fn simba.TaskFunc) { go p.Lead(context.Background(), "deaf", fn) },
	"lock": func(p *process, fn simba.TaskFunc) { go p.WithLock(context.Background(), "deaf", fn) },
	"key":  func(p *process, fn simba.TaskFunc) { go p.Once(context.Background(), "deaf", "k", fn) },
	"permit": func(p *process, fn simba.TaskFunc) {
		go p.Semaphore("deaf", 2).WithPermit(context.Background(), func(ctx context.Context, _ int, t *simba.Term) error {
			return fn(ctx, t)
		})
	},
	"unordered permit": func(p *process, fn simba.TaskFunc) {
		go p.Semaphore("deaf", 2).Unordered().WithPermit(context.Background(), func(ctx context.Context, _ int, t *simba.Term) error {
			return fn(ctx, t)
		})
	},
	"OnElected": func(p *process, fn simba.TaskFunc) {
		must(p.Elect("deaf", simba.Listener{OnElected: func(ctx context.Context, t *simba.Term) { fn(ctx, t) }}))
	},
	"OnRevoked": func(p *process, fn simba.TaskFunc) {
		must(p.Elect("deaf", simba.Listener{OnRevoked: func(ctx context.Context, t *simba.Term, _ simba.Reason) { fn(ctx, t) }}))
	},
}

func sleepAnHour(context.Context, *simba.Term) error {
	time.Sleep(time.Hour)
	return nil
}

// closeForGood waits for the functions that Close has left.
func closeForGood(t *testing.T, p *process) {
	if err := p.Close(t.Context()); err != nil {
		t.Error(err)
	}
}

func TestCloseNamesTheWorkThatItLeaves(t *testing.T) {
	for kind, start := range ignoringWork {
		// After the longer wait, the terms are over.
		for _, deadline := range []time.Duration{0, 3 * lease} {
			t.Run(fmt.Sprint(kind, "/", deadline), func(t *testing.T) {
				virtualTime(t, func(t *testing.T, env *testEnv) {
					var log logBuffer
					p := env.start(slowLogger(&log, 10*time.Millisecond))
					defer closeForGood(t, p)
					start(p, sleepAnHour)
					must(p.Run("obedient", func(ctx context.Context, _ *simba.Term) error { <-ctx.Done(); return nil }))
					must(p.Lock(t.Context(), "held"))
					time.Sleep(time.Second)

					ctx := canceledContext
					if deadline > 0 {
						var cancel context.CancelFunc
						ctx, cancel = context.WithTimeout(t.Context(), deadline)
						defer cancel()
					}
					err := p.Close(ctx)
					want := `simba: closing the client is still in progress: ` + ctx.Err().Error() + ` (still running: "deaf")`
					if !errors.Is(err, ctx.Err()) || err.Error() != want {
						t.Errorf("got %v, want %s", err, want)
					}
					if got := log.String(); strings.Count(got, gaveUp) != 1 || !strings.Contains(got, "names=deaf count=1 ") {
						t.Errorf("want one warning with the name, before Close returns:\n%s", got)
					}
				})
			})
		}
	}
}

func TestCloseNamesOnlyTheFirstOfMuchWork(t *testing.T) {
	virtualTime(t, func(t *testing.T, env *testEnv) {
		var log logBuffer
		p := env.start(simba.WithLogger(log.logger(slog.LevelWarn)))
		defer closeForGood(t, p)
		must(p.Share("g", 13, func(ctx context.Context, _ int, t *simba.Term) error { return sleepAnHour(ctx, t) }))
		time.Sleep(time.Minute)
		for range 2 {
			if err := p.Close(canceledContext); strings.Count(fmt.Sprint(err), `"g`) != 10 || !strings.HasSuffix(err.Error(), " and 3 more)") {
				t.Errorf("got %v, want ten partitions and the number of the others", err)
			}
		}
		if got := log.String(); strings.Count(got, gaveUp) != 1 || !strings.Contains(got, " count=13 ") {
			t.Errorf("want one warning for both calls:\n%s", got)
		}
	})
}

func TestCloseWithAShortDeadlineWarnsAndDoesNotWaitForABlockedLog(t *testing.T) {
	virtualTime(t, func(t *testing.T, env *testEnv) {
		var log logBuffer
		p := env.start(slowLogger(&log, time.Minute))
		defer closeForGood(t, p)
		must(p.Run("deaf", sleepAnHour))
		env.wait()
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		begin := time.Now()
		if err := p.Close(ctx); err == nil || time.Since(begin) > 1100*time.Millisecond {
			t.Errorf("got %v after %v", err, time.Since(begin))
		}
		time.Sleep(2 * time.Minute)
		if got := log.String(); !strings.Contains(got, "names=deaf") {
			t.Errorf("want a warning with the name:\n%s", got)
		}
	})
}

func TestCloseBlamesNoWorkForAStoreThatHangs(t *testing.T) {
	virtualTime(t, func(t *testing.T, env *testEnv) {
		var log logBuffer
		p := env.start(simba.WithLogger(log.logger(slog.LevelWarn)))
		must(p.Elect("n", simba.Listener{OnRevoked: func(context.Context, *simba.Term, simba.Reason) {}}))
		env.wait()
		p.store.inject(hang)
		err := p.Close(canceledContext)
		if err == nil || strings.Contains(err.Error(), "running") || strings.Contains(log.String(), gaveUp) {
			t.Errorf("got %v, and the log:\n%s", err, &log)
		}
	})
}

func TestCloseNamesEachLockThatItFreesOnce(t *testing.T) {
	virtualTime(t, func(t *testing.T, env *testEnv) {
		var log logBuffer
		p := env.start(simba.WithLogger(log.logger(slog.LevelWarn)))
		for _, name := range strings.Fields("d b c a d b c a") {
			must(p.Semaphore(name, 2).Acquire(t.Context()))
		}
		must(0, p.Close(t.Context()))
		if got := log.String(); !strings.Contains(got, "names=a,b,c,d count=4 ") {
			t.Errorf("want the names of the semaphores, in order:\n%s", got)
		}
	})
}
