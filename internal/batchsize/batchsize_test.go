package batchsize

import (
	"testing"
	"time"

	"github.com/simba-go/simba/backend"
)

const timeout = 5 * time.Second

// call makes full calls to a store that needs roundTrip, and perName for each name. It returns how
// many of them have timed out.
func call(l *Limit, calls int, roundTrip, perName time.Duration) (timeouts int) {
	for range calls {
		took := roundTrip + time.Duration(l.Size())*perName
		l.Observe(Call{Size: l.Size(), Took: min(took, timeout), Timeout: timeout, Failed: took >= timeout})
		if took >= timeout {
			timeouts++
		}
	}
	return timeouts
}

func TestSlowStoreGetsCallsThatFit(t *testing.T) {
	for _, perName := range []time.Duration{6 * time.Millisecond, 50 * time.Millisecond, 500 * time.Millisecond} {
		var l Limit
		first, later := call(&l, 10, 0, perName), call(&l, 1000, 0, perName)
		if took := time.Duration(l.Size()) * perName; first > 4 || later > 0 || took < timeout/2 {
			t.Errorf("%v per name: %d timeouts and %d later ones, and a call takes %v", perName, first, later, took)
		}
	}
}

func TestSizeReturnsAfterAnOutage(t *testing.T) {
	for roundTrip, calls := range map[time.Duration]int{0: 7, 500 * time.Millisecond: 7, 2 * time.Second: 50} {
		var l Limit
		call(&l, 10, time.Hour, 0)
		if l.Size() != Min {
			t.Errorf("the size during an outage is %d, want %d", l.Size(), Min)
		}
		call(&l, calls, roundTrip, 0)
		if l.IsReduced() || l.Size() != backend.MaxBatch {
			t.Errorf("after %d calls of %v, the size is %d", calls, roundTrip, l.Size())
		}
	}
}

func TestOtherFailuresKeepTheSize(t *testing.T) {
	for name, c := range map[string]Call{
		"a quick error":               {Size: 1000, Took: timeout/2 - 1, Timeout: timeout, Failed: true},
		"the timeout of a small call": {Size: Min, Took: timeout, Timeout: timeout, Failed: true},
	} {
		var l Limit
		l.Observe(c)
		if l.IsReduced() {
			t.Errorf("%s has reduced the size to %d", name, l.Size())
		}
	}
}

func TestLimitOfTheStoreDoesNotPreventARecovery(t *testing.T) {
	var l Limit
	if l.Within(100) != 100 || l.Within(0) != l.Size() || l.Within(-1) != l.Size() || l.Within(1<<20) != l.Size() {
		t.Error("want only a positive and smaller limit of the store to apply")
	}
	l.Observe(Call{Size: 100, Took: 5 * time.Second, Timeout: 5 * time.Second, Failed: true})
	for range 50 { // the time goes into round trips
		l.Observe(Call{Size: l.Within(100), Took: 200 * time.Millisecond, Timeout: 5 * time.Second})
	}
	if l.IsReduced() || l.Within(100) != 100 {
		t.Errorf("the limit is still reduced, to %d", l.Size())
	}
}
