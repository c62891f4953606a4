package schedule

import (
	"testing"
	"time"

	"github.com/simba-go/simba/actor"
)

func TestFirstWait(t *testing.T) {
	for _, c := range []struct {
		late             time.Duration
		othersAreUnknown bool
		want             time.Duration
	}{
		{0, true, 0},
		{5 * time.Second, false, 0},
		{5 * time.Second, true, findingTime},
		{time.Minute, false, time.Second},
		{24 * time.Hour, true, time.Second},
	} {
		if got := firstWait(c.late, c.othersAreUnknown); got != c.want {
			t.Errorf("%+v: got %v", c, got)
		}
	}
}

func TestWaitForRun(t *testing.T) {
	const limit = MaxLateWait
	for name, c := range map[string]struct{ start, distance, want time.Duration }{
		"the distance of the ticks":       {time.Second, time.Minute, time.Minute + time.Second},
		"at most until the last stretch":  {time.Second, 24 * time.Hour, limit - lastStretch},
		"in which the starts keep apart":  {limit - lastStretch, time.Hour, limit - lastStretch + turnSpacing},
		"but no wait goes past the limit": {limit, time.Hour, limit},
	} {
		if got := waitForRun(actor.Instant(c.start), c.distance, actor.Instant(limit)); got != actor.Instant(c.want) {
			t.Errorf("%s: got %v, want %v", name, time.Duration(got), c.want)
		}
	}
}
