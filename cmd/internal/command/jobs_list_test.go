//go:build unix

package command

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/simba-go/simba"
)

func TestJobsShowsWhatNeedsAttention(t *testing.T) {
	inVirtualTime(t, func(e *localEnv) {
		e.addJobs()
		e.expect("jobs --attention", 0, "No job needs attention.")
		e.expect("jobs --attention --json", 0, "[]")
		fail := func(context.Context, *simba.Term) error { return errors.New("busy") }
		_, _ = e.client("mail-2").Once(e.t.Context(), "sync", "7", fail)
		time.Sleep(10 * time.Second)
		const failure = `sync: last failure on mail-2, key "7": busy`
		e.expect("jobs", 1, "NAME…", "sync …failed…", "billing…", "report…", "", failure)
		e.expect("jobs --attention", 1, "NAME…", "sync  once  failed…", "", failure)
	})
}

func TestJobsSuggestsAName(t *testing.T) {
	inVirtualTime(t, func(e *localEnv) {
		e.addJobs()
		e.expect("jobs billing reprot", 66, `! simba: the store has no job "reprot"; …; did you mean "report"?`)
		e.expect("jobs run Report", 68, `! simba: no process leads "Report"; did you mean "report"?`)
		e.expect("jobs pause bill", 0, `"bill" is paused …`, `! simba: …; did you mean "billing"?`)
		e.expect("jobs other", 66, `! simba: the store has no job "other"; simba jobs lists those that it has, and simba status what is held`)
	})
}
