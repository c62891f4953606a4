package permit

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/lock"
	"github.com/simba-go/simba/observe"
	"github.com/simba-go/simba/session"
	"github.com/simba-go/simba/term"
)

var errDown = errors.New("down")

// stage runs a manager and its locks on the test's goroutine, in virtual time. It plays the session,
// the store and the other clients, and keeps a transcript of all that the manager does.
//
// The name is x, and other leases go by their last word, such as "queue" or "0". The calls that a
// test can stall or fail are "read", "note", "take NAME" and "release NAME". The renew interval is
// 5 s, and the minimum back-off 100 ms.
type stage struct {
	t           *testing.T
	now, logged actor.Instant
	mail        []*delivery
	log         []string
	manager     *manager
	root        actor.Ref
	request     Request // of callers, unless the test gives a different one
	tickets     map[string]*Ticket
	open        map[string]int // answers, ends and events that are still to come

	token   uint64
	note    backend.Note
	holders map[string]backend.Holder
	expiry  map[string]actor.Instant // of the sessions that have died
	joins   map[string][]*candidate  // the first one owns the name
	watches map[string]session.Watch
	stalled map[string][]func()
	errs    map[string]error
}

type candidate struct {
	owner     actor.Ref
	name      string
	candidacy uint64 // 0 unless it contends
	term      *term.Term
}

func newStage(t *testing.T, r Request) *stage {
	s := &stage{
		t: t, request: r, tickets: map[string]*Ticket{}, open: map[string]int{}, holders: map[string]backend.Holder{}, expiry: map[string]actor.Instant{},
		joins: map[string][]*candidate{}, watches: map[string]session.Watch{}, stalled: map[string][]func(){}, errs: map[string]error{},
	}
	s.manager = newManager(Config{
		Session: s.fake(s.session), Store: s.fake(s.session), Params: session.Defaults(15 * time.Second), Sink: s.event,
		Spawn: func(_ string, b actor.Behavior) actor.Ref { return &process{stage: s, behavior: b} },
	})
	s.root = &process{stage: s, behavior: s.manager}
	t.Cleanup(s.finish)
	return s
}

// finish ends all faults and all tickets. Then nothing of the manager may be left.
func (s *stage) finish() {
	if s.t.Failed() {
		return
	}
	s.heal()
	for _, caller := range slices.Sorted(maps.Keys(s.tickets)) {
		s.release(caller)
	}
	s.wait(time.Second)
	maps.DeleteFunc(s.open, func(_ string, n int) bool { return n == 0 })
	maps.DeleteFunc(s.holders, func(_ string, h backend.Holder) bool { return h.Session != "me" })
	if len(s.open)+len(s.holders)+len(s.watches)+len(s.manager.resources)+len(s.manager.noteCalls)+len(s.mail) > 0 {
		s.t.Errorf("left: %v, leases %v, watches %v, %d resources, %d calls, %d timers after\n%s",
			s.open, s.holders, s.watches, len(s.manager.resources), len(s.manager.noteCalls), len(s.mail), strings.Join(s.log, "; "))
	}
}

func (s *stage) heal() {
	clear(s.errs)
	for _, call := range slices.Sorted(maps.Keys(s.stalled)) {
		s.resume(call)
	}
	for _, name := range slices.Sorted(maps.Keys(s.joins)) {
		s.attempt(name)
	}
}

type delivery struct {
	at   actor.Instant
	to   *process
	msg  actor.Message
	done bool
}

func (d *delivery) Stop() (stopped bool) { stopped, d.done = !d.done, true; return stopped }

// process is the address and the context of an actor.
type process struct {
	actor.Context
	stage    *stage
	behavior actor.Behavior
	ended    bool
}

func (p *process) String() string                       { return "actor" }
func (p *process) Tell(msg actor.Message)               { p.After(0, msg) }
func (p *process) Self() actor.Ref                      { return p }
func (p *process) Now() actor.Instant                   { return p.stage.now }
func (p *process) Send(to actor.Ref, msg actor.Message) { to.Tell(msg) }
func (p *process) Stop()                                { p.ended = true }
func (p *process) Report(err error)                     { p.stage.t.Error(err) }

func (p *process) After(d time.Duration, msg actor.Message) actor.Timer {
	p.stage.mail = append(p.stage.mail, &delivery{at: p.Now().Add(max(d, 0)), to: p, msg: msg})
	return p.stage.mail[len(p.stage.mail)-1]
}

func (s *stage) fake(receive func(actor.Message)) actor.Ref {
	return &process{stage: s, behavior: actor.BehaviorFunc(func(_ actor.Context, msg actor.Message) { receive(msg) })}
}

func (s *stage) Now() actor.Instant { return s.now }

func (s *stage) wait(d time.Duration) *stage {
	end := s.now.Add(d)
	for range 20000 {
		s.mail = slices.DeleteFunc(s.mail, func(d *delivery) bool { return d.done || d.to.ended })
		next := slices.MinFunc(append(s.mail, &delivery{at: end + 1}), func(a, b *delivery) int { return cmp.Compare(a.at, b.at) })
		if s.now = min(next.at, end); next.at > end {
			return s
		}
		next.done = true
		if next.to.behavior.Receive(next.to, next.msg); next.to.ended {
			next.to.behavior.Receive(next.to, actor.Stopping{})
		}
	}
	panic("the actors never rest")
}

func short(name string) string { return name[strings.LastIndexByte(name, '.')+1:] }

func (s *stage) logf(format string, args ...any) {
	entry := fmt.Sprintf(format, args...)
	if s.now > s.logged {
		entry = fmt.Sprintf("+%v %s", s.now.Sub(s.logged), entry)
	}
	s.log, s.logged = append(s.log, entry), s.now
}

// want compares the transcript since its last call. "+1s" is the time since the entry before, and
// "+1s +2s" repeats an entry. "read 16" is a look at 16 slots, and "check 3" one at slot 3.
func (s *stage) want(want string) {
	s.t.Helper()
	var entries []string
	for i, entry := range s.log {
		pause, text, _ := strings.Cut(entry, " ")
		if pause[0] == '+' && i+1 < len(s.log) && s.log[i+1][0] == '+' && strings.HasSuffix(s.log[i+1], "s "+text) {
			entries = append(entries, pause)
		} else {
			entries = append(entries, entry+";")
		}
	}
	if got := strings.TrimSuffix(strings.Join(entries, " "), ";"); got != want {
		s.t.Errorf("\n got: %s\nwant: %s", got, want)
	}
	s.skip()
}

// skip forgets the transcript so far, which a different test has checked.
func (s *stage) skip() *stage { s.log, s.logged = nil, s.now; return s }

func (s *stage) event(e observe.Event) {
	switch e := e.(type) {
	case observe.Elected:
		s.open[fmt.Sprint("Revoked of ", e.Name, e.Token)]++
	case observe.Revoked:
		s.open[fmt.Sprint("Revoked of ", e.Name, e.Token)]--
		s.logf("revoked %s %v", short(e.Name), e.Reason)
	}
}

// ask sends a request for the ticket of a caller.
func (s *stage) ask(caller string, msg actor.Message, r ...Request) *stage {
	if s.tickets[caller] == nil {
		s.open["end of "+caller]++
		s.tickets[caller] = NewTicket(s.root, append(r, s.request)[0], func() { s.open["end of "+caller]-- })
	}
	s.open["answer to "+caller]++
	s.tickets[caller].Tell(actor.NewRequest(msg, s.fake(func(answer actor.Message) {
		s.open["answer to "+caller]--
		switch m := answer.(type) {
		case lock.Acquired:
			s.logf("%s gets %s", caller, short(m.Terms[0].Name()))
		case *lock.HeldError:
			s.logf("%s: %s has %s", caller, m.Holder.Session, short(m.Holder.Name))
		case error:
			s.logf("%s: %s", caller, strings.TrimPrefix(m.Error(), "simba: "))
		case session.Done:
			s.logf("%s done", caller)
		}
	})))
	return s.wait(0)
}

func (s *stage) acquire(caller string, r ...Request) *stage {
	return s.ask(caller, lock.Acquire{}, r...)
}
func (s *stage) release(caller string) *stage { return s.ask(caller, lock.Release{}) }
func (s *stage) abandon(caller string) *stage { return s.ask(caller, lock.Abandon{}) }

func (s *stage) try(caller string, r ...Request) *stage {
	return s.ask(caller, lock.Acquire{Once: true}, r...)
}

// reason logs why the term of a caller has ended.
func (s *stage) reason(caller string) *stage {
	s.logf("%s is %v", caller, s.tickets[caller].term.Reason())
	return s
}

// hold gives leases to a different client, and notifies the manager if it watches their handovers.
func (s *stage) hold(client string, names ...string) *stage {
	for _, name := range names {
		s.token++
		s.holders[name] = backend.Holder{Held: true, Session: client, Token: s.token}
		if w := s.watches[name]; w.Handovers {
			w.Watcher.Tell(&backend.Freed{Names: []string{w.Name}})
		}
	}
	return s.wait(0)
}

// holdSlots gives the first n slots to the client P.
func (s *stage) holdSlots(n int) *stage {
	for i := range n {
		s.hold("P", fmt.Sprint(i))
	}
	return s
}

func (s *stage) free(names ...string) *stage {
	for _, name := range names {
		s.vacate(name)
	}
	return s.wait(0)
}

func (s *stage) vacate(name string) {
	delete(s.holders, name)
	if w, ok := s.watches[name]; ok {
		w.Watcher.Tell(&backend.Freed{Names: []string{w.Name}})
	}
	s.attempt(name)
}

// die stops the renewals of a client, whose session has this time left.
func (s *stage) die(client string, left time.Duration) *stage {
	s.expiry[client] = s.now.Add(left)
	return s
}

func (s *stage) setNote(version uint64, text string) *stage {
	s.note = backend.Note{Version: version, Text: text}
	return s
}

// expire ends the manager's term of a lease without telling its lock, and lose also tells it.
func (s *stage) expire(name string) *stage { term.End(s.joins[name][0].term, term.TakenOver); return s }

func (s *stage) lose(name string) *stage {
	delete(s.holders, name)
	return s.expire(name).tell(name, session.TermLost{Term: s.joins[name][0].term, Reason: term.TakenOver})
}

// tell sends a message of the session to the lock of a lease.
func (s *stage) tell(name string, msg actor.Message) *stage {
	s.joins[name][0].owner.Tell(msg)
	return s.wait(0)
}

// use gives x to a plain lock of the manager's own client.
func (s *stage) use() *stage {
	s.joins["x"] = []*candidate{{}}
	return s
}

func (s *stage) stall(call string) *stage           { s.stalled[call] = []func(){}; return s }
func (s *stage) fail(call string, err error) *stage { s.errs[call] = err; return s }

func (s *stage) next(call string) *stage {
	answer := s.stalled[call][0]
	s.stalled[call] = s.stalled[call][1:]
	answer()
	return s.wait(0)
}

func (s *stage) resume(call string) *stage {
	answers := s.stalled[call]
	delete(s.stalled, call)
	for _, answer := range answers {
		answer()
	}
	return s.wait(0)
}

func (s *stage) serve(call string, answer func()) {
	if s.stalled[call] != nil {
		s.stalled[call] = append(s.stalled[call], answer)
	} else {
		answer()
	}
}

func (s *stage) holder(name string) backend.Holder {
	h := s.holders[short(name)]
	if h.Name = name; h.Held {
		h.Remaining = cmp.Or(s.expiry[h.Session], s.now.Add(15*time.Second)).Sub(s.now)
	}
	return h
}

func (s *stage) attempt(name string) {
	s.serve("take "+name, func() {
		if len(s.joins[name]) == 0 || s.joins[name][0].candidacy == 0 {
			return
		}
		switch c, err := s.joins[name][0], s.errs["take "+name]; {
		case err != nil || s.holders[name].Session == "me":
			c.owner.Tell(session.NotWon{Candidacy: c.candidacy, Err: err, Holders: []backend.Holder{{}}})
		case s.holders[name].Held:
			c.owner.Tell(session.NotWon{Candidacy: c.candidacy, Holders: []backend.Holder{s.holder(c.name)}})
		default:
			s.token++
			s.holders[name] = backend.Holder{Held: true, Session: "me", Token: s.token}
			c.term, c.candidacy = term.New(c.name, "me", s.token, term.NewDeadline(s, actor.MaxInstant)), 0
			c.owner.Tell(session.Won{Terms: []*term.Term{c.term}})
		}
	})
}

func (s *stage) session(msg actor.Message) {
	switch m := msg.(type) {
	case *actor.Request:
		if join, ok := m.Message.(session.Join); ok {
			name := short(join.Names[0])
			if s.joins[name] = append(s.joins[name], &candidate{owner: join.Owner, name: join.Names[0]}); len(s.joins[name]) == 1 {
				m.Tell(session.Done{})
			} else {
				m.Tell(session.NotWon{Err: &session.InUseError{Name: join.Names[0]}})
			}
			return
		}
		names, a := m.Message.(session.Inspect).Names, &backend.InspectAnswer{}
		for _, name := range names {
			a.Holders = append(a.Holders, s.holder(name))
		}
		switch last := len(s.log) - 1; {
		case len(names) == 2:
			s.logf("check %s", short(names[1]))
		case last >= 0 && s.logged == s.now && strings.Contains(s.log[last], "read "):
			s.log[last] += fmt.Sprint(" and ", len(names)-atSlots)
		default:
			s.logf("read %d", len(names)-atSlots)
		}
		s.serve("read", func() { a.Err = s.errs["read"]; m.Tell(a) })
	case session.Contend:
		s.logf("%s %s", map[bool]string{false: "take", true: "leave"}[m.Once], short(m.Name))
		if c := s.joins[short(m.Name)]; len(c) > 0 && c[0].term == nil {
			c[0].candidacy = m.Candidacy
			s.attempt(short(m.Name))
		}
	case session.Release:
		name, owner := short(m.Term.Name()), s.joins[short(m.Term.Name())][0].owner
		s.logf("release %s", name)
		s.joins[name][0].term = nil
		s.serve("release "+name, func() {
			if owner.Tell(session.Released(m)); s.holders[name].Token == m.Term.Token() {
				s.vacate(name)
			}
		})
	case session.Leave:
		s.leave(short(m.Name), m.Owner)
	case session.Watch:
		s.open["Unwatch of "+m.Name]++
		s.watches[short(m.Name)] = m
	case session.Unwatch:
		s.open["Unwatch of "+m.Name]--
		delete(s.watches, short(m.Name))
	case *backend.NoteRequest:
		s.logf("note v%d %q", m.Note.Version, m.Note.Text)
		s.serve("note", func() {
			held := s.holders["queue"].Token == m.Lease.Token
			if held && s.errs["note"] == nil && m.Note.Version > s.note.Version {
				s.note = m.Note
			}
			m.ReplyTo.Tell(&backend.NoteAnswer{ID: m.ID, Err: s.errs["note"], Held: held, Note: s.note})
		})
	}
}

func (s *stage) leave(name string, owner actor.Ref) {
	i := slices.IndexFunc(s.joins[name], func(c *candidate) bool { return c.owner == owner })
	c := s.joins[name][i]
	if c.candidacy == 1 {
		s.logf("withdraw %s", name)
	}
	if s.joins[name] = slices.Delete(s.joins[name], i, i+1); i == 0 && len(s.joins[name]) > 0 {
		s.joins[name][0].owner.Tell(session.Done{})
	}
	if c.term != nil && s.holders[name].Token == c.term.Token() { // the win has come too late
		s.vacate(name)
	}
}
