package namelock

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"
)

func TestLock(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var s Set
		expect := func(want error, wait time.Duration, names ...string) {
			t.Helper()
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			defer cancel()
			begun := time.Now()
			if err := s.Lock(ctx, names...); !errors.Is(err, want) || time.Since(begun) != wait {
				t.Errorf("Lock(%q) returned %v after %v, want %v after %v", names, err, time.Since(begun), want, wait)
			}
		}
		expect(nil, 0, "a")
		expect(context.DeadlineExceeded, time.Minute, "b", "a")
		expect(nil, 0, "b")
		time.AfterFunc(time.Second, func() { s.Unlock("a") })
		time.AfterFunc(2*time.Second, func() { s.Unlock("b") })
		expect(nil, 2*time.Second, "a", "b")
	})
}
