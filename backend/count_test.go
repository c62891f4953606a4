package backend_test

import (
	"testing"
	"time"

	"github.com/simba-go/simba/backend"
)

func TestWhichCountsMustLastAndMayRepeat(t *testing.T) {
	for name, c := range map[string]struct {
		count               backend.Count
		mustLast, mayRepeat bool
	}{
		"a look":        {backend.Count{Step: time.Hour, Burst: 1}, false, true},
		"a brief limit": {backend.Count{Calls: 1, Step: time.Second / 2, Burst: 2}, false, true},
		"a quota":       {backend.Count{Calls: 1, Step: time.Second / 2, Burst: 3}, true, true},
		"a later turn":  {backend.Count{Calls: 1, Step: time.Second, Burst: 1, Within: 1}, true, true},
		"a refund":      {backend.Count{Calls: -1, Step: 1, Burst: 1}, true, false},
		"a reset":       {backend.Count{Calls: -backend.MaxCount, Step: 1, Burst: 1}, true, true},
	} {
		if c.count.MustLast() != c.mustLast || c.count.MayRepeat() != c.mayRepeat {
			t.Errorf("%s: MustLast is %v, and MayRepeat %v", name, c.count.MustLast(), c.count.MayRepeat())
		}
	}
}
