package schedule

import (
	"testing"

	"github.com/simba-go/simba/session"
)

func TestWitnessVouchesOnlyForItsOwnRecord(t *testing.T) {
	own, interrupting := Record{Writer: 2, Next: 100}, session.Loss{At: 60, Unreachable: 40}
	for name, c := range map[string]struct {
		stored Record
		loss   session.Loss
		want   bool
	}{
		"nothing is lost":           {own, interrupting, true},
		"no loss is reported":       {own, session.Loss{}, false},
		"the term has ended before": {own, session.Loss{At: 60, Unreachable: 55}, false},
		"a run is lost":             {Record{Writer: 2, Next: 90}, interrupting, false},
		"a run of an edit is lost":  {Record{Writer: 2, Next: 100, Owed: 80}, interrupting, false},
		"a result is lost":          {Record{Writer: 2, Next: 100, Running: true}, interrupting, false},
		"the whole term is lost":    {Record{Writer: 1, Next: 100}, interrupting, false},
	} {
		edit := vouch{own: own, validUntil: 50, loss: func() session.Loss { return c.loss }, wall: func() Moment { return 200 }}
		text, writes := edit.Apply(c.stored.text())
		if r, _ := ParseRecord(text); writes != c.want || (r.Checked == 200) != c.want {
			t.Errorf("%s: got %s and %t", name, text, writes)
		}
	}
}
