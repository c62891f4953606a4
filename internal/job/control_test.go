package job

import (
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/simba-go/simba/backend"
)

func TestControlIsShortenedToFitItsNote(t *testing.T) {
	run := func(id uint64, state RequestState, by, err int) Request {
		return Request{ID: id, State: state, By: strings.Repeat("b", by), Error: strings.Repeat("e", err)}
	}
	fits := backend.MaxNote - len(encode(Control{Runs: []Request{run(1, RequestFailed, 0, 1)}})) + 1
	for _, test := range []struct {
		runs []Request
		want string // the ID of each run that is left, and the length of its error
	}{
		{[]Request{run(1, RequestFailed, 0, fits)}, fmt.Sprint(" 1:", fits)},
		{[]Request{run(1, RequestFailed, 0, fits+1)}, fmt.Sprint(" 1:", (fits+1)/2)},
		{[]Request{run(1, RequestFailed, 0, 300), run(2, RequestFailed, 0, 400), run(3, RequestStarted, 0, 300)}, " 1:300 2:200 3:300"},
		{[]Request{run(1, RequestFailed, 0, 500), run(2, RequestFailed, 0, 450)}, " 1:250 2:450"},
		{[]Request{run(1, RequestNew, 0, 0), run(2, RequestFailed, 0, 300), run(3, RequestFailed, 0, 300), run(4, RequestRefused, 0, 300)}, " 1:0 3:300 4:300"},
		{[]Request{run(1, RequestSucceeded, 500, 0), run(2, RequestAccepted, 500, 0)}, " 2:0"},
		{[]Request{run(1, RequestNew, 500, 0), run(2, RequestNew, 500, 0)}, " 1:0 2:0"},
	} {
		text, _ := Change(func(c *Control) { c.Runs = test.runs }).Apply("")
		got := ""
		for _, r := range ParseControl(text).Runs {
			got += fmt.Sprint(" ", r.ID, ":", len(r.Error))
		}
		if got != test.want || len(text) > backend.MaxNote {
			t.Errorf("got%s in %d bytes, want%s", got, len(text), test.want)
		}
	}
	byHand := Control{Name: strings.Repeat("é", 600), Runs: slices.Repeat([]Request{{State: RequestNew}}, 50)}
	if text := byHand.text(); len(text) > backend.MaxNote {
		t.Errorf("the note has %d bytes", len(text))
	}
}

// With a full queue and the longest texts, a pause, a step-down and all answers fit without a change.
func TestPauseAndAnswersFitBesideAFullQueue(t *testing.T) {
	const now, token = 1798254000000, math.MaxInt64
	label := strings.Repeat(`"`, 48)
	for name, want := range map[string]int{"": 8, strings.Repeat("n", backend.MaxName): 6} {
		c := Control{Name: name, Skip: now}
		for id := range uint64(20) {
			c.Enqueue(Request{ID: MaxID - id, By: label, Tick: now * 1e6, State: RequestNew})
		}
		c.Pause = Pause{ID: MaxID, By: label, Reason: strings.Repeat("障", 150), Since: now, Until: now}
		c.StepDown = StepDown{Token: token, By: label, Cooldown: time.Hour, Now: true}
		c.MakeRoom()
		for i := range c.Runs {
			c.Runs[i].State = RequestAccepted
		}
		c.Confirmed, c.StepDown.Obeyed = Confirmation{Token: token, Own: MaxID, Group: MaxID, Skips: true}, token
		r := c.FirstOpen()
		r.Attempt, r.Handovers, r.Token, r.Adopted, r.Ended, r.Code = 100, 10, token, true, now, 255
		r.Began = now / 1000
		if size := len(encode(c)); size > backend.MaxNote || len(c.Runs) != want {
			t.Errorf("got %d requests in %d bytes, want %d", len(c.Runs), size, want)
		}
		for i := range c.Runs {
			c.Runs[i].Cancel()
		}
		if kept := ParseControl(c.text()).Runs; len(kept) != want {
			t.Errorf("the note keeps %d of %d cancelled requests", len(kept), want)
		}
	}
}

func TestCancelledRequestIsNotRetried(t *testing.T) {
	for result, want := range map[RequestState]string{
		RequestAccepted:  `{"id":1,"by":"","tick":5,"state":"failed","attempt":2,"code":-1,"error":"cancelled"}`,
		RequestFailed:    `{"id":1,"by":"","tick":5,"state":"failed","attempt":2,"code":-1,"error":"cancelled"}`,
		RequestSucceeded: `{"id":1,"by":"","tick":5,"state":"succeeded","attempt":2,"at":9}`,
	} {
		attempt := Request{ID: 1, By: "ann", Tick: 5, State: RequestStarted, Attempt: 2, Token: 7, Began: 9}
		c := Control{Runs: []Request{attempt}}
		r := &c.Runs[0]
		r.Cancel()
		attempt.State = result
		c.Settle(attempt, 6)
		if !r.IsCancelled() || r.IsOpen() || r.Token != 0 || !r.RunsUnder(7) || r.RunsUnder(0) {
			t.Errorf("the cancelled request is %+v", r)
		}
		c.Settle(attempt, 7)
		r.Cancel()
		if got := encode(r); got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}

type exitError int

func (e exitError) Error() string { return strings.Repeat("é", MaxError) }
func (e exitError) ExitCode() int { return int(e) }

func TestTextsOfNotesAndErrors(t *testing.T) {
	apply := func(e Change, old string) string { return fmt.Sprintln(e.Apply(old)) }
	line := fmt.Sprintln
	long, two := strings.Repeat("n", backend.MaxName), "once ungWv48Bz-pBQUDe"+string(fingerprintOf("b"))
	_, addsAgain := fingerprintOf("abc").Apply(two)
	_, addsToOther := fingerprintOf("abc").Apply("tick 12345678901")
	_, otherIsCheckpoint := ParseCheckpoint("YWJj")
	for i, test := range [][2]string{
		{apply(Change(func(c *Control) { c.Name = "n" }), ""), " false\n"},
		{apply(Change(func(c *Control) { c.Pause = Pause{} }), `{"pause":{"id":4,"by":"ann","reason":"why","since":0}}`), " true\n"},
		{apply(Change(func(c *Control) { c.Pause.By = "<a>" }), `{"stepdown":{"token":1},"runs":1}`), `{"pause":{"id":0,"by":"<a>","since":0}} true` + "\n"},
		{apply(Change(func(c *Control) { c.Confirmed.Token = 1 }), ""), `{"confirmed":{"token":1}} true` + "\n"},
		{line(Pause{ID: 1, Until: 5}.At(4).ID, Pause{ID: 1, Until: 5}.At(5).ID, Pause{ID: 1}.At(5).ID, Pause{By: "ann"}.At(0) == Pause{}), "1 0 1 true\n"},
		{line(ExitCode(exitError(-1)), ExitCode(fmt.Errorf("%w", exitError(1))), ExitCode(exitError(255)), ExitCode(exitError(256)), ExitCode(errors.New("down")), ExitCode((*exitError)(nil))), "0 1 255 0 0 0\n"},
		{ErrorText(exitError(1)), strings.Repeat("é", 115) + " ... " + strings.Repeat("é", 232)},
		{(&PausedError{"job", Pause{By: "ann", Reason: "why"}}).Error(), `simba: "job" was paused by "ann" ("why"); simba jobs resume ends the pause`},
		{line(errors.Is(&PausedError{}, ErrPaused), addsAgain, addsToOther, otherIsCheckpoint), "true false false false\n"},
		{line(WithoutKey(two, "b"), WithoutKey(two, "c") == two, WithoutKey(two[:21], "abc") == "", WithoutKey("tick 1", "b")), "once ungWv48Bz-pBQUDe true true tick 1\n"},
		{line(ListsKey(two, "b"), ListsKey(two[5:], "b"), ListsKey(two+"x", "b"), ListsKey("", "b")), "true false false false\n"},
		{Completion{AtMilli: 1, By: "x" + strings.Repeat("é", 100)}.Text(), "done 1 x" + strings.Repeat("é", 99)},
		{line(ParseCompletion("5 me")), "{0  { false 0}} false\n"},
		{line(IsKeyName(KeyName("job", "k"), "job"), IsKeyName(KeyName(long, "k"), long), IsKeyName(KeyName("job", "k"), "other"), IsKeyName("job:simba.key.1", "job"), IsKeyName("job", "job")), "true true false false false\n"},
		{line(RunsName(long[:117]) == long[:117]+":simba.runs", len(RunsName(long[:118])), PeriodName("job"), SummaryName("job"), ControlName("job")), "true 128 job:simba.period job:simba.summary job:simba.control\n"},
		{line(len(BucketNames("job")), slices.Index(BucketNames("job"), BucketName("job", "abc"))), "256 173\n"},
	} {
		if test[0] != test[1] {
			t.Errorf("case %d: got %q, want %q", i, test[0], test[1])
		}
	}
}

func TestOwnAttemptsRestoreOnlyWhatIsLost(t *testing.T) {
	request := func(state RequestState, attempt int, token uint64) Request {
		return Request{ID: 1, State: state, Attempt: attempt, Token: token}
	}
	cancelled := request(RequestAccepted, 0, 0)
	cancelled.Cancel()
	started, succeeded := request(RequestStarted, 1, 7), request(RequestSucceeded, 1, 7)
	for name, row := range map[string]struct{ stored, own, want Request }{
		"a lost claim":                     {request(RequestNew, 0, 0), started, started},
		"a lost claim and result":          {request(RequestAccepted, 0, 0), succeeded, request(RequestSucceeded, 1, 0)},
		"a lost result":                    {started, request(RequestAccepted, 1, 7), request(RequestAccepted, 1, 0)},
		"a claim that is stored":           {stored: started, own: started},
		"the claim of a different process": {stored: request(RequestStarted, 1, 8), own: succeeded},
		"a later attempt":                  {stored: request(RequestStarted, 2, 7), own: request(RequestAccepted, 1, 7)},
		"an attempt that was given up":     {stored: request(RequestAccepted, 1, 0), own: started},
		"a cancelled request":              {stored: cancelled, own: succeeded},
	} {
		own, c := OwnAttempts{}.With(started).With(row.own), Control{Runs: []Request{row.stored}}
		isLost := row.want != Request{}
		if !isLost {
			row.want = row.stored
		}
		isMissing := own.AreMissingIn(c)
		if own.Restore(&c); c.Runs[0] != row.want || isMissing != isLost || own.AreMissingIn(c) {
			t.Errorf("%s: got %+v and missing = %t, want %+v", name, c.Runs[0], isMissing, row.want)
		}
	}
	var many OwnAttempts
	for id := range uint64(100) {
		many = many.With(Request{ID: id + 1})
	}
	if len(many.requests) != maxOwnAttempts || many.requests[maxOwnAttempts-1].ID != 100 {
		t.Errorf("got %+v, want the last %d requests", many, maxOwnAttempts)
	}
}
