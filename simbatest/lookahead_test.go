package simbatest

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/backend/memory"
)

// waitingService has one effect at its start, and then calls wait. Its later work has a race.
func waitingService(wait func(ctx context.Context, p *Process, work func() error) error) Spec {
	var db KV[int]
	return Spec{
		Faults: []Fault{Pause},
		Always: counts(&db, "invoice"),
		Start: func(ctx context.Context, p *Process) error {
			if _, err := db.Unfenced(p).Get("setting"); err != nil {
				return err
			}
			return wait(ctx, p, func() error { return increment(db.Unfenced(p), "invoice") })
		},
	}
}

func workAfter(d time.Duration) func(context.Context, *Process, func() error) error {
	return func(ctx context.Context, _ *Process, work func() error) error {
		select {
		case <-time.After(d):
			return work()
		case <-ctx.Done():
			return nil
		}
	}
}

func TestWorkOnASlowTimerGetsAdvice(t *testing.T) {
	for _, d := range []time.Duration{time.Hour, 24 * time.Hour, 31 * 24 * time.Hour} {
		got := findIn(t, 1, 2, func() Spec { return waitingService(workAfter(d)) }).problem()
		if !strings.Contains(got, "comes after "+d.String()) || !strings.Contains(got, "set Spec.Period") {
			t.Errorf("%v: got %q, want that time and advice", d, got)
		}
	}
}

func TestSlowTimerIsFoundWithoutSkippingTime(t *testing.T) {
	got := findIn(t, 1, 2, func() Spec {
		spec := waitingService(workAfter(10 * time.Minute))
		spec.Store = SharedActor(memory.NewActor(memory.NewModel(memory.Config{})))
		return spec
	}).problem()
	if want := "comes after 10m0s"; !strings.Contains(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestSlowTimerBesideAPoller(t *testing.T) {
	for name, c := range map[string]struct {
		poll func(n int) string
		wait time.Duration
		want string
	}{
		"an hourly timer":       {func(n int) string { return fmt.Sprint("poll ", n) }, time.Hour, "comes after 1h0m0s"},
		"no timer":              {func(n int) string { return fmt.Sprint("poll ", n) }, century, ""},
		"polls that all differ": {func(n int) string { return "poll " + strings.Repeat("a", n) }, century, ""},
	} {
		t.Run(name, func(t *testing.T) {
			got := findIn(t, 1, 2, func() Spec {
				return waitingService(func(ctx context.Context, p *Process, work func() error) error {
					p.Go(func() {
						n := 0
						repeat(ctx, func() error { n++; return p.Effect(c.poll(n), func() error { return nil }) })
					})
					return workAfter(c.wait)(ctx, p, work)
				})
			}).problem()
			if !strings.Contains(got, c.want) || c.want == "" && got != "" {
				t.Errorf("got %q, want %q", got, c.want)
			}
		})
	}
}

func TestPeriodDecidesAboutASlowTimer(t *testing.T) {
	setRapid(t, "shrinktime", time.Nanosecond)
	for period, isReached := range map[time.Duration]bool{time.Hour: true, time.Minute: false} {
		got := findIn(t, 1, 2, func() Spec {
			spec := waitingService(workAfter(time.Hour))
			spec.Period = period
			return spec
		}).problem()
		if isReached && !strings.Contains(got, "Always is violated") || !isReached && got != "" {
			t.Errorf("period %v: got %q, want a violation: %v", period, got, isReached)
		}
	}
}

func TestStartThatOnlyWaitsForItsContextPasses(t *testing.T) {
	job := func(p *Process) simba.TaskFunc {
		return func(context.Context, *simba.Term) error { return p.Effect("job", func() error { return nil }) }
	}
	for name, begin := range map[string]func(*Process) error{
		"alone": func(*Process) error { return nil },
		"beside a task": func(p *Process) error {
			_, err := p.Run("task", func(ctx context.Context, _ *simba.Term) error { <-ctx.Done(); return nil })
			return err
		},
		"beside a rare schedule": func(p *Process) error {
			_, err := p.Schedule("job", simba.Cron("0 3 * * MON", "UTC"), job(p))
			return err
		},
	} {
		t.Run(name, func(t *testing.T) {
			got := findIn(t, 1, 2, func() Spec {
				return waitingService(func(ctx context.Context, p *Process, _ func() error) error {
					if err := begin(p); err != nil {
						return err
					}
					<-ctx.Done()
					return nil
				})
			}).problem()
			if got != "" {
				t.Error(got)
			}
		})
	}
}
