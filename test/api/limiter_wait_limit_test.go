package api_test

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/internal/testkit/teststore"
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
		if err := mail.Wait(simba.WaitAtMost(t.Context(), 0), "bob"); err == nil || !strings.Contains(err.Error(), "invalid limit 0s") {
			t.Errorf("got %v for a limit of 0", err)
		}
	})
}

func TestLimiterSaysUnavailableOnlyForItsStore(t *testing.T) {
	virtualTime(t, func(t *testing.T, env *testEnv) {
		server := teststore.NewServer(env.clock)
		c := must(env.open(t.Context(), server.Connect(nil)))
		defer c.Close(t.Context())
		mail := c.Limiter("mail", 1, time.Hour, 1)
		must(0, mail.Allow(t.Context(), "alice"))
		used := mail.Allow(t.Context(), "alice")
		server.Stop()
		defer server.Start(nil, 0)
		request, hangUp := context.WithCancel(t.Context())
		time.AfterFunc(time.Second, hangUp)
		for _, c := range []struct {
			name string
			err  error
			want bool
		}{
			{"a used rate", used, false},
			{"a rate that is known to be used", mail.Allow(t.Context(), "alice"), false},
			{"a caller that hangs up", mail.Wait(limited(request), "bob"), false},
			{"a used rate, which may have been reset since", mail.Allow(t.Context(), "alice"), true},
			{"a try", mail.Allow(t.Context(), "bob"), true},
			{"a limited wait", mail.Wait(limited(t.Context()), "bob"), true},
		} {
			if c.err == nil || errors.Is(c.err, simba.ErrUnavailable) != c.want {
				t.Errorf("%s: got %v, want an error for which ErrUnavailable is %t", c.name, c.err, c.want)
			}
		}
	})
}
