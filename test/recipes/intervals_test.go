//go:build unix

package recipes_test

import (
	"context"
	"fmt"
	"regexp"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/simba-go/simba"
)

// takeover is the default lease duration, and the time until a standby's next try.
const takeover = 20 * time.Second

var optionCall = regexp.MustCompile(
	`simba\.(Reliable|Durable|Retry|Drain|RunTimeout|StartWithin|RetryWithin|LimitRuns|Jitter|InitialDelay)\(.*?\)`)

// printedOptions has the value of each option that the manual prints.
var printedOptions = map[string]simba.ScheduleOption{
	`simba.Reliable()`:                  simba.Reliable(),
	`simba.RunTimeout(time.Hour)`:       simba.RunTimeout(time.Hour),
	`simba.StartWithin(time.Hour)`:      simba.StartWithin(time.Hour),
	`simba.RetryWithin(time.Hour)`:      simba.RetryWithin(time.Hour),
	`simba.LimitRuns("mail-server", 5)`: simba.LimitRuns("mail-server", 5),
}

// printedForms returns the distinct lists of options in the Go code of the table, by their text.
func printedForms(t *testing.T) map[string][]simba.ScheduleOption {
	forms := map[string][]simba.ScheduleOption{}
	for _, r := range table {
		s := r.snippet(t)
		if r.start == nil || !s.isJob {
			continue
		}
		calls := optionCall.FindAllString(s.code, -1)
		var options []simba.ScheduleOption
		for _, call := range calls {
			if printedOptions[call] == nil {
				t.Fatalf("%v: add %s to printedOptions", r, call)
			}
			options = append(options, printedOptions[call])
		}
		if len(options) > 0 { // defaults_test.go has the form without any
			forms[strings.Join(calls, ",")] = options
		}
	}
	return forms
}

// Readers copy the options of a recipe to jobs with different times.
func TestFormsAtOtherIntervals(t *testing.T) {
	for text, options := range printedForms(t) {
		for _, interval := range []time.Duration{10 * time.Second, 24 * time.Hour} {
			for _, f := range faults {
				t.Run(fmt.Sprint(text, "/", interval, "/", f), func(t *testing.T) {
					synctest.Test(t, func(t *testing.T) { testForm(t, options, interval, f) })
				})
			}
		}
	}
}

func testForm(t *testing.T, options []simba.ScheduleOption, interval time.Duration, f fault) {
	start := func(_ context.Context, client *simba.Client, work workFunc) error {
		_, err := client.Schedule("job", simba.Rate(interval), work.task, options...)
		return err
	}
	l := newLedger(virtualTiming)
	l.inject(f, startServices(t, row{start: start}, l))
	if interval < l.patience {
		l.awaitLaterTick(t, takeover+interval)
	} else if limit := takeover + 10*time.Second; !closesWithin(l.finished, limit) {
		t.Errorf("the work is not finished %v after the fault", limit)
	}
	l.judge(t, f, false)
}
