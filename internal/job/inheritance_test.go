package job

import "testing"

// A new job can inherit the pause of its set after resume --all has listed the jobs.
func TestResumeOfASetReachesAJobThatItHasNotListed(t *testing.T) {
	ofSet := func(since int64) Pause {
		p := Pause{Since: since}
		p.ID = p.IDForSet("shop")
		return p
	}
	ended := ofSet(1000)
	ended.Until = ended.Since
	h := Inheritance{Name: "shop.new", Set: "shop", All: Control{Pause: ended, Resumed: 2000, Skip: 2000}}
	for name, c := range map[string]struct {
		pause Pause
		ends  bool
	}{
		"that pause":             {ofSet(1000), true},
		"a later one of the set": {ofSet(2500), false},
		"a separate one":         {Pause{ID: 7, Since: 500}, false},
	} {
		control := Control{Pause: c.pause}
		h.ApplyTo(&control, 3000)
		if hasEnded := control.Pause.ID == 0 && control.Resumed == 2000 && control.Skip == 2000; hasEnded != c.ends {
			t.Errorf("%s: got %+v", name, control)
		}
	}
}
