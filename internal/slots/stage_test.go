package slots

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/backend/memory"
	"github.com/simba-go/simba/internal/testkit/testclock"
	"github.com/simba-go/simba/internal/testkit/transcript"
	"github.com/simba-go/simba/observe"
	"github.com/simba-go/simba/session"
	"github.com/simba-go/simba/term"
)

const (
	stageName = "name"
	longLease = 1000 * time.Hour // outlasts each scenario
)

var faults = map[string]error{
	"down": errors.New("down"), "closed": &session.ClosedError{},
	"no-notes": backend.ErrNoNotes, "no-extended-notes": backend.ErrNoExtendedNotes,
}

// stage runs a manager and its locks in virtual time, and plays the session on the model of the
// memory store. The shortest pause is 100 ms, and the longest 2.5 s. Each random number is the
// greatest possible.
//
// The calls that a scenario can stall or fail are "read", "lock NAME", "lock" for all names,
// "release", "put" and "peek". "put" is any call for the note under the lease of the queue, and
// "peek" is a read of it without the lease. A stalled read has seen the store already. The other
// calls reach it when they are answered.
type stage struct {
	*transcript.Stage
	t       *testing.T
	manager *manager
	root    actor.Ref
	request Request // of the next caller
	rank    int64
	callers []*caller
	stopped bool

	model    *memory.Model
	session  string // of the client
	sessions int
	frozen   bool // the terms of wins are invalid on arrival
	claims   map[string]*claim
	watchers map[string][]actor.Ref
	inUse    map[string]bool // by a different lock of the client
	elected  map[string]bool
	locks    int // that have not ended
}

// claim is what the session knows of the lock of a name.
type claim struct {
	session.Join
	joined   actor.Ref // gets the answer to Join; nil after that
	contends bool
	term     *term.Term
}

func newStage(t *testing.T, kind Kind) *stage {
	s := &stage{
		Stage: transcript.NewStage(t, actor.Instant(testclock.Origin(t)), faults), t: t,
		request: Request{Name: stageName, Kind: kind}, model: memory.NewModel(memory.Config{}),
		claims: map[string]*claim{}, watchers: map[string][]actor.Ref{},
		inUse: map[string]bool{}, elected: map[string]bool{},
	}
	s.session = s.open("me", longLease)
	s.manager = &manager{resources: map[key]*resource{}, inUse: map[string]bool{}, localPermits: map[string]int{}, Config: Config{
		Session: s.Fake(s.playSession), Store: s.Fake(s.playStore), Sink: s.event, Spawn: s.spawnLock,
		Params: session.Defaults(15 * time.Second), ExtendedNotes: func() bool { return true }, Clock: s,
	}}
	s.root = s.Spawn(nil, s.manager)
	t.Cleanup(s.wantNothingLeft)
	return s
}

func (s *stage) open(label string, lease time.Duration) string {
	s.sessions++
	grant, err := s.model.Open(s.Now(), strconv.Itoa(s.sessions), lease, label)
	if err != nil {
		s.t.Fatal(err)
	}
	return grant.Session
}

// lockContext keeps the address of a lock that has stopped.
type lockContext struct {
	actor.Context
	stopped *bool
}

func (c lockContext) Stop() { *c.stopped = true }

// spawnLock starts a lock. After its end, requests get [actor.Unanswered], as in a real system.
func (s *stage) spawnLock(_ string, b actor.Behavior) actor.Ref {
	var stopped bool
	s.locks++
	return s.Spawn(nil, actor.BehaviorFunc(func(ctx actor.Context, msg actor.Message) {
		if r, ok := msg.(*actor.Request); ok && stopped {
			r.Tell(actor.Unanswered{Request: r})
		}
		if stopped {
			return
		}
		if _, stopped = msg.(actor.Stopping); stopped {
			b.Receive(ctx, msg)
		} else {
			b.Receive(lockContext{ctx, &stopped}, msg)
		}
		if stopped {
			s.locks--
		}
	}))
}

// event checks that Elected and Revoked alternate for each name.
func (s *stage) event(e observe.Event) {
	var name string
	switch e := e.(type) {
	case observe.Elected:
		name = e.Name
		s.Detailf("events", "elected %s", s.word(name))
	case observe.Revoked:
		name = e.Name
		s.Detailf("events", "revoked %s: %v", s.word(name), e.Reason)
	case observe.StoreWarning:
		s.Logf("warning: %s", e.Text)
		return
	}
	if _, isElected := e.(observe.Elected); s.elected[name] == isElected {
		s.t.Errorf("unexpected event %#v", e)
	}
	s.elected[name] = !s.elected[name]
}

func (s *stage) playSession(msg actor.Message) {
	switch m := msg.(type) {
	case *actor.Request:
		switch r := m.Message.(type) {
		case session.Join:
			s.join(r, m)
		case session.Inspect:
			s.inspect(r.Names, m)
		}
	case session.Contend:
		c := s.claims[m.Name]
		if c == nil {
			return
		}
		if c.contends = true; m.Once != m.Plain {
			s.t.Errorf("got %+v, want that exactly the slots are plain", m)
		}
		s.Logf("%s %s", map[bool]string{true: "try", false: "await"}[m.Once], s.word(m.Name))
		s.attempt(m.Name)
	case session.Release:
		s.release(m.Term, s.claims[m.Term.Name()].Owner)
	case session.Leave:
		s.leave(m)
	case session.Watch:
		s.watch(m)
	case session.Unwatch:
		i := slices.Index(s.watchers[m.Name], m.Watcher)
		if i < 0 {
			s.t.Fatalf("%q is not watched", m.Name)
		}
		s.watchers[m.Name] = slices.Delete(s.watchers[m.Name], i, i+1)
		s.Detailf("watches", "unwatch %s", s.word(m.Name))
	}
}

func (s *stage) join(join session.Join, answer actor.Ref) {
	name := join.Names[0]
	inUse := &session.InUseError{Name: name}
	switch {
	case (s.inUse[name] || s.claims[name] != nil) && !join.Wait:
		s.Logf("%s is in use", s.word(name))
		answer.Tell(inUse)
	case s.claims[name] != nil:
		s.t.Fatalf("two locks wait for %s", name)
	case s.inUse[name]:
		s.Logf("%s is in use", s.word(name))
		s.claims[name] = &claim{Join: join, joined: answer}
		join.Owner.Tell(session.NotWon{Err: inUse})
	default:
		s.claims[name] = &claim{Join: join}
		answer.Tell(session.Done{})
	}
}

// attempt makes an attempt for a name, if a lock contends for it.
func (s *stage) attempt(name string) {
	c, call := s.claims[name], "lock "+s.word(name)
	answer := func() {
		if c == nil || !c.contends {
			return
		}
		if err := cmp.Or(s.Err(call), s.Err("lock")); err != nil {
			c.Owner.Tell(session.NotWon{Err: err})
			return
		}
		outcomes, _ := s.model.Acquire(s.Now(), s.session, c.Names, backend.Each)
		if !outcomes[0].Won {
			c.Owner.Tell(session.NotWon{Holders: []backend.Holder{outcomes[0].Holder}})
			return
		}
		deadline := term.NewDeadline(s, actor.MaxInstant)
		if s.frozen {
			deadline.MarkPassed()
		}
		c.contends, c.term = false, term.New(name, s.session, outcomes[0].Token, deadline)
		c.Owner.Tell(session.Won{Terms: []*term.Term{c.term}})
	}
	s.Serve("lock", func() { s.Serve(call, answer) })
}

func (s *stage) release(t *term.Term, owner actor.Ref) {
	s.Logf("release %s", s.word(t.Name()))
	for _, c := range s.callers {
		if c.term != nil && c.term.Name() == t.Name() && c.term.Valid() {
			s.t.Errorf("%s has a valid term of a lease that is released", c.name)
		}
	}
	s.claims[t.Name()].term = nil
	s.Serve("release", func() {
		s.model.Release(s.Now(), t.Session(), []backend.Lease{{Name: t.Name(), Token: t.Token()}})
		owner.Tell(session.Released{Term: t})
	})
}

func (s *stage) leave(m session.Leave) {
	c := s.claims[m.Name]
	if c == nil || c.Owner != m.Owner {
		return
	}
	if c.term != nil {
		s.release(c.term, c.Owner)
	} else if c.Wait && (c.contends || c.joined != nil) {
		s.Logf("leave %s", s.word(m.Name))
	}
	c.contends = false
	delete(s.claims, m.Name)
}

func (s *stage) watch(m session.Watch) {
	s.watchers[m.Name] = append(s.watchers[m.Name], m.Watcher)
	event := "watch"
	if !m.Awaited {
		event += " slowly"
	}
	if m.ReadAt != 0 && m.ReadAt != s.Now() {
		event += fmt.Sprintf(" since %v ago", s.Now().Sub(m.ReadAt))
	}
	s.Detailf("watches", "%s %s", event, s.word(m.Name))
}

func (s *stage) inspect(names []string, to actor.Ref) {
	var words []string
	for _, name := range names {
		words = append(words, s.word(name))
	}
	s.Costf("reads", "read %s", withRanges(words))
	holders := s.model.Inspect(s.Now(), names)
	s.Serve("read", func() {
		switch err := s.Err("read"); err.(type) {
		case nil:
			to.Tell(&backend.InspectAnswer{Holders: holders})
		case *session.ClosedError:
			to.Tell(err)
		default:
			to.Tell(&backend.InspectAnswer{Err: err})
		}
	})
}

func (s *stage) playStore(msg actor.Message) {
	switch m := msg.(type) {
	case *backend.NoteRequest:
		if m.Note.Version == 0 {
			s.Logf("get note")
		} else {
			s.Logf("put %q", m.Note.Text)
		}
		s.Serve("put", func() {
			answer := &backend.NoteAnswer{ID: m.ID, Err: s.Err("put")}
			if answer.Err == nil {
				answer.Note, answer.Held, answer.Err = s.model.PutNote(s.Now(), m.Session, m.Lease, m.Note)
			}
			m.ReplyTo.Tell(answer)
		})
	case *backend.WriteNotesRequest:
		s.Logf("put %q for %v", m.Writes[0].Note.Text, m.Writes[0].Lifetime)
		s.Serve("put", func() {
			answer := &backend.WriteNotesAnswer{ID: m.ID, Err: cmp.Or(s.Err("put"), s.Err("put with lifetime"))}
			if answer.Err == nil {
				answer.Results, answer.Err = s.model.WriteNotes(s.Now(), m.Session, m.Writes)
			}
			m.ReplyTo.Tell(answer)
		})
	case *backend.ReadNotesRequest:
		s.Logf("peek at note")
		entries := s.model.ReadNotes(s.Now(), m.Names)
		s.Serve("peek", func() {
			answer := &backend.ReadNotesAnswer{ID: m.ID, Err: s.Err("peek")}
			if answer.Err == nil {
				answer.Entries = entries
			}
			m.ReplyTo.Tell(answer)
		})
	}
}

// wantNothingLeft lets all callers leave, and checks that the client then has nothing any more.
func (s *stage) wantNothingLeft() {
	if s.t.Failed() {
		return
	}
	for _, c := range s.callers {
		s.tell(c, "release")
	}
	s.Run(0)
	s.Heal()
	s.Run(0)
	for _, c := range s.callers {
		if c.ends != 1 || c.unanswered != 0 && !s.stopped {
			s.t.Errorf("%s has ended %d times, and lacks %d answers", c.name, c.ends, c.unanswered)
		}
	}
	for name, watchers := range s.watchers {
		if len(watchers) > 0 {
			s.t.Errorf("%s is still watched", name)
		}
	}
	if s.locks > 0 || len(s.claims) > 0 {
		s.t.Errorf("%d locks are left, and %d names in the session", s.locks, len(s.claims))
	}
	if s.stopped {
		return
	}
	for name, isElected := range s.elected {
		if isElected {
			s.t.Errorf("%s lacks the event Revoked", name)
		}
	}
	if timers, kept := s.Pending(), len(s.manager.resources); timers != kept {
		s.t.Errorf("%d timers run for %d resources, want only those that end their memory", timers, kept)
	}
	s.Run(spanMemory)
	if m := s.manager; len(m.resources)+len(m.inUse)+s.Pending() > 0 {
		s.t.Errorf("left are %d resources, %d slots and %d timers", len(m.resources), len(m.inUse), s.Pending())
	}
}

// word returns the word of scenarios for the name of a lease.
func (s *stage) word(name string) string {
	return strings.NewReplacer(LeasesOf(stageName, s.request.Kind).prefix, "", aloneWord, "sign").Replace(name)
}

// names returns the names of leases for words such as "name queue sign 0 4-7".
func (s *stage) names(words string) (names []string) {
	leases := LeasesOf(stageName, s.request.Kind)
	special := map[string]string{"name": stageName, "queue": leases.Queue(), "sign": leases.Sign()}
	for word := range strings.FieldsSeq(words) {
		if name, ok := special[word]; ok {
			names = append(names, name)
			continue
		}
		first, last, _ := strings.Cut(word, "-")
		for n := transcript.Number(s.t, first); n <= transcript.Number(s.t, cmp.Or(last, first)); n++ {
			names = append(names, leases.Slot(n))
		}
	}
	return names
}

// withRanges joins words, and writes consecutive numbers like 4-7.
func withRanges(words []string) string {
	var parts []string
	for len(words) > 0 {
		n := 1
		for first, err := strconv.Atoi(words[0]); err == nil && n < len(words) && words[n] == strconv.Itoa(first+n); {
			n++
		}
		if parts = append(parts, words[0]); n > 1 {
			parts[len(parts)-1] += "-" + words[n-1]
		}
		words = words[n:]
	}
	return strings.Join(parts, " ")
}
