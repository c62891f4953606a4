package runner

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"
)

func TestHealthCheckCountsFailuresAsDockerDoes(t *testing.T) {
	const s, never = time.Second, time.Hour
	for name, c := range map[string]struct {
		startPeriod            time.Duration
		works                  func(at time.Duration) bool
		healthyAt, unhealthyAt time.Duration
	}{
		"healthy":               {0, func(time.Duration) bool { return true }, s, never},
		"never starts":          {0, func(time.Duration) bool { return false }, never, 30 * s},
		"starts slowly":         {0, func(at time.Duration) bool { return at >= 25*s }, 25 * s, never},
		"uses the start period": {60 * s, func(at time.Duration) bool { return at >= 75*s }, 75 * s, never},
		"misses that period":    {60 * s, func(time.Duration) bool { return false }, never, 80 * s},
		"fails in that period":  {60 * s, func(at time.Duration) bool { return at < 5*s }, s, 31 * s},
		"fails twice of three":  {0, func(at time.Duration) bool { return at%(30*s) == s }, s, never},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				h := &HealthCheck{Interval: 10 * s, Retries: 3, StartPeriod: c.startPeriod}
				ctx, cancel := context.WithTimeout(t.Context(), never)
				defer cancel()
				began, healthyAt := time.Now(), never
				err := h.watch(ctx, func(context.Context) error {
					if want := healthyAt != never; h.IsHealthy() != want {
						t.Errorf("after %v, IsHealthy is not %v", time.Since(began), want)
					}
					if !c.works(time.Since(began)) {
						return errors.New("refused")
					}
					healthyAt = min(healthyAt, time.Since(began))
					return nil
				})
				if at := time.Since(began); healthyAt != c.healthyAt || at != c.unhealthyAt || (err == nil) != (at == never) {
					t.Errorf("healthy after %v, and %v after %v; want %v and %v", healthyAt, err, at, c.healthyAt, c.unhealthyAt)
				}
				if h.IsHealthy() {
					t.Error("CMD counts as healthy after the checks have ended")
				}
			})
		})
	}
}
