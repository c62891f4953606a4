package group

import (
	"cmp"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/internal/testclock"
	"github.com/simba-go/simba/lock"
	"github.com/simba-go/simba/observe"
	"github.com/simba-go/simba/session"
	"github.com/simba-go/simba/term"
)

var errTask = errors.New("the disk is full")

// script runs the member "a" of the group "g", with a lease of 15s and a renew interval of 5s. The
// test sets the clock and the leases of others, and says when the member looks. The script answers
// the member's requests, and logs what it does. Names have no prefix "g:", and times are seconds.
type script struct {
	actor.Context
	t       *testing.T
	config  Config
	member  actor.Behavior
	view    atomic.Pointer[Snapshot]
	now     actor.Instant
	leases  map[string]backend.Holder
	token   uint64
	note    backend.Note
	err     error  // of all reads
	silent  string // sessions that do not answer a roll call
	answers []func()
	waiting func()        // acquires the lock that has last found its name held
	won     *term.Term    // the newest
	timer   actor.Message // the newest
	read    []string      // names, since the last look began
	health  Health        // the last one that was logged
	hide    string        // a regular expression for lines that want ignores
	log     []string
}

// inbox is an address that passes messages to a function.
type inbox func(actor.Message)

func (f inbox) Tell(msg actor.Message) { f(msg) }
func (inbox) String() string           { return "inbox" }

type scriptLock struct {
	inbox
	names []string
}

type idleTimer struct{}

func (idleTimer) Stop() bool { return true }

func seconds(s float64) time.Duration { return time.Duration(s * float64(time.Second)) }

// newScript returns a member that has not started.
func newScript(t *testing.T, c Config) *script {
	s := &script{t: t, leases: make(map[string]backend.Holder), hide: "alive|^after|^report|join$"}
	s.note = backend.Note{Version: 1, Text: fmt.Sprint("partitions ", c.Partitions)}
	c.Name, c.Params, c.View = "g", session.Defaults(15*time.Second), &s.view
	c.Sink = func(e observe.Event) {
		if b, ok := e.(observe.GroupBlocked); !ok {
			s.record("unblocked")
		} else if by, ok := errors.AsType[*BlockedError](b.Err); ok {
			s.record("%s blocks %s.", by.Holder.Session, b.Name)
		} else {
			s.record("%s: %v", b.Name, b.Err)
		}
	}
	s.config, s.member = c, New(c)
	return s
}

// joined returns a member whose roll call has ended at time 0. Each letter of seats is a session,
// and a capital one runs a release without flags. "-" is a seat that became free after the join.
func joined(t *testing.T, c Config, seats, owners string) *script {
	c.Partitions = len(owners)
	s := newScript(t, c)
	for i, r := range strings.ReplaceAll(seats, "-", "?") {
		if r != 'a' {
			s.set(fmt.Sprintf("member:%d=%c", i, r))
		}
		if r > 'a' {
			s.set(fmt.Sprintf("%d.v2=%c", i, r))
		}
	}
	s.own(owners).tell(0, actor.Started{})
	for i, r := range seats {
		if r == '-' {
			s.set(fmt.Sprintf("member:%d=", i))
		}
	}
	for range 8 {
		s.look(0)
	}
	s.log = nil
	return s
}

func (s *script) Tell(msg actor.Message) { s.member.Receive(s, msg) }
func (s *script) String() string         { return "group" }
func (s *script) Now() actor.Instant     { return s.now }
func (s *script) Self() actor.Ref        { return s }
func (s *script) Stop()                  { s.record("exit") }
func (s *script) Report(err error)       { s.t.Errorf("the member reports: %v", err) }

func (s *script) After(d time.Duration, msg actor.Message) actor.Timer {
	s.record("after %v", d)
	s.timer = msg
	return idleTimer{}
}

func (s *script) Spawn(name string, _ actor.Behavior) actor.Ref {
	l := &scriptLock{names: []string{strings.TrimPrefix(name, "lock ")}}
	if seat, _ := ParseName(l.names[0]); seat.Role == RoleSeat {
		l.names = append(l.names, (&group{Config: s.config}).ownFlags(seat.Number)...)
	}
	return l
}

func (s *script) Send(to actor.Ref, msg actor.Message) {
	replyTo := actor.Ref(s)
	if request, ok := msg.(*actor.Request); ok {
		msg, replyTo = request.Message, request.ReplyTo()
	}
	answer := func(a actor.Message) { s.answers = append(s.answers, func() { replyTo.Tell(a) }) }
	switch m := msg.(type) {
	case lock.Acquire:
		s.record("acquire %s", to.(*scriptLock).names[0][2:])
		s.acquire(to.(*scriptLock).names, m.Once, answer)
	case lock.Release:
		s.record("release %s", to.(*scriptLock).names[0][2:])
		for _, name := range to.(*scriptLock).names {
			if s.leases[name].Session == "a" {
				delete(s.leases, name)
			}
		}
	case session.Inspect:
		answer(s.inspect(m.Names))
	case *backend.NoteRequest:
		if m.Note.Version > s.note.Version {
			s.note = m.Note
		}
		answer(&backend.NoteAnswer{ID: m.ID, Held: true, Note: s.note})
	case Start:
		s.record("start %d", m.Partition)
	case Stop:
		s.record("stop %d", m.Partition)
		answer(Stopped(m))
	case shareReport:
		s.record("report %s %v %v", m.session, m.shares, m.donors)
	}
}

func (s *script) acquire(names []string, once bool, answer func(actor.Message)) {
	var won lock.Acquired
	for _, name := range names {
		if h := s.leases[name]; h.Held && once {
			answer(&lock.HeldError{Holder: h})
			return
		} else if h.Held {
			s.waiting = func() { s.acquire(names, once, answer) }
			return
		}
	}
	for _, name := range names {
		s.set(name[2:] + "=a")
		s.won = term.New(name, "a", s.token, nil)
		won.Terms = append(won.Terms, s.won)
	}
	answer(won)
}

func (s *script) inspect(names []string) *backend.InspectAnswer {
	a := &backend.InspectAnswer{Err: s.err}
	for _, name := range names {
		if s.read = append(s.read, name[2:]); len(s.read) > 100_000 {
			s.t.Fatal("the member does not stop reading")
		}
		if seat, ok := strings.CutSuffix(name[2:], ".alive"); ok {
			if peer := s.leases["g:member:"+seat].Session; peer != "a" && !strings.Contains(s.silent, peer) {
				s.set(name[2:] + "=" + peer)
			}
		}
		a.Holders = append(a.Holders, cmp.Or(s.leases[name], backend.Holder{Name: name}))
	}
	return a
}

// set takes words such as "full:1=b", which grants a lease with a new token, and "full:1=".
func (s *script) set(leases string) *script {
	for word := range strings.FieldsSeq(leases) {
		name, by, _ := strings.Cut("g:"+word, "=")
		if delete(s.leases, name); by != "" {
			s.token++
			s.leases[name] = backend.Holder{Name: name, Held: true, Session: by, Label: by, Token: s.token}
		}
	}
	return s
}

// own sets the owner of each partition. "-" is a free one.
func (s *script) own(owners string) *script {
	for p, r := range owners {
		if by := strings.Trim(string(r), "-"); s.leases[PartitionName("g", p)].Session != by {
			s.set(fmt.Sprint(p, "=", by))
		}
	}
	return s
}

// tell delivers a message, and the answers to all requests that follow from it.
func (s *script) tell(at float64, msg actor.Message) *script {
	s.now = actor.Instant(testclock.Origin(s.t) + seconds(at))
	for s.Tell(msg); len(s.answers) > 0; s.answers = s.answers[1:] {
		s.answers[0]()
	}
	if h := s.view.Load().Health; h != s.health {
		s.health = h
		s.record("%v", h)
	}
	return s
}

func (s *script) look(at float64) *script {
	s.read = nil
	return s.tell(at, lookNow{})
}

// fail reports failures of a task that has run for lasted.
func (s *script) fail(partition int, lasted float64, times ...float64) *script {
	for _, at := range times {
		s.tell(at, taskFailed{partition, errTask, seconds(lasted)})
	}
	return s
}

func (s *script) record(format string, args ...any) {
	s.log = append(s.log, fmt.Sprintf(format, args...))
}

// want checks what the member has done since the last check.
func (s *script) want(want string) {
	s.t.Helper()
	if got := strings.Join(slices.DeleteFunc(s.log, regexp.MustCompile(s.hide).MatchString), ", "); got != want {
		s.t.Fatalf("the member does %q, want %q", got, want)
	}
	s.log = nil
}

// wantCount checks the number of partitions that the member should own.
func (s *script) wantCount(want int) {
	s.t.Helper()
	if got := s.view.Load().Partitions; len(got) != want {
		s.t.Fatalf("the member wants the partitions %v, but should want %d", got, want)
	}
	s.log = nil
}
