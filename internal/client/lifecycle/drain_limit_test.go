package lifecycle

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestDrainLimitLastsForItsCall(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const usual = 7 * time.Second
		var client DrainLimit
		own := DrainLimit{Parent: &client}
		want := func(when string, d time.Duration) {
			t.Helper()
			if got := own.Apply(usual); got != d {
				t.Errorf("%s: got a drain of %v, want %v", when, got, d)
			}
		}
		in := func(d time.Duration) time.Time { return time.Now().Add(d) }

		for _, deadline := range []time.Time{{}, in(-time.Second), in(0)} {
			done := own.Await(deadline)
			want("without a deadline", usual)
			done()
		}
		done := own.Await(in(time.Hour))
		want("with a far deadline", 20*time.Second)
		closedPlainly := client.Await(time.Time{})
		want("beside a call without a deadline", usual)
		closedPlainly()
		want("after that call", 20*time.Second)
		done()
		done = own.Await(in(20 * time.Second))
		want("during a call", 10*time.Second)
		own.Await(in(40 * time.Second))()
		want("after a more patient call", 10*time.Second)
		closed := client.Await(in(8 * time.Second))
		want("during a call of the owner", 4*time.Second)
		closed()
		time.Sleep(15 * time.Second)
		want("late in the call", time.Nanosecond)
		done()
		want("after the call", usual)
		defer own.Await(in(40 * time.Second))()
		defer own.Await(in(20 * time.Second))()
		want("during a less patient call", 10*time.Second)
	})
}
