package adapters_test

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"time"
	_ "time/tzdata"

	"github.com/robfig/cron/v3"

	"github.com/simba-go/simba"
)

// cronField is the range of a field in robfig/cron.
type cronField struct {
	min, max int
	names    []string
}

var cronFields = []cronField{
	{0, 59, nil}, {0, 59, nil}, {0, 23, nil}, {1, 31, nil},
	{1, 12, strings.Fields("JAN FEB MAR APR MAY JUN JUL AUG SEP OCT NOV DEC")},
	{0, 6, strings.Fields("sun mon tue wed thu fri sat")},
}

// draw returns the text of a field. It leaves out the differences that docs/cron-expressions.md
// states: in a day field, an asterisk with a step or in a list, and a step after a single weekday.
func (f cronField) draw(r *rand.Rand) string {
	if r.IntN(3) == 0 {
		return []string{"*", "?"}[r.IntN(2)]
	}
	isWeekday := f.max == 6
	isDay := isWeekday || f.max == 31
	spell := func(value int) string {
		if f.names != nil && r.IntN(2) == 0 {
			return f.names[value-f.min]
		}
		return fmt.Sprint(value)
	}
	items := make([]string, 1+r.IntN(3))
	for i := range items {
		first := f.min + r.IntN(f.max-f.min+1)
		span := spell(first) + "-" + spell(first+r.IntN(f.max-first+1))
		step := fmt.Sprint("/", 1+r.IntN(f.max))
		forms := []string{spell(first), span, span + step}
		if !isWeekday {
			forms = append(forms, spell(first)+step)
		}
		if !isDay {
			forms = append(forms, "*"+step)
		}
		items[i] = forms[r.IntN(len(forms))]
	}
	return strings.Join(items, ",")
}

// The zones have no daylight saving time, whose rules differ too.
func TestCronWithSecondsAgreesWithRobfig(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	parser := cron.NewParser(cron.Second | cron.Minute | cron.Hour | cron.Dom | cron.Month | cron.Dow)
	for range 3000 {
		line := "CRON_TZ=" + []string{"UTC", "Asia/Kathmandu", "Pacific/Honolulu"}[r.IntN(3)]
		for _, f := range cronFields {
			line += " " + f.draw(r)
		}
		theirs, err := parser.Parse(line)
		if err != nil {
			t.Fatal(err)
		}
		last := time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC).Add(time.Duration(r.Int64N(int64(4 * 365 * 24 * time.Hour))))
		ours, err := simba.CronWithSeconds(line, "").NextTimes(last, 20)
		if err != nil && !theirs.Next(last).IsZero() { // both find no tick for 30 February
			t.Fatal(err)
		}
		for _, got := range ours {
			if want := theirs.Next(last); !got.Equal(want) {
				t.Fatalf("%s after %v: got %v, want %v", line, last, got, want)
			}
			last = got
		}
	}
}
