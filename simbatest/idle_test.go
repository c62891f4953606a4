package simbatest

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/simbatest/internal/resource"
)

// idleRun runs a service without faults, and returns the minutes of its effects and the scheduler's steps.
func idleRun(t *testing.T, period time.Duration, start func(ctx context.Context, p *Process, work simba.TaskFunc) error) (minutes []int, steps uint64) {
	t.Helper()
	var counter atomic.Uint64
	synctest.Test(t, func(t *testing.T) {
		began := time.Now()
		s := runTrial(Spec{Period: period, Start: func(ctx context.Context, p *Process) error {
			return start(ctx, p, func(context.Context, *simba.Term) error {
				return p.Effect("work", func() error { minutes = append(minutes, int(time.Since(began).Minutes())); return nil })
			})
		}}, plan{processes: 2}, environment{&counter, new(resource.Case)})
		if s.failure != "" {
			t.Error(s)
		}
	})
	return minutes, counter.Load()
}

func TestIdleTimeIsNearlyFree(t *testing.T) {
	minutes, steps := idleRun(t, 48*time.Hour, func(_ context.Context, p *Process, work simba.TaskFunc) error {
		_, err := p.Schedule("nightly", simba.Cron("0 3 * * *", "UTC"), work, simba.Durable())
		return err
	})
	// The two days have 69,000 renewals.
	if want := []int{3 * 60, 27 * 60}; !slices.Equal(minutes, want) || steps > 30_000 {
		t.Errorf("got runs at the minutes %v in %d steps, want %v in at most 30,000", minutes, steps, want)
	}
}

// The last wait before a tick has a different length for each of these times.
func TestIdleTimeSkipsNoTick(t *testing.T) {
	for minute := 1; minute < 6*60; minute += 7 {
		minutes, _ := idleRun(t, 48*time.Hour, func(_ context.Context, p *Process, work simba.TaskFunc) error {
			_, err := p.Schedule("nightly", simba.Cron(fmt.Sprint(minute%60, minute/60, " * * *"), "UTC"), work)
			return err
		})
		if want := []int{minute, minute + 24*60}; len(minutes) < 2 || !slices.Equal(minutes[:2], want) {
			t.Errorf("got runs at the minutes %v, want %v", minutes, want)
		}
	}
}

func TestIdleTimeDelaysNothing(t *testing.T) {
	const pause = 10 * time.Minute
	for name, start := range map[string]func(context.Context, *Process, simba.TaskFunc) error{
		"Every": func(_ context.Context, p *Process, work simba.TaskFunc) error {
			_, err := p.Schedule("job", simba.Every(pause), work)
			return err
		},
		"Retry": func(_ context.Context, p *Process, work simba.TaskFunc) error {
			_, err := p.Schedule("job", simba.Rate(24*time.Hour), func(ctx context.Context, t *simba.Term) error {
				work(ctx, t)
				return ErrLostAnswer
			}, simba.Retry(2, pause))
			return err
		},
		"Watchdog": func(_ context.Context, p *Process, work simba.TaskFunc) error {
			_, err := p.Run("job", func(ctx context.Context, t *simba.Term) error {
				t.Watchdog(pause)
				work(ctx, t)
				<-ctx.Done()
				return ctx.Err()
			})
			return err
		},
		"Keep": func(ctx context.Context, p *Process, work simba.TaskFunc) error {
			p.OnceWith(ctx, "job", "key", simba.OnceOptions{Keep: pause}, work)
			time.Sleep(pause + time.Second)
			_, err := p.OnceWith(ctx, "job", "key", simba.OnceOptions{Keep: pause}, work)
			return err
		},
	} {
		if minutes, _ := idleRun(t, pause+time.Minute, start); !slices.Equal(minutes, []int{0, 10}) {
			t.Errorf("%s: got effects at the minutes %v, want 0 and 10", name, minutes)
		}
	}
}

func TestScheduleWithoutARunFailsTheCheck(t *testing.T) {
	r := findIn(t, 1, minCases, func() Spec {
		return Spec{Processes: 1, Faults: []Fault{Drift}, Always: func() error { return nil }, Start: func(_ context.Context, p *Process) error {
			p.Effect("start", func() error { return nil })
			_, err := p.Schedule("late", simba.Every(time.Hour), func(context.Context, *simba.Term) error { return nil }, simba.InitialDelay(24*time.Hour))
			return err
		}}
	})
	if got, want := r.problem(), `["late"] have never run`; !strings.Contains(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}
