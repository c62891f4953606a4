package group

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/internal/testkit/testclock"
	"github.com/simba-go/simba/internal/testkit/transcript"
	"github.com/simba-go/simba/lock"
	"github.com/simba-go/simba/observe"
	"github.com/simba-go/simba/session"
	"github.com/simba-go/simba/term"
)

var (
	errTask = errors.New("the disk is full")

	faults = map[string]error{
		"down": errors.New("down"), "no-notes": backend.ErrNoNotes, "closed": &session.ClosedError{},
	}
)

// stage runs the member "a" of the group "g" in virtual time, and plays its locks, its session, its
// host, the store and the other members. The lease is 15 s, the renew interval 5 s, and the minimum
// back-off 100 ms. Names have no prefix "g:". A partition changes its owner only by a command.
//
// The calls that a scenario can stall or fail are "read", "read join", "note", "stop" and
// "acquire NAME". Its topics are joining, looks, flags, watches, roll-call and reports.
type stage struct {
	*transcript.Stage
	t       *testing.T
	config  Config
	member  actor.Ref
	view    atomic.Pointer[Snapshot]
	health  Health // the last one that was logged
	aborted bool   // the member may answer Leave although its partitions have not stopped

	leases    map[string]backend.Holder
	token     uint64
	note      *backend.Note
	locks     map[string]*fakeLock // the newest for each name
	silent    string               // the session that does not answer a roll call
	lastRead  *actor.Request
	namesRead int
}

// fakeLock stands for a lock of the member.
type fakeLock struct {
	actor.Ref
	names    []string
	request  *actor.Request
	waiting  bool
	released bool
	terms    []*term.Term
}

func newStage(t *testing.T) *stage {
	s := &stage{
		Stage: transcript.NewStage(t, actor.Instant(testclock.Origin(t)), faults), t: t,
		leases: map[string]backend.Holder{}, locks: map[string]*fakeLock{},
	}
	s.config = Config{
		Name: "g", Partitions: 2, Params: session.Defaults(15 * time.Second), View: &s.view, Sink: s.event,
		Session: s.Fake(s.session), Store: s.Fake(s.store), Host: s.Fake(s.host),
	}
	return s
}

func short(name string) string { return strings.TrimPrefix(name, "g:") }

func (s *stage) start() {
	member := New(s.config)
	if s.view.Load() == nil {
		s.t.Fatal("a new member has no snapshot")
	}
	if s.note == nil {
		s.note = &backend.Note{Version: 1, Text: fmt.Sprint("partitions ", s.config.Partitions)}
	}
	parent := s.Fake(func(actor.Message) { s.Logf("exit") })
	s.member = s.Spawn(parent, actor.BehaviorFunc(func(ctx actor.Context, msg actor.Message) {
		member.Receive(memberContext{ctx, s}, msg)
		if health := s.view.Load().Health; health != s.health {
			s.health = health
			s.Logf("%v", health)
		}
	}))
}

// memberContext gives the member fake locks, and checks its snapshot at each message.
type memberContext struct {
	actor.Context
	stage *stage
}

func (c memberContext) Spawn(name string, _ actor.Behavior) actor.Ref {
	return c.stage.newLock(strings.TrimPrefix(name, "lock "))
}

// Send checks that the snapshot shows what a message says. The receiver may read it before the
// member's step has ended.
func (c memberContext) Send(to actor.Ref, msg actor.Message) {
	view, shown := c.stage.view.Load(), true
	switch m := msg.(type) {
	case Start:
		shown = slices.Contains(view.Partitions, m.Partition)
	case Refused:
		shown = view.LastErr == m.Err
	case session.Done:
		shown = view.State == Left || c.stage.aborted
	}
	if !shown {
		c.stage.t.Errorf("the member sends %#v while its snapshot is %+v", msg, view)
	}
	c.Context.Send(to, msg)
}

func (s *stage) event(e observe.Event) {
	if w, ok := e.(observe.StoreWarning); ok {
		s.Logf("warning: %s", w.Text)
		return
	}
	blocked, ok := e.(observe.GroupBlocked)
	if !ok {
		s.Logf("unblocked")
	} else if by, ok := errors.AsType[*BlockedError](blocked.Err); ok {
		s.Logf("%s blocks %s", by.Holder.Session, short(blocked.Name))
	} else {
		s.Logf("%s is blocked: %v", short(blocked.Name), blocked.Err)
	}
}

func (s *stage) host(msg actor.Message) {
	switch m := msg.(type) {
	case Start:
		s.Logf("start %d", m.Partition)
	case Stop:
		if m.Patience > 0 {
			s.Logf("move %d", m.Partition)
		} else {
			s.Logf("stop %d", m.Partition)
		}
		s.Serve("stop", func() { s.member.Tell(Stopped{m.Partition}) })
	case Seated:
		s.Detailf("joining", "seated in %s", cmp.Or(m.Session, "no session"))
	case Refused:
		s.Logf("refused: %v", m.Err)
	}
}

func (s *stage) spreader(msg actor.Message) {
	if m := msg.(shareReport); len(m.shares) == 0 {
		s.Detailf("reports", "report no shares")
	} else {
		shares := strings.TrimPrefix(fmt.Sprint(m.shares), "map")
		s.Detailf("reports", "report as %s: shares %s, donors %v", m.session, shares, m.donors)
	}
}

// store plays the note of the join name.
func (s *stage) store(msg actor.Message) {
	m := msg.(*backend.NoteRequest)
	if m.Timeout != s.config.Params.RenewInterval {
		s.t.Errorf("a call has a timeout of %v, want the renew interval", m.Timeout)
	}
	if m.Note.Version == 0 {
		s.Detailf("joining", "get the note")
	} else {
		s.Detailf("joining", "put v%d %s", m.Note.Version, m.Note.Text)
	}
	s.Serve("note", func() {
		held := s.leases["join"].Token == m.Lease.Token
		if held && s.Err("note") == nil && m.Note.Version > s.note.Version {
			*s.note = m.Note
		}
		m.ReplyTo.Tell(&backend.NoteAnswer{ID: m.ID, Err: s.Err("note"), Held: held, Note: *s.note})
	})
}

func (s *stage) session(msg actor.Message) {
	switch m := msg.(type) {
	case session.Watch:
		s.Detailf("watches", "watch %s", short(m.Name))
	case session.Unwatch:
		s.Detailf("watches", "unwatch %s", short(m.Name))
	case *actor.Request:
		s.lastRead = m
		call, names := "read", m.Message.(session.Inspect).Names
		if short(names[0]) == "join" {
			call = "read join"
		}
		answer := s.inspect(names)
		s.Serve(call, func() {
			answer.Err = s.Err(call)
			m.Tell(answer)
		})
	}
}

func (s *stage) inspect(names []string) *backend.InspectAnswer {
	s.Count("reads")
	s.namesRead += len(names)
	switch short(names[0]) {
	case "member:0":
		s.Detailf("looks", "look")
	case "join":
		s.Detailf("looks", "look at join")
	}
	answer := &backend.InspectAnswer{}
	for _, name := range names {
		if l, _ := ParseName(name); l.Role == RoleFlag {
			s.Detailf("flags", "read %s", short(name))
		}
		s.answerRollCall(short(name))
		holder := s.leases[short(name)]
		holder.Name = name
		answer.Holders = append(answer.Holders, holder)
	}
	return answer
}

// answerRollCall lets a different member take its flag "alive" again, if name is that flag.
func (s *stage) answerRollCall(name string) {
	seat, ok := strings.CutSuffix(name, ".alive")
	if peer := s.leases["member:"+seat].Session; ok && peer != "" && peer != "a" && peer != s.silent {
		s.hold(peer, name)
	}
}

// hold grants leases with new tokens.
func (s *stage) hold(session string, names ...string) {
	for _, name := range names {
		s.token++
		s.leases[name] = backend.Holder{Name: "g:" + name, Held: true, Session: session, Label: session, Token: s.token}
	}
}

// free removes leases, and grants them to the locks of the member that wait.
func (s *stage) free(names ...string) {
	for _, name := range names {
		delete(s.leases, name)
		if l := s.locks[name]; l != nil && l.waiting && !l.released {
			s.attempt(l)
		}
	}
}

func (s *stage) newLock(name string) *fakeLock {
	l := &fakeLock{names: []string{name}}
	if seat, _ := ParseName(name); seat.Role == RoleSeat {
		l.names = append(l.names, (&group{Config: s.config}).ownFlags(seat.Number)...)
	}
	l.Ref = s.Fake(func(msg actor.Message) {
		request := msg.(*actor.Request)
		if how, ok := request.Message.(lock.Acquire); ok {
			s.logLock(l, map[bool]string{false: "acquire", true: "try"}[how.Once])
			l.request = request
			s.Serve("acquire "+short(name), func() { s.attempt(l) })
		} else {
			s.logLock(l, "release")
			l.released = true
			s.removeLeases(l)
		}
	})
	s.locks[short(name)] = l
	return l
}

func (s *stage) logLock(l *fakeLock, verb string) {
	switch name := short(l.names[0]); {
	case name == "join" || strings.HasPrefix(name, "member:") && l.terms == nil:
		s.Detailf("joining", "%s %s", verb, name)
	case strings.HasSuffix(name, ".alive"):
		s.Detailf("roll-call", "%s %s", verb, name)
	default:
		s.Logf("%s %s", verb, name)
	}
}

func (s *stage) attempt(l *fakeLock) {
	if err := s.Err("acquire " + short(l.names[0])); err != nil {
		l.request.Tell(err)
		return
	}
	for _, name := range l.names {
		if holder := s.leases[short(name)]; holder.Held {
			l.waiting = !l.request.Message.(lock.Acquire).Once
			if !l.waiting {
				l.request.Tell(&lock.HeldError{Holder: holder})
			}
			return
		}
	}
	for _, name := range l.names {
		s.hold("a", short(name))
		l.terms = append(l.terms, term.New(name, "a", s.token, nil))
	}
	l.waiting = false
	l.request.Tell(lock.Acquired{Terms: l.terms})
	if l.released { // the answer was under way
		s.removeLeases(l)
	}
}

func (s *stage) removeLeases(l *fakeLock) {
	for _, t := range l.terms {
		if s.leases[short(t.Name())].Token == t.Token() {
			delete(s.leases, short(t.Name()))
		}
	}
}
