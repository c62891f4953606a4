package api_test

import (
	"errors"
	"testing"
	"time"

	"github.com/simba-go/simba"
)

func TestLimiterWaitsAtMost(t *testing.T) {
	virtualTime(t, func(t *testing.T, env *testEnv) {
		mail := env.startDirect().Limiter("mail", 1, 10*time.Second, 1)
		must(0, mail.Wait(t.Context(), "alice"))
		if err := mail.Wait(simba.WaitAtMost(t.Context(), 9*time.Second), "alice"); !errors.Is(err, simba.ErrRateLimited) {
			t.Errorf("got %v for a turn after the limit, want that the rate is used up", err)
		}
		if err := mail.Wait(simba.WaitAtMost(t.Context(), 11*time.Second), "alice"); err != nil {
			t.Errorf("got %v for a turn within the limit", err)
		}
	})
}
