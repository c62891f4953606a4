package simbatest

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/simba-go/simba"
)

// crashFiveRuns kills the first five runs of a job, which then pauses for 160 to 200 s. Its next
// run takes the time work.
func crashFiveRuns(t *testing.T, work time.Duration) (s *story) {
	synctest.Test(t, func(t *testing.T) {
		finished := false
		spec := Spec{
			Timeout: time.Minute,
			Period:  3 * time.Minute, // each crash waits for the next run
			Start: func(_ context.Context, p *Process) error {
				_, err := p.Schedule("outbox", simba.Rate(10*time.Second), func(ctx context.Context, _ *simba.Term) error {
					p.Effect("begin", func() error { return nil })
					select {
					case <-time.After(work):
						return p.Effect("finish", func() error { finished = true; return nil })
					case <-ctx.Done():
						return ctx.Err()
					}
				}, simba.Reliable())
				return err
			},
			Eventually: func() error {
				if !finished {
					return errors.New("the outbox is full")
				}
				return nil
			},
		}
		crashes := slices.Repeat([]step{{fault: Crash, leases: 0.1, moment: afterEffect}}, 5)
		s = runTrial(spec, plan{processes: 2, steps: crashes}, newEnvironment())
	})
	return s
}

func TestTimeoutAllowsForThePauseAfterInjectedCrashes(t *testing.T) {
	if s := crashFiveRuns(t, 40*time.Second); s.failure != "" || s.faults != 5 {
		t.Errorf("got the story:\n%v", s)
	}
}

func TestTimeoutAllowsForNoMoreThanThatPause(t *testing.T) {
	s := crashFiveRuns(t, 55*time.Second) // the takeover needs the rest of the minute
	for _, want := range []string{"violated after 1m0s without faults, plus", "because 5 of its runs have died"} {
		if !strings.Contains(s.String(), want) {
			t.Errorf("the story lacks %q:\n%v", want, s)
		}
	}
}

func TestTimeoutAllowsForTheCrashBackoffOfATask(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		finished := false
		spec := Spec{
			Timeout: time.Minute,
			Period:  3 * time.Minute, // each crash waits for the next start
			Start: func(_ context.Context, p *Process) error {
				_, err := p.Run("outbox", func(ctx context.Context, _ *simba.Term) error {
					p.Effect("begin", func() error { return nil })
					select {
					case <-time.After(30 * time.Second):
						return p.Effect("finish", func() error { finished = true; return nil })
					case <-ctx.Done():
						return ctx.Err()
					}
				}, simba.CrashBackoff())
				return err
			},
			Eventually: func() error {
				if !finished {
					return errors.New("the outbox is full")
				}
				return nil
			},
		}
		crashes := slices.Repeat([]step{{fault: Crash, leases: 0.1, moment: afterEffect}}, 5)
		s := runTrial(spec, plan{processes: 2, steps: crashes}, newEnvironment())
		if s.failure != "" || !strings.Contains(s.String(), "because 5 of its starts have died") {
			t.Errorf("got the story:\n%v", s)
		}
	})
}
