package schedule

import "testing"

func TestWhichSuccessEndsAFailure(t *testing.T) {
	type result struct {
		tick, at Moment
		failed   bool
	}
	lost := result{tick: 10, at: 25, failed: true}
	for name, c := range map[string]struct {
		results []result
		want    Moment // the tick whose failure counts in the end, or zero
	}{
		"no success":                        {[]result{lost}, 10},
		"a retry or a request for its tick": {[]result{lost, {tick: 10, at: 26}}, 0},
		"a tick from after the failure":     {[]result{lost, {tick: 30, at: 31}}, 0},
		"a tick that was already due":       {[]result{lost, {tick: 20, at: 26}}, 10},
		"a tick that is due at that moment": {[]result{lost, {tick: 25, at: 26}}, 10},
		"a request for an older tick":       {[]result{lost, {tick: 5, at: 26}}, 10},
		"two that were due":                 {[]result{lost, {tick: 15, at: 26}, {tick: 20, at: 27}}, 10},
		"one that was due, and the next":    {[]result{lost, {tick: 20, at: 26}, {tick: 30, at: 31}}, 0},
		"one that was due, and a request":   {[]result{lost, {tick: 20, at: 26}, {tick: 10, at: 27}}, 0},
		"the retry of a tick that was due":  {[]result{lost, {20, 26, true}, {20, 27, true}, {tick: 20, at: 28}}, 10},
		"the retry of a later tick":         {[]result{lost, {30, 31, true}, {tick: 30, at: 32}}, 0},
		"a request for the first of two":    {[]result{lost, {30, 31, true}, {tick: 10, at: 32}}, 30},
		"an old record without the tick":    {[]result{{0, 25, true}, {tick: 10, at: 26}}, 0},
	} {
		for _, toWall := range []Moment{0, -3} {
			var r Record
			for _, next := range c.results {
				r.KeepOpenFailure(next.tick, toWall)
				if next.failed {
					r.Failure, r.FailedTick = next.at-toWall, next.tick
				} else {
					r.Success = next.at - toWall
				}
			}
			got := r.Open.Tick
			if r.Failure > r.Success {
				got = r.FailedTick
			}
			if got != c.want || r.IsFailing() != (c.want != 0) {
				t.Errorf("%s: got %+v, want the failure of %d", name, r, c.want)
			}
		}
	}
}
