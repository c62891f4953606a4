package crashloop

import (
	"testing"

	"github.com/simba-go/simba/internal/job"
)

func TestTheFirstWriteOfATerm(t *testing.T) {
	o := owner{name: "mailer", token: 9, elected: 1000, lastOutage: 100, survived: 5}
	for name, c := range map[string]struct {
		old    string
		deaths int
		waits  bool
	}{
		"no record":                    {``, 0, false},
		"a damaged record":             {`{"token":`, 0, false},
		"a negative count":             {`{"deaths":-7}`, 0, false},
		"the third death":              {`{"token":8,"began":200,"deaths":2,"first":6}`, 3, true},
		"an outage since the start":    {`{"token":8,"began":50,"deaths":2,"first":6}`, 2, false},
		"its own start":                {`{"token":5,"began":200,"deaths":2,"first":3}`, 2, false},
		"its own start was counted":    {`{"token":8,"began":200,"deaths":2,"first":5}`, 2, false},
		"a pause that is over":         {`{"token":8,"deaths":3,"first":6,"until":999}`, 3, false},
		"a pause from a clock far off": {`{"token":8,"deaths":3,"first":6,"until":99999999}`, 3, true},
	} {
		want := job.Starts{Token: o.token, Deaths: c.deaths, Began: o.elected}
		if c.waits {
			want.Began, want.Until = 0, o.pauseEnd(c.deaths)
		}
		edit := o.edit(o.startUnlessPaused)
		text, _ := edit.Apply(c.old)
		got, _ := job.ParseStarts(text)
		if got.First = 0; got != want {
			t.Errorf("%s: got %+v, want %+v", name, got, want)
		}
		if again, write := edit.Apply(text); write {
			t.Errorf("%s: a repetition changes %s to %s", name, text, again)
		}
	}
}
