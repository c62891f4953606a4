package api_test

import (
	"context"
	"testing"
	"time"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/internal/testkit/teststore"
)

// A store may grant a longer lease than the client has asked for. Terms then promise more time.
func TestCloseKeepsThePromiseOfALongerGrant(t *testing.T) {
	virtualTime(t, func(t *testing.T, env *testEnv) {
		generous := teststore.Intercept(env.store, teststore.Before(func(_ context.Context, call *teststore.Call) error {
			call.Lease *= 4
			return nil
		}))
		c := must(env.open(t.Context(), generous))
		result := async(func() error {
			return c.WithLock(t.Context(), "n", func(_ context.Context, term *simba.Term) error {
				if err := term.EnsureValid(3 * lease); err != nil {
					return err
				}
				time.Sleep(3 * lease)
				return nil
			})
		})
		time.Sleep(time.Second)
		must(0, c.Close(context.Background()))
		if err := <-result; err != nil {
			t.Errorf("the function has not had the time that its term has promised: %v", err)
		}
	})
}
