package job

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/internal/notecall"
	"github.com/simba-go/simba/internal/transcript"
)

// suffix is an edit that appends itself, unless the text ends with it.
type suffix string

func (e suffix) Apply(old string) (string, bool) {
	return old + string(e), !strings.HasSuffix(old, string(e))
}

func (s *stage) note(c NoteConfig) *stage {
	c.Env, c.Name, c.ReplyTo = s.Env, "n", s.caller
	return s.start(NewNote(c))
}

func TestNoteIsComparedAndSwapped(t *testing.T) {
	s := newStage(t).set("n", 3, "a").note(NoteConfig{})
	s.send(Update{1, suffix("b")}).want("lock n; put n v1 b; put n v4 ab; Result{ID:1 Text:ab Version:4 Replaced:a}")
	s.send(Update{2, suffix("b")}, Update{3, nil}).want("get n (2 times); Result{ID:3 Text:ab Version:4}")
	s.set("n", 5, "x").send(Update{4, suffix("c")}).want("put n v5 abc; put n v6 xc; Result{ID:4 Text:xc Version:6 Replaced:x}")
	s.set("n", 9, "d").send(Update{5, suffix("d")}).want("put n v7 xcd; Result{ID:5 Text:d Version:9}")
	s.lose("n").send(Update{6, Replace("e")}).wait(time.Minute).want("lock n; put n v10 e; Result{ID:6 Text:e Version:10 Replaced:d}")
	s.stall("put").stall("release n").send(Update{7, nil}, Close{}).resume("put").want("get n; release n")
	s.resume("release n").want("exit")

	s = newStage(t).set("n", notecall.MaxVersion-2, strings.Repeat("x", backend.MaxNote)).note(NoteConfig{})
	s.send(Update{1, Replace("a")}).want("lock n; put n v1 a; put n v9007199254740990 a; Result{ID:1 Text:a Version:9007199254740990 Replaced:xxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxx}")
	s = newStage(t).note(NoteConfig{Known: backend.Note{Version: 2}})
	s.set("n", notecall.MaxVersion, "").send(Update{}).want(`lock n; get n; Result{Err:simba: the note of "n" has version 9007199254740991 and 0 bytes: want a version from 0 to 2^53-2 and at most 1000 bytes}`)
	s.set("n", 2, strings.Repeat("x", backend.MaxNote+1)).send(Update{}).want(`get n; Result{Err:simba: the note of "n" has version 2 and 1001 bytes: want a version from 0 to 2^53-2 and at most 1000 bytes}`)
	s.stall("put").send(Update{Edit: Replace("a")}, &backend.NoteAnswer{ID: 3, Held: true}).want(`put n v3 a; Result{Err:simba: the note of "n" has version 0 and 0 bytes: want a version from 3 to 2^53-2 and at most 1000 bytes}`)
}

func TestNoteTimesOutAndRetries(t *testing.T) {
	s := newStage(t).stall("lock n").stall("put")
	s.Paced = false
	s.note(NoteConfig{}).send(Update{ID: 1}).wait(time.Second).send(Update{ID: 2}).wait(time.Minute).want(`lock n; +6s Result{ID:2 Err:simba: still waiting for the lease "n"}`)
	s.resume("lock n").send(Update{ID: 3}).wait(time.Minute).resume("put").want("get n; +5s Result{ID:3 Err:simba: the store did not answer in time}")
	s.fail("put", errDown).note(NoteConfig{Retry: true}).send(Update{ID: 4}).fail("put", nil).wait(time.Minute).want("lock n; get n; Result{ID:4 Err:down}; +100ms get n; Result{ID:4}")

	s = newStage(t).stall("lock n").stall("put").note(NoteConfig{Retry: true})
	s.send(Update{ID: 1}).wait(6 * time.Second).resume("lock n").wait(time.Minute).want(`lock n; +5s Result{ID:1 Err:simba: still waiting for the lease "n"}; +1s get n`)
	s.fail("put", errDown).resume("put").wait(time.Second).want("Result{ID:1 Err:down}; +200ms get n; Result{ID:1 Err:down}; +400ms get n; Result{ID:1 Err:down}")
	s.takenOver = true
	s.fail("put", nil).send(Update{ID: 2}).wait(100 * time.Millisecond).want("get n; Result{ID:2 Err:simba: the store does not list this client as the holder}; +100ms get n; Result{ID:2 Err:simba: the store does not list this client as the holder}")
	s.fail("put", backend.ErrNoNotes).wait(time.Minute).want("+200ms get n; Result{ID:2 Err:simba: this store keeps no notes with its leases}")
	s.fail("put", errDown).stall("release n").send(Update{ID: 3}).send(Close{}).wait(time.Minute).want("get n; Result{ID:3 Err:down}; release n")

	s = newStage(t).stall("lock n").stall("release n").note(NoteConfig{}).send(Update{})
	s.stalled["lock n"][0]()
	s.send(Close{}).want("lock n; release n")
}

func TestNoteWorksOnlyDuringItsGuard(t *testing.T) {
	s := newStage(t)
	s.note(NoteConfig{Guard: s.newTerm("n", 1), CheckGuard: true}).send(Update{1, Replace("a")}).want("put n v1 a; Result{ID:1 Text:a Version:1}")
	s.expire("n").send(Update{2, Replace("b")}, Close{}).want(`Result{ID:2 Err:simba: the term of "n" with token 1 has ended: TAKEN_OVER}; exit`)

	s = newStage(t)
	s.takenOver = true
	s.note(NoteConfig{Guard: s.newTerm("g", 1), CheckGuard: true}).send(Update{1, Replace("a")}).want("lock n; get g; Result{ID:1 Err:simba: the store does not list this client as the holder}")
	s.takenOver = false
	s.send(Update{2, Replace("a")}).wait(11 * time.Second).want("get g; put n v1 a; Result{ID:2 Text:a Version:1}")
	s.expire("g").wait(time.Minute).send(Close{}).want("+4s release n; +56s exit")
}

func TestAmendEndsWithItsLastResult(t *testing.T) {
	amend := func(retry bool, err error) *stage {
		s := newStage(t).fail("put", err)
		return s.start(NewAmend(NoteConfig{Env: s.Env, Name: "n", Retry: retry, ReplyTo: s.caller}, Replace("a")))
	}
	amend(false, errDown).want("lock n; put n v1 a; Amended{Result:Result{Err:down}}; release n; exit")
	amend(true, backend.ErrNoNotes).want("lock n; put n v1 a; Amended{Result:Result{Err:simba: this store keeps no notes with its leases}}; release n; exit")
	amend(true, errDown).fail("put", nil).wait(time.Minute).want("lock n; put n v1 a; Amended{Result:Result{Err:down}}; +100ms put n v1 a; Amended{Result:Result{Text:a Version:1}}; release n; exit")
	amend(true, errDown).send(Close{}).want("lock n; put n v1 a; Amended{Result:Result{Err:down}}; release n; exit")
	s := newStage(t)
	s.newTerm("g", 1)
	s.expire("g").start(NewAmend(NoteConfig{Env: s.Env, Name: "n", Guard: s.terms["g"], Retry: true, ReplyTo: s.caller}, Replace("a"))).want(`Amended{Result:Result{Err:simba: the term of "g" with token 1 has ended: TAKEN_OVER}}; exit`)
}

func TestRequestIsAnnouncedFirstAndReleasedLast(t *testing.T) {
	const listed = "lock recent; put recent v1 recent 1 ed535d03; release recent; "
	request := func(s *stage, name string) *stage {
		return s.start(NewRequest(s.Env, name, func(c *Control) { c.StepDown.Token = 7 }, s.caller))
	}
	s := request(newStage(t).stall("release control").stall("release simba.requests"), "job")
	s.want("lock simba.requests; put simba.requests v1 control; " + listed + `lock control; put control v1 {"stepdown":{"token":7}}; release control`)
	s.send(Close{}).resume("release control").want("release simba.requests")
	s.resume("release simba.requests").want(`Amended{Result:Result{Text:{"stepdown":{"token":7}} Version:1}}; exit`)

	request(newStage(t).fail("put", errDown), "job").wait(time.Minute).want("lock simba.requests; put simba.requests v1 control; +100ms put simba.requests v1 control; +200ms put simba.requests v1 control; +400ms put simba.requests v1 control; +800ms put simba.requests v1 control; release simba.requests; Amended{Result:Result{Err:down}}; exit")
	request(newStage(t).fail("put", backend.ErrNoNotes), "job").want("lock simba.requests; put simba.requests v1 control; release simba.requests; Amended{Result:Result{Err:simba: this store keeps no notes with its leases}}; exit")
	request(newStage(t).stall("lock simba.requests"), "job").send(Close{}).want("lock simba.requests; Amended{Result:Result{Err:simba: the store did not answer in time}}; exit")
	request(newStage(t).stall("lock control"), "job").send(Close{}).want("lock simba.requests; put simba.requests v1 control; " + listed + "lock control; release simba.requests; Amended{Result:Result{Err:simba: the store did not answer in time}}; exit")
	request(newStage(t).stall("lock control"), "job").lose(RequestsName).want("lock simba.requests; put simba.requests v1 control; " + listed + "lock control; Amended{Result:Result{Err:simba: the store did not answer in time}}; exit")

	// Close overtakes the win, or the answer to the announcement.
	s = request(newStage(t).stall("lock simba.requests"), "job")
	s.stalled["lock simba.requests"][0]()
	s.send(Close{}).want("lock simba.requests; release simba.requests; Amended{Result:Result{Err:simba: the store did not answer in time}}; exit")
	s = request(newStage(t).stall("put"), "job")
	s.stalled["put"][0]()
	s.send(Close{}).want("lock simba.requests; put simba.requests v1 control; release simba.requests; Amended{Result:Result{Err:simba: the store did not answer in time}}; exit")

	for length, hidden := range map[int]bool{114: false, 115: true, backend.MaxName: true} {
		name := strings.Repeat("n", length)
		if c := ParseControl(request(newStage(t), name).notes[ControlName(name)].Text); (c.Name == name) != hidden || c.StepDown.Token != 7 {
			t.Errorf("a name of %d characters has the control %+v", length, c)
		}
	}
}

func TestCheckpointAnswersInOrder(t *testing.T) {
	checkpoint := func(s *stage) *stage { return s.start(NewCheckpoint(s.Env, s.newTerm("job", 7))) }
	s := checkpoint(newStage(t).stall("put"))
	s.ask(Save{"one"}).ask(Load{}).ask(Save{"two"}).send(Close{}).want("put job v1 checkpoint b25l")
	s.resume("put").want("one; get job; one; put job v2 checkpoint dHdv; two; exit")

	s = checkpoint(newStage(t).set("job", 1, "tick 1").set(CheckpointName("job"), 1, "tick 2"))
	s.ask(Save{"one"}).want(`put job v1 checkpoint b25l; lock checkpoint; get job; put checkpoint v1 checkpoint b25l; simba: the note of "checkpoint" is not a valid checkpoint: "tick 2"`)
	s.set(CheckpointName("job"), 2, "checkpoint ?").ask(Load{}).want(`get checkpoint; simba: the note of "checkpoint" is not a valid checkpoint: "checkpoint ?"`)
	s.set(CheckpointName("job"), 3, "checkpoint "+strings.Repeat("AAAA", 234)).ask(Load{}).want(`get checkpoint; simba: the note of "checkpoint" is not a valid checkpoint: "checkpoint AAAAAAAAAAAAAAAAAAAAAAAAAAAAA"`)
	s.fail("put", errDown).ask(Load{}).ask(Save{"one"}).want(`get checkpoint; simba: loading the checkpoint of "job": down; put checkpoint v4 checkpoint b25l; simba: the outcome is unknown: saving the checkpoint of "job": down`)
	s.fail("put", backend.ErrExpired).ask(Load{}).want(`get checkpoint; simba: the term of "job" with token 7 has ended: SESSION_EXPIRED`)
	s.stall("put").ask(Save{"one"}).ask(Load{}).send(transcript.Kill{}).want(`put checkpoint v4 checkpoint b25l; simba: the outcome is unknown: saving the checkpoint of "job": simba: the store did not answer in time; simba: loading the checkpoint of "job": simba: the store did not answer in time; exit; release checkpoint`)
}

func TestSummariesAreMergedAndPaced(t *testing.T) {
	s := newStage(t)
	s.start(NewSummarizer(SummarizerConfig{Env: s.Env, Wall: s.wall, Events: s.event})).ask(Flush{}).want("Flush{}")
	s.send(Summary{Name: "job", Success: 5}, Summary{Name: "job", Failure: 7, Error: "new"}, Summary{Name: "job", Success: 4, Failure: 6, Error: "old"}).wait(2 * time.Second).want(`+1s lock summary; put summary v1 {"name":"job","success":5,"failure":7,"error":"new"}; release summary`)
	s.fail("put", errDown).send(Summary{Name: "job", Success: 8}).wait(4 * time.Second).want(`+4s lock summary; put summary v1 {"name":"job","success":8}; release summary`)
	s.fail("put", nil).send(Summary{Name: "job", Failure: 7, Error: "same"}).wait(time.Minute).want(`+5s lock summary; put summary v1 {"name":"job","success":8,"failure":7,"error":"same"}; put summary v2 {"name":"job","success":8,"failure":7,"error":"same"}; release summary`)
	s.stall("release summary").send(Summary{Name: "job", Success: 1}).ask(Flush{}).want(`lock summary; put summary v1 {"name":"job","success":1}; release summary`)
	s.resume("release summary").wait(time.Minute).want("Flush{}")
	s.fail("put", backend.ErrNoNotes).send(Summary{Name: "job", Success: 9}).wait(time.Minute).want(`+1s lock summary; put summary v1 {"name":"job","success":9}; release summary`)
	for range 6 {
		s.send(Summary{Name: "job", Success: 9}).wait(600 * time.Millisecond)
	}
	s.wait(time.Minute).want(`+1s lock summary; put summary v1 {"name":"job","success":9}; release summary; +5s lock summary; put summary v1 {"name":"job","success":9}; release summary`)

	s.fail("put", nil).stall("put")
	for i := range 40 {
		s.send(Summary{Name: fmt.Sprint(i), Failure: 1, Error: strings.Repeat("é", backend.MaxNote)})
	}
	if n := len(s.wait(time.Second).stalled["put"]); n != 32 {
		t.Errorf("%d writes are under way, want 32", n)
	}
	s.resume("put")
	for i := range 40 {
		text := s.notes[SummaryName(fmt.Sprint(i))].Text
		if got, ok := ParseSummary(text); !ok || len(text) > backend.MaxNote || len(got.Error) < backend.MaxNote/2 {
			t.Fatalf("summary %d is %s", i, text)
		}
	}
	if got, ok := ParseSummary(`{"name":"job","success":"1"}`); ok || got != (Summary{}) {
		t.Errorf("an invalid summary is %+v, %t", got, ok)
	}
}
