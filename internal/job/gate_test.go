package job

import (
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/election"
	"github.com/simba-go/simba/internal/transcript"
	"github.com/simba-go/simba/observe"
	"github.com/simba-go/simba/term"
)

func newListenerStage(t *testing.T) *stage {
	s := newStage(t).set("a", 1, "a1").set("b", 1, "b1").set("c", 1, "c1")
	s.Sink, s.caller = s.event, s.Fake(func(msg actor.Message) { s.logf("%s=%s", msg.(controlRead).control, msg.(controlRead).text) })
	return s.start(NewListener(s.Env))
}

func TestListenerReadsWhatOperatorsAnnounce(t *testing.T) {
	s := newListenerStage(t)
	a, b, c, again := listen{"a", nil, s.caller}, listen{"b", nil, s.caller}, listen{"c", nil, s.caller}, listen{"a", s.newTerm("a", 2), s.caller}
	s.wait(time.Minute).send(a, b, c).wait(10 * time.Second).want("+1m0s read a b c simba.requests; a=a1; b=b1; c=c1; +5s read simba.requests (2 times)")
	s.set(RequestsName, 1, "a").wait(5 * time.Second).want("+5s read simba.requests; read a simba.requests")
	s.set("a", 2, "a2").wait(10 * time.Second).want("+5s read a simba.requests; a=a2; +5s read a simba.requests")
	s.set("a", 3, "a3").set("b", 2, "b2").set(RequestsName, 2, "b").send(again).want("read a simba.requests; a=a3 (2 times); read a b simba.requests; b=b2")
	s.set("b", 3, "b3").set(RequestsName, 3, "other").send(unlisten(again)).send(again).want("read a simba.requests; a=a3; read b simba.requests; b=b3")
	s.set("c", 2, "c2").set(RequestsName, 5, "other").wait(10 * time.Second).want("+5s read simba.requests; read recent simba.requests; read a b c simba.requests; c=c2; +5s read simba.requests")
	s.send(unlisten(again), unlisten(b), unlisten(c)).set("a", 4, "a4").set(RequestsName, 7, "b").wait(5 * time.Second).want("+5s read simba.requests; read recent simba.requests; read a simba.requests; a=a4")

	// A term that begins during a read gets a later one. A client that leads nothing makes no calls.
	s.stall("read").send(b).set("b", 4, "b4").send(listen{"b", again.term, s.caller}).want("read b simba.requests")
	s.send(&backend.ReadNotesAnswer{ID: 1}).next("read").want("b=b3; read b simba.requests")
	s.wait(6*time.Second).send(c, unlisten(a), unlisten(b), unlisten(c), unlisten{"b", again.term, s.caller}).resume("read").wait(time.Minute).want("+6s b=b4; b=b4")
	s.send(a, unlisten(a), &backend.ReadNotesAnswer{}).wait(time.Minute).want("")
	s.send(a).wait(5 * time.Second).want("read a simba.requests; a=a4; +5s read simba.requests")

	var many []actor.Message
	for _, name := range numbers(backend.MaxBatch) {
		many = append(many, listen{name, nil, s.Fake(func(actor.Message) {})})
	}
	s.send(many...).want("read 1000 names; read 999 simba.requests")
}

func TestListenerReportsLongFailures(t *testing.T) {
	s := newListenerStage(t).fail("read", errDown)
	s.send(listen{"a", nil, s.caller}).wait(100*time.Millisecond).fail("read", nil).wait(time.Second).want("read a simba.requests; +100ms read a simba.requests; +200ms read a simba.requests; a=a1")
	s.fail("read", errDown).send(listen{"b", nil, s.caller}).wait(300*time.Millisecond).fail("read", nil).wait(time.Second).want("read b simba.requests; +100ms read b simba.requests; +200ms read b simba.requests; RequestsFailed{Err:down}; +400ms read b simba.requests; CallsResumed{Operation:requests}; b=b1")
	s.fail("read", errDown).wait(2600 * time.Millisecond).want("+2.6s read simba.requests")
	s.send(listen{"c", nil, s.caller}).want("read c simba.requests")

	// Tasks do not wait for a migration, and all controls are read after it.
	s = newListenerStage(t).fail("read", backend.ErrNoExtendedNotes)
	s.send(listen{"a", nil, s.caller}).wait(15 * time.Second).want("read a simba.requests; a=; +5s read simba.requests (3 times)")
	s.fail("read", nil).wait(10 * time.Second).want("+5s read simba.requests; CallsResumed{Operation:requests}; read a simba.requests; a=a1; +5s read simba.requests")
}

func TestListenerLocksAControlThatItMayNotRead(t *testing.T) {
	s := newListenerStage(t).fail("read", backend.ErrPermission)
	s.send(listen{"b", nil, s.caller}).want("read b simba.requests; lock b; get b; b=b1; release b")
	s.wait(5*time.Second).skip().set("b", 2, "b2").fail("read", nil).wait(5 * time.Second)
	s.want("+5s read simba.requests; CallsResumed{Operation:requests}; read b simba.requests; b=b2")
}

func TestListenerIgnoresALockedReadAfterAnOrdinaryOne(t *testing.T) {
	s := newListenerStage(t).fail("read", backend.ErrPermission).stall("put")
	s.send(listen{"b", nil, s.caller}).want("read b simba.requests; lock b; get b")
	s.set("b", 2, "b2").fail("read", nil).wait(time.Second).skip()
	s.set("b", 1, "b1").resume("put").want("")
}

// gateStage has a gate around an election that only does what the test says.
type gateStage struct {
	*stage
	gate *Gate
	host actor.Ref
	term *term.Term
}

func newGateStage(t *testing.T, c GateConfig) *gateStage {
	s := newStage(t)
	c.Env, c.Name, c.View, c.Events, c.Wall = s.Env, "job", new(atomic.Pointer[election.Snapshot]), s.event, s.wall
	c.View.Store(&election.Snapshot{})
	c.Listener = s.Fake(func(msg actor.Message) {
		switch m := msg.(type) {
		case listen:
			s.logf("listen %s #%d", m.control, m.term.Token())
		case unlisten:
			s.logf("unlisten %s #%d", m.control, m.term.Token())
		}
	})
	g := &gateStage{stage: s, gate: &Gate{GateConfig: c}}
	g.host = g.gate.Host(s.caller)
	s.start(g.gate.Around(actor.BehaviorFunc(func(_ actor.Context, msg actor.Message) {
		if step, ok := msg.(func()); ok {
			step()
		} else {
			s.logf("election: %s", describe(msg))
		}
	}))).want("election: Started{}")
	return g
}

// lead begins a term, or with token 0 only ends the last one.
func (g *gateStage) lead(token uint64) *gateStage {
	if g.term = nil; token > 0 {
		g.term = g.newTerm("job", token)
	}
	g.send(func() {
		if g.gate.View.Store(&election.Snapshot{Term: g.term}); g.gate.HasTask && token > 0 {
			g.gate.Sink()(observe.TaskStarted{Token: token})
			g.host.Tell(election.StartTask{ReplyTo: g.root, Term: g.term})
		}
	})
	return g
}

func (g *gateStage) tell(msg actor.Message) *gateStage {
	g.send(func() { g.host.Tell(msg) })
	return g
}

// control changes the control of the job or its group, and lets the gate read it.
func (g *gateStage) control(name, text string) *gateStage {
	name = ControlName(name)
	g.set(name, g.notes[name].Version+1, text).send(controlRead{name, g.term, text})
	return g
}

// quiet removes the calls for the control's lease from the transcript, except for the last write.
func (g *gateStage) quiet() *gateStage {
	var log []string
	for _, entry := range g.log {
		switch {
		case strings.HasPrefix(entry, "put "):
			log = append(log, "confirm "+g.notes[ControlName("job")].Text)
		case !strings.HasSuffix(entry, "lock control") && entry != "get job" && entry != "get control" && entry != "release control":
			log = append(log, entry)
		}
		if n := len(log); n > 1 && log[n-1] == log[n-2] && strings.HasPrefix(entry, "put ") {
			log = log[:n-1]
		}
	}
	g.log = log
	return g
}

const paused = `{"pause":{"id":4,"by":"ann","reason":"why","since":0}}`

func TestGateHoldsTheTaskUntilItHasReadTheControls(t *testing.T) {
	g := newGateStage(t, GateConfig{Group: "all", HasTask: true})
	g.lead(1).control("job", "").want("listen control #1; listen all:simba.control #1")
	g.control("all", "").want("TaskStarted{Token:1}; StartTask{Term:job#1}")
	g.gate.Sink()(observe.TaskEnded{Token: 1})
	g.tell(election.DrainTask{}).send(election.TaskExited{}).want("TaskEnded{Token:1}; DrainTask{}; election: TaskExited{}")

	old := g.term
	g.lead(2).control("all", "").send(controlRead{ControlName("job"), old, ""}).want("unlisten control #1; listen control #2; unlisten all:simba.control #1; listen all:simba.control #2")
	g.tell(election.CancelTask{}).want("election: TaskExited{Term:job#2}")
	g.gate.Sink()(observe.TaskEnded{Token: 2})
	g.gate.Sink()(observe.TaskEnded{Token: 9})
	g.lead(3).expire("job")
	g.control("all", "").control("job", "").lead(0).want("TaskEnded{Token:9}; unlisten control #2; listen control #3; unlisten all:simba.control #2; listen all:simba.control #3; unlisten control #3; unlisten all:simba.control #3")
	g.tell(election.DrainTask{}).want("election: TaskExited{Term:job#3 Late:true}")
	g.lead(4).skip().send(func() { g.host.Tell(election.CancelTask{}); g.gate.View.Store(&election.Snapshot{}) }).want("unlisten control #4; unlisten all:simba.control #4; election: TaskExited{Term:job#4}")
	g.lead(5).skip().send(transcript.Kill{}).want("election: Stopping{}; unlisten control #5; unlisten all:simba.control #5; exit")
}

func TestGatePausesATask(t *testing.T) {
	g := newGateStage(t, GateConfig{HasTask: true})
	g.lead(1).control("job", paused).want(`listen control #1; JobPaused{Name:job Token:1 By:ann Reason:why}; lock control; get job; put control v1 {"confirmed":{"token":1,"own":4}}; put control v2 {"pause":{"id":4,"by":"ann","reason":"why","since":0},"confirmed":{"token":1,"own":4}}; release control`)
	g.control("job", g.notes[ControlName("job")].Text).wait(time.Minute).want("")
	g.control("job", `{"confirmed":{"token":1,"own":4}}`).quiet().want("JobResumed{Name:job Token:1}; TaskStarted{Token:1}; StartTask{Term:job#1}; confirm ")
	g.control("job", paused).quiet().want(`JobPaused{Name:job Token:1 By:ann Reason:why}; confirm {"pause":{"id":4,"by":"ann","reason":"why","since":0},"confirmed":{"token":1,"own":4,"stopping":true}}; election: StepDown{}`)
	g.control("job", "").quiet().want("JobResumed{Name:job Token:1}")
	g.lead(2).control("job", `{"pause":{"id":4},"confirmed":{"token":2,"own":4}}`).want("unlisten control #1; listen control #2; JobPaused{Name:job Token:2}")
	g.lead(3).control("job", "").send(election.TaskExited{}).skip()
	g.control("job", paused).quiet().want(`JobPaused{Name:job Token:3 By:ann Reason:why}; confirm {"pause":{"id":4,"by":"ann","reason":"why","since":0},"confirmed":{"token":3,"own":4}}`)
	newGateStage(t, GateConfig{}).lead(1).control("job", paused).want("listen control #1")

	// A pause ends at its time, which the gate checks each second.
	g = newGateStage(t, GateConfig{Group: "all", HasTask: true}).lead(1).control("job", "")
	g.send(election.TaskExited{}).skip()
	g.control("all", `{"pause":{"id":5,"by":"bob","until":2500}}`).quiet().want(`JobPaused{Name:job Token:1 By:bob}; confirm {"confirmed":{"token":1,"group":5}}`)
	g.wait(time.Minute)
	g.quiet().want("+3s JobResumed{Name:job Token:1}; TaskStarted{Token:1}; StartTask{Term:job#1}; confirm ")
	g.send(election.TaskExited{})
	g.control("job", `{"pause":{"id":6,"until":61500}}`).skip().wait(time.Minute).want(`+2s JobResumed{Name:job Token:1}; lock control; get job; get control; put control v6 {"pause":{"id":6,"by":"","since":0,"until":61500}}; release control`)
	g.control("job", `{"pause":{"id":7,"until":999000}}`).lead(2).skip().wait(time.Minute).want("")
}

func TestGateConfirmsAfterTheScheduleHasObeyed(t *testing.T) {
	g := newGateStage(t, GateConfig{HasTask: true, Scheduled: true})
	g.lead(1).control("job", "").want("listen control #1; TaskStarted{Token:1}; StartTask{Term:job#1}")
	g.control("job", paused).send(Obeyed{9}).want("JobPaused{Name:job Token:1 By:ann Reason:why}; Orders{ID:1 Term:job#1 Paused:true}")
	g.send(Obeyed{1})
	g.quiet().want(`confirm {"pause":{"id":4,"by":"ann","reason":"why","since":0},"confirmed":{"token":1,"own":4,"skips":true}}`)
	g.control("job", "").send(Obeyed{2})
	g.quiet().want("JobResumed{Name:job Token:1}; Orders{ID:2 Term:job#1}")
	g.control("job", `{"runs":[{"id":1,"state":"failed"},{"id":2,"state":"new"}]}`).send(Obeyed{3})
	g.quiet().want(`Orders{ID:3 Term:job#1 Run:true}; confirm {"runs":[{"id":1,"by":"","tick":0,"state":"failed"},{"id":2,"by":"","tick":0,"state":"accepted"}]}`)
	g.control("job", g.notes[ControlName("job")].Text).send(Obeyed{4}).want("Orders{ID:4 Term:job#1 Run:true}")
	g.lead(2).control("job", paused).want("unlisten control #1; listen control #2; JobPaused{Name:job Token:2 By:ann Reason:why}; TaskStarted{Token:2}; Orders{ID:5 Term:job#2 Paused:true}; StartTask{Term:job#2}")
	newGateStage(t, GateConfig{}).lead(1).control("job", `{"runs":[{"id":2,"state":"new"}]}`).quiet().want(`listen control #1; confirm {"runs":[{"id":2,"by":"","tick":0,"state":"refused"}]}`)

	g = newGateStage(t, GateConfig{HasTask: true, Scheduled: true}).lead(1).control("job", `{"pause":{"id":6,"until":2500}}`)
	if g.skip().wait(time.Minute).want("+3s JobResumed{Name:job Token:1}; Orders{ID:2 Term:job#1 Resumed:2500}"); g.Pending() > 0 {
		t.Error("a timer runs after the pause")
	}
}

func TestGateStepsDownAfterItsConfirmation(t *testing.T) {
	g := newGateStage(t, GateConfig{HasTask: true})
	g.lead(1).control("job", `{"stepdown":{"token":1,"by":"ann","for":7}}`).quiet().want(`listen control #1; confirm {"stepdown":{"token":1,"by":"ann","for":7,"obeyed":1}}; StepDownRequested{Name:job Token:1 By:ann Cooldown:7ns}; election: StepDown{Cooldown:7ns}`)
	g.control("job", "").want("")
	g.lead(2).control("job", `{"stepdown":{"token":1,"until":1}}`).quiet().want(`unlisten control #1; listen control #2; confirm {"stepdown":{"token":1,"until":1,"obeyed":2}}; StepDownRequested{Name:job Token:2 Cooldown:5s}; election: StepDown{Cooldown:5s}`)
	g.lead(3).control("job", `{"stepdown":{"token":3,"for":-7}}`).quiet().want(`unlisten control #2; listen control #3; confirm {"stepdown":{"token":3,"for":-7,"obeyed":3}}; StepDownRequested{Name:job Token:3 Cooldown:-7ns}; election: StepDown{}`)
	g.wait(time.Millisecond).skip()
	g.lead(4).control("job", `{"stepdown":{"token":1,"until":1}}`).want("unlisten control #3; listen control #4; TaskStarted{Token:4}; StartTask{Term:job#4}")

	// The operator withdraws the request during an outage.
	g.fail("put", errDown)
	g.lead(5).control("job", `{"stepdown":{"token":5}}`).wait(time.Second).want("unlisten control #4; listen control #5; lock control; get job; +100ms get job; +200ms get job; RequestsFailed{Name:job Token:5 Err:down}; +400ms get job")
	g.fail("put", nil).set(ControlName("job"), 20, "").send(Amended{From: g.caller}).wait(time.Second).want("+500ms get job; get control; TaskStarted{Token:5}; StartTask{Term:job#5}; release control")
	g.fail("put", errDown)
	g.control("job", paused).control("job", paused).wait(300 * time.Millisecond).want("JobPaused{Name:job Token:5 By:ann Reason:why}; lock control; get job; +100ms get job; +200ms get job; RequestsFailed{Name:job Token:5 Err:down}")
	g.lead(0).wait(time.Minute).want("unlisten control #5; release control")
}
