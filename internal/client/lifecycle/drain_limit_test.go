package lifecycle

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestDrainLimitLastsForItsCall(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var client DrainLimit
		own := DrainLimit{Parent: &client}
		want := func(when string, d time.Duration) {
			t.Helper()
			if got := own.Apply(time.Minute); got != d {
				t.Errorf("%s: got a drain of %v, want %v", when, got, d)
			}
		}
		in := func(d time.Duration) time.Time { return time.Now().Add(d) }

		for _, deadline := range []time.Time{{}, in(-time.Second), in(0), in(time.Hour)} {
			done := own.Await(deadline)
			want("without a near deadline", time.Minute)
			done()
		}
		done := own.Await(in(20 * time.Second))
		want("during a call", 10*time.Second)
		own.Await(in(40 * time.Second))()
		want("after a more patient call", 10*time.Second)
		closed := client.Await(in(8 * time.Second))
		want("during a call of the owner", 4*time.Second)
		closed()
		time.Sleep(15 * time.Second)
		want("late in the call", time.Nanosecond)
		done()
		want("after the call", time.Minute)
		defer own.Await(in(40 * time.Second))()
		defer own.Await(in(20 * time.Second))()
		want("during a less patient call", 10*time.Second)
	})
}
