package job

import "testing"

func ofShop(since, until int64) Pause {
	p := Pause{Since: since, Until: until}
	p.ID = p.IDForSet("shop")
	return p
}

func TestSwitches(t *testing.T) {
	const now = 100
	own, short := Pause{ID: 7, Since: 10}, Pause{ID: 8, Since: 30, Until: 40}
	all := Control{Pause: ofShop(20, 0)}
	resumed := Control{Pause: ofShop(20, 20), Resumed: 50}
	skipped := Control{Pause: ofShop(20, 20), Resumed: 50, Skip: 50}
	for name, c := range map[string]struct {
		own, set Control
		want     Pauses
	}{
		"no pause":                              {},
		"its own pause":                         {Control{Pause: own}, Control{}, Pauses{Own: own}},
		"the set's pause":                       {Control{}, all, Pauses{Shared: all.Pause}},
		"both":                                  {Control{Pause: own}, all, Pauses{Own: own, Shared: all.Pause}},
		"the set is resumed":                    {Control{Pause: own}, resumed, Pauses{Own: own, Ended: 50}},
		"a short pause during the set's":        {Control{Pause: short}, all, Pauses{Shared: all.Pause, Ended: 40}},
		"the set's pause has run out":           {Control{}, Control{Pause: ofShop(20, now)}, Pauses{Ended: now}},
		"resumed by name before":                {Control{Resumed: 19}, all, Pauses{Shared: all.Pause, Ended: 19}},
		"resumed by name since":                 {Control{Resumed: 20}, all, Pauses{Ended: 20}},
		"exempt, and paused for a moment":       {Control{Resumed: 25, Pause: short}, all, Pauses{Ended: 40}},
		"the set skips its ticks":               {Control{}, skipped, Pauses{Ended: 50, Skip: 50}},
		"but not those of an exempt job":        {Control{Resumed: 25}, skipped, Pauses{Ended: 25}},
		"or of one that stays paused":           {Control{Pause: own}, skipped, Pauses{Own: own, Ended: 50}},
		"or of that one after a further pause":  {Control{Resumed: 60}, Control{Pause: ofShop(70, 0), Skip: 50}, Pauses{Shared: ofShop(70, 0), Ended: 60}},
		"the operator's clock is ahead":         {Control{}, Control{Pause: ofShop(120, 120), Resumed: 130}, Pauses{Ended: 130}},
		"a copy of v0.18":                       {all, all, Pauses{Shared: all.Pause}},
		"a copy of a pause that has ended":      {all, skipped, Pauses{Ended: 50, Skip: 50}},
		"a copy of a pause that was replaced":   {all, Control{Pause: ofShop(60, 70)}, Pauses{Ended: 70}},
		"a copy that is read before its source": {Control{Pause: ofShop(60, 0)}, resumed, Pauses{Shared: ofShop(60, 0)}},
		"a copy of v0.17, which has no source":  {all, Control{}, Pauses{Shared: all.Pause}},
	} {
		if got := (Switches{Own: c.own, Shared: c.set, Set: "shop"}).At(now); got != c.want {
			t.Errorf("%s: got %+v, want %+v", name, got, c.want)
		}
	}
}

func TestPartitionIsNeverExempt(t *testing.T) {
	group := Control{Pause: Pause{ID: 7, Since: 10}, Skip: 5}
	s := Switches{Own: Control{Resumed: 20}, Shared: group}
	if got, want := s.At(100), (Pauses{Shared: group.Pause, Ended: 20, Skip: 5}); got != want || s.PauseOfSet(100).ID != 0 {
		t.Errorf("got %+v, want %+v", got, want)
	}
}

func TestLineEditCarriesAPauseOver(t *testing.T) {
	const editedAt, now = 50, 100
	paused, later := Control{Pause: Pause{ID: 7, Since: 10}}, Control{Pause: Pause{ID: 8, Since: 60}}
	doubtful := Control{Pause: Pause{ID: 7, Since: 10, Doubtful: true}}
	for name, c := range map[string]struct {
		line      Control
		replaced  []Control
		isCertain bool
		want      Control
	}{
		"a certain edit":                     {Control{}, []Control{paused}, true, paused},
		"a guess":                            {Control{}, []Control{paused}, false, doubtful},
		"a certain edit of a guess":          {Control{}, []Control{doubtful}, true, doubtful},
		"any of several":                     {Control{}, []Control{{Resumed: 20}, paused}, true, paused},
		"a pause that has run out":           {Control{}, []Control{{Pause: Pause{ID: 7, Since: 10, Until: 20}}}, true, Control{}},
		"an operator has resumed the line":   {Control{Resumed: 60}, []Control{paused}, false, Control{Resumed: 60}},
		"an operator has paused the line":    {later, []Control{paused}, false, later},
		"a rollback after a resume":          {paused, []Control{{Resumed: 20}}, true, Control{Resumed: 20}},
		"only one of several was resumed":    {paused, []Control{{}, {Resumed: 20}}, true, paused},
		"the removed line is resumed later":  {later, []Control{{Resumed: 70}}, true, later},
		"the removed line was resumed first": {paused, []Control{{Resumed: 5}}, true, paused},
		"no edit":                            {paused, nil, false, paused},
	} {
		got := c.line
		LineEdit{IsCertain: c.isCertain, At: editedAt}.CarryOver("shop.new", &got, c.replaced, now)
		if got.Pause != c.want.Pause || got.Resumed != c.want.Resumed {
			t.Errorf("%s: got %+v, want %+v", name, got, c.want)
		}
	}
}
