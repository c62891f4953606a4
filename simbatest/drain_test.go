package simbatest

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/simba-go/simba"
)

// A deployment hits the first effect of a run that lasts for eight leases.
func TestDeploymentWaitsForADrain(t *testing.T) {
	for drain, wantFailure := range map[time.Duration]bool{0: true, 3 * time.Minute: false} {
		synctest.Test(t, func(t *testing.T) {
			finished := false
			spec := Spec{
				Start: func(_ context.Context, p *Process) error {
					_, err := p.Schedule("report", simba.Rate(24*time.Hour), func(ctx context.Context, _ *simba.Term) error {
						p.Effect("begin", func() error { return nil })
						select {
						case <-time.After(8 * simba.DefaultLease):
							return p.Effect("finish", func() error { finished = true; return nil })
						case <-ctx.Done():
							return ctx.Err()
						}
					}, simba.Durable(), simba.InitialDelay(time.Second), simba.Drain(drain))
					return err
				},
				Eventually: func() error {
					if !finished {
						return errors.New("the report is missing")
					}
					return nil
				},
			}
			s := runTrial(spec, plan{processes: 2, steps: []step{{fault: Deploy, leases: 1, moment: afterEffect}}}, newEnvironment())
			if (s.failure != "") != wantFailure {
				t.Errorf("with a drain of %v, the failure is %q", drain, s.failure)
			}
		})
	}
}

func TestDeploymentWaitsForADrainingOnce(t *testing.T) {
	for drain, wantRuns := range map[time.Duration]int{0: 2, 3 * time.Minute: 1} {
		synctest.Test(t, func(t *testing.T) {
			runs := 0
			spec := Spec{Period: 20 * simba.DefaultLease, Start: func(ctx context.Context, p *Process) error {
				_, err := p.OnceWith(ctx, "report", "may", simba.OnceOptions{Drain: drain}, func(ctx context.Context, _ *simba.Term) error {
					p.Effect("begin", func() error { runs++; return nil })
					select {
					case <-time.After(8 * simba.DefaultLease):
						return nil
					case <-ctx.Done():
						return ctx.Err()
					}
				})
				return err
			}}
			s := runTrial(spec, plan{processes: 2, steps: []step{{fault: Deploy, leases: 1, moment: afterEffect}}}, newEnvironment())
			if runs != wantRuns {
				t.Errorf("with a drain of %v, got %d runs, want %d:\n%v", drain, runs, wantRuns, s)
			}
		})
	}
}
