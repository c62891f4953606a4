package main

import (
	"errors"
	"testing"
	"time"

	"github.com/simba-go/simba"
)

// An upsert that does not limit would be fast, and its figures would mean nothing.
func TestUpsertIsALimiter(t *testing.T) {
	t.Parallel()
	for _, name := range []string{"pgbouncer", "mariadb"} {
		t.Run(name, func(t *testing.T) {
			s := startStore(t, name, config{})
			upsert, slow, fast := s.limiters[1], s.options(), s.options()
			slow.rate, fast.rate = rate{1, time.Hour, 2}, rate{1, time.Microsecond, 1}
			allow, allowFast := openOne(t, upsert, slow), openOne(t, upsert, fast)
			for i, want := range []error{nil, nil, simba.ErrRateLimited} {
				if _, err := allow(t.Context(), "a"); !errors.Is(err, want) {
					t.Errorf("call %d with a burst of 2 returned %v, want %v", i+1, err, want)
				}
				must(t, lockOnce(t.Context(), allowFast, "b", 0)) // the key has regained its call
			}
		})
	}
}
