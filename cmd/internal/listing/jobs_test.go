package listing

import (
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/simba-go/simba/schedule/jobs"
)

func TestJobsTable(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		day := func(day, hour int) time.Time { return time.Date(2027, 2, day, hour, 4, 5, 0, time.Local) }
		time.Sleep(time.Until(day(2, 12)))
		paused := jobs.Job{
			Name: "billing", Kind: jobs.KindOnce, State: jobs.Paused, Attempt: 1, Requests: 1, PeriodKey: "k\a",
			Pause: jobs.Pause{Since: day(2, 7), By: "alice", Confirmed: true},
		}
		failed := jobs.Job{
			Name: "report", Kind: jobs.KindSchedule, State: jobs.Failed, Leader: "web\a", Attempt: 3,
			When: "4 3 * * *", Zone: "UTC", LastSuccess: day(1, 3), LastFailure: day(2, 3), Next: day(3, 3),
			Error: "exit code 7: \x1b[2J\ndisk full\n", FailedBy: "web-2", FailedTick: time.Unix(1801537440, 0).UTC(),
		}
		recovered := jobs.Job{Name: "a", State: jobs.OK, LastFailure: day(2, 3), LastSuccess: day(2, 4), Error: "old"}
		unknown := jobs.Job{Name: "b", State: jobs.Unknown, Reason: "no record"}
		keyFailed := jobs.Job{Name: "c", State: jobs.Failed, LastFailure: day(2, 3), Error: "busy", FailedKey: "7"}
		for want, shown := range map[string][]jobs.Job{
			"The store has no runs to list. simba status shows the tasks and locks that are held.\n": nil,
			`
NAME  KIND  STATE    LEADER  SUCCESS   FAILURE   ATTEMPT  NEXT  WHEN
c           failed   -       -         03:04:05  -        -     -
a           ok       -       04:04:05  03:04:05  -        -     -
b           unknown  -       -         -         -        -     -

c: last failure, key "7": busy
b: unknown: no record
`: {recovered, unknown, keyFailed},
			`
NAME    KIND      STATE   LEADER  SUCCESS           FAILURE   ATTEMPT  NEXT              WHEN
report  schedule  failed  web�    2027-02-01 03:04  03:04:05  3        2027-02-03 03:04  4 3 * * * (UTC)

report: last failure on web-2, tick 2027-02-02T03:04:00Z: exit code 7: �[2J
    disk full
`: {failed},
			`
NAME     KIND  STATE   LEADER  SUCCESS  FAILURE  ATTEMPT  NEXT  WHEN
billing  once  paused  -       -        -        1        -     -

billing: since 07:04:05, paused by "alice"
billing: requested runs without a result: 1
billing: key of the last run with --per: k�
`: {paused},
		} {
			wantOutput(t, want, func(w io.Writer) error { return WriteJobs(w, shown) })
		}
	})
}

// A terminal shows the end of a long list, so the failures and their count are there.
func TestLongListEndsWithWhatIsWrong(t *testing.T) {
	var all []jobs.Job
	for i := range 500 {
		all = append(all, jobs.Job{Name: fmt.Sprint("job-", i), State: jobs.OK, PeriodKey: "k"})
	}
	all[300].State, all[300].Error = jobs.Failed, "disk full"
	var out strings.Builder
	err := WriteJobs(&out, all)
	const want = "\n\njob-300: last failure: disk full\n" +
		"Jobs that need attention: 1 of 500. simba jobs --attention shows only these.\n"
	if got := out.String(); err != nil || !strings.HasSuffix(got, want) {
		t.Errorf("got %v and ...%s", err, got[len(got)-200:])
	}
}

func TestLongListSumsUpItsBacklog(t *testing.T) {
	for heldUp, want := range []int{0, 1} {
		all := make([]jobs.Job, 30)
		for i := range 25 {
			all[i] = jobs.Job{State: jobs.Waiting, HeldUp: 2 * heldUp}
		}
		var out strings.Builder
		err := WriteJobs(&out, all)
		if got := out.String(); err != nil || strings.Count(got, "held up") != want || strings.Count(got, "25; ticks held up: 50.") != want {
			t.Errorf("got %v and\n%s", err, got)
		}
	}
}

func TestBacklogNamesTheOldestRunAndNoCause(t *testing.T) {
	began := time.Date(2001, 2, 3, 4, 5, 0, 0, time.Local)
	got := backlog([]jobs.Job{
		{Name: "a", State: jobs.Waiting, HeldUp: 2},
		{Name: "b", State: jobs.Running, Running: true, Began: began.Add(time.Hour)},
		{Name: "c", State: jobs.Running, Running: true, Began: began},
	})
	want := "Jobs that wait for a permit: 1; ticks held up: 2. The oldest run is that of c, since 2001-02-03 04:05."
	if got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestPauseBeforeARetry(t *testing.T) {
	const line = "attempt 4 is due 1.25s after that failure"
	tick := time.Unix(1801537440, 0)
	j := jobs.Job{
		State: jobs.Retrying, Attempt: 3, Error: "busy", Tick: tick, FailedTick: tick,
		LastFailure: tick.Add(time.Second), Next: tick.Add(2250 * time.Millisecond),
	}
	if got := details(j, true); !slices.Contains(got, line) {
		t.Errorf("got %q, want %q", got, line)
	}
	j.Requests = 1 // Next may then be the next tick
	if got := details(j, true); slices.Contains(got, line) {
		t.Errorf("got %q for the retry of a request", got)
	}
}

func TestPausedSetAndOpenFailure(t *testing.T) {
	at := time.Unix(1801537440, 0).UTC()
	pause := jobs.Pause{Since: at, By: "alice", Set: "shop", Confirmed: true}
	held := jobs.Job{Name: "shop.a", Set: "shop", State: jobs.Paused, Pause: pause, SetPause: pause}
	exempt := jobs.Job{
		Name: "shop.b", Set: "shop", State: jobs.Running, SetPause: pause,
		LastFailure: at, LastSuccess: at.Add(time.Second), FailedTick: at, Error: "disk full", Unresolved: true,
	}
	for _, all := range [][]jobs.Job{{held, exempt}, {exempt}} {
		var out strings.Builder
		if err := WriteJobs(&out, all); err != nil {
			t.Fatal(err)
		}
		for _, part := range []string{
			`paused by "alice"`, "resumed by name, and run: 1", "simba jobs resume shop --all",
			"tick 2027-02-02T03:04:00Z: disk full", "simba jobs run shop.b --tick 2027-02-02T03:04:00Z",
		} {
			if strings.Count(out.String(), part) != 1 {
				t.Errorf("want %q once in:\n%s", part, &out)
			}
		}
	}
}
