package job

import (
	"errors"
	"fmt"
	"reflect"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/internal/testclock"
	"github.com/simba-go/simba/internal/transcript"
	"github.com/simba-go/simba/observe"
	"github.com/simba-go/simba/session"
	"github.com/simba-go/simba/term"
)

var errDown = errors.New("down")

const notRecorded = `simba: the outcome is unknown: the work for key "abc" of "job" has succeeded, but may run again, because its record was not confirmed`

// stage runs one actor and its children on the test's goroutine, in virtual time. It plays the
// session and the store, and keeps a transcript of all that the actor does outside of itself.
//
// The calls that a test can stall or fail are "put", "read", "sweep", "lock NAME" and "release NAME".
type stage struct {
	Env
	*transcript.Mailbox
	t             *testing.T
	began, logged actor.Instant
	log           []string
	root, caller  actor.Ref

	notes     map[string]backend.Note
	joins     map[string]session.Join
	terms     map[string]*term.Term // by short name
	attached  *backend.NoteWrite
	stalled   map[string][]func()
	errs      map[string]error
	takenOver bool // the store does not list the client as a holder
	exchanges bool // notes come with a win
}

func newStage(t *testing.T) *stage {
	began := actor.Instant(testclock.Origin(t))
	s := &stage{
		Mailbox: transcript.NewMailbox(t, began), t: t, began: began, logged: began,
		notes: map[string]backend.Note{}, joins: map[string]session.Join{}, terms: map[string]*term.Term{},
		stalled: map[string][]func(){}, errs: map[string]error{},
	}
	s.Env = Env{Session: s.Fake(s.session), Store: s.Fake(s.store), Timeout: 5 * time.Second, MinBackoff: 100 * time.Millisecond, Sink: observe.Discard, Paced: true}
	s.caller = s.Fake(func(msg actor.Message) { s.logf("%s", describe(msg)) })
	return s
}

// wall is a wall clock that begins at 1.
func (s *stage) wall() int64 { return 1 + int64(s.Now().Sub(s.began)) }

func (s *stage) event(e observe.Event) { s.logf("%s", describe(e)) }

func (s *stage) start(b actor.Behavior) *stage {
	s.root = s.Spawn(s.Fake(func(actor.Message) { s.logf("exit") }), b)
	return s.wait(0)
}

// send puts all messages into the mailbox before the actor handles the first.
func (s *stage) send(msgs ...actor.Message) *stage {
	for _, msg := range msgs {
		s.root.Tell(msg)
	}
	return s.wait(0)
}

func (s *stage) ask(msg actor.Message) *stage { return s.send(actor.NewRequest(msg, s.caller)) }

func (s *stage) wait(d time.Duration) *stage {
	s.Run(d)
	return s
}

var shortNames = regexp.MustCompile(`job:simba\.(\w+)(?:\.\w+)?`)

// short replaces the derived names of "job" with their roles, such as key, bucket and control.
func short(text string) string {
	text = strings.ReplaceAll(text, recentName, "recent")
	return shortNames.ReplaceAllString(strings.ReplaceAll(text, ":simba.once.", ":simba.bucket."), "$1")
}

func (s *stage) logf(format string, args ...any) {
	entry := short(fmt.Sprintf(format, args...))
	if s.Now() > s.logged {
		entry = fmt.Sprintf("+%v %s", s.Now().Sub(s.logged), entry)
	}
	s.log, s.logged = append(s.log, entry), s.Now()
}

// want compares the transcript since its last call. "+1s" is the time since the entry before.
func (s *stage) want(want string) {
	s.t.Helper()
	var entries []string
	for n := 1; len(s.log) > 0; s.log, n = s.log[1:], n+1 {
		if len(s.log) == 1 || s.log[0] != s.log[1] {
			entries, n = append(entries, strings.TrimSuffix(fmt.Sprintf("%s (%d times)", s.log[0], n), " (1 times)")), 0
		}
	}
	got := strings.Join(entries, "; ")
	if got != want {
		s.t.Errorf("\n got: %s\nwant: %s", got, want)
	}
	if s.logged = s.Now(); strings.HasSuffix(got, "exit") && len(s.stalled) == 0 && s.Running() > 0 {
		s.t.Errorf("%d actors are left", s.Running())
	}
}

// describe returns the type of a message, and the fields that are neither zero nor an address.
func describe(msg any) string {
	switch m := msg.(type) {
	case error:
		return strings.Replace(m.Error(), notRecorded, "NOT RECORDED", 1)
	case *term.Term:
		return fmt.Sprint(m.Name(), "#", m.Token())
	case *actor.Request:
		return describe(m.Message)
	}
	v := reflect.Indirect(reflect.ValueOf(msg))
	if v.Kind() != reflect.Struct {
		return fmt.Sprintf("%.40s", fmt.Sprint(v))
	}
	var fields []string
	for field, value := range v.Fields() {
		if value.IsZero() || !field.IsExported() || field.Type == reflect.TypeFor[actor.Ref]() {
			continue
		}
		fields = append(fields, field.Name+":"+describe(value.Interface()))
	}
	return v.Type().Name() + "{" + strings.Join(fields, " ") + "}"
}

// stall keeps the answers to a call back until next or resume.
func (s *stage) stall(call string) *stage { s.stalled[call] = []func(){}; return s }

// fail makes a call fail with err, or succeed again with nil.
func (s *stage) fail(call string, err error) *stage { s.errs[call] = err; return s }

func (s *stage) next(call string) *stage {
	answer := s.stalled[call][0]
	s.stalled[call] = s.stalled[call][1:]
	answer()
	return s.wait(0)
}

func (s *stage) resume(call string) *stage {
	for _, answer := range s.stalled[call] {
		answer()
	}
	delete(s.stalled, call)
	return s.wait(0)
}

func (s *stage) serve(call string, answer func()) {
	if call = short(call); s.stalled[call] != nil {
		s.stalled[call] = append(s.stalled[call], answer)
	} else {
		answer()
	}
}

func (s *stage) set(name string, version uint64, text string) *stage {
	s.notes[name] = backend.Note{Version: version, Text: text}
	return s
}

func (s *stage) newTerm(name string, token uint64) *term.Term {
	s.terms[short(name)] = term.New(name, "me", token, term.NewDeadline(s, actor.MaxInstant))
	return s.terms[short(name)]
}

// expire ends a term without telling its lock, and lose also tells it.
func (s *stage) expire(name string) *stage { term.End(s.terms[name], term.TakenOver); return s }

func (s *stage) lose(name string) *stage {
	s.expire(name).joins[s.terms[name].Name()].Owner.Tell(session.TermLost{Term: s.terms[name], Reason: term.TakenOver})
	return s.wait(0)
}

func (s *stage) session(msg actor.Message) {
	switch m := msg.(type) {
	case *actor.Request:
		join := m.Message.(session.Join)
		s.joins[join.Names[0]] = join
		m.Tell(session.Done{})
	case session.Contend:
		join := s.joins[m.Name]
		s.logf("lock %s", m.Name)
		join.Owner.Tell(session.NotWon{Holders: []backend.Holder{{Name: m.Name, Held: true, Label: "other"}}})
		s.serve("lock "+m.Name, func() {
			won := session.Won{Terms: []*term.Term{s.newTerm(m.Name, 1)}}
			if s.exchanges {
				won.Notes = s.entries(join.Notes)
			}
			join.Owner.Tell(won)
		})
	case session.AttachNote:
		s.logf("attach v%d %s for %v", m.Note.Note.Version, m.Note.Note.Text, m.Note.Lifetime)
		s.attached = m.Note
	case session.Release:
		owner := s.joins[m.Term.Name()].Owner
		s.logf("release %s", m.Term.Name())
		s.serve("release "+m.Term.Name(), func() {
			if s.attached != nil && s.errs["put"] == nil {
				owner.Tell(session.Noted{})
			}
			owner.Tell(session.Released(m))
		})
	}
}

func (s *stage) entries(names []string) (entries []backend.NoteEntry) {
	for _, name := range names {
		entries = append(entries, backend.NoteEntry{Note: s.notes[name]})
	}
	return entries
}

func (s *stage) write(name string, note backend.Note) backend.NoteResult {
	if note.Version > s.notes[name].Version && s.errs["put"] == nil && !s.takenOver {
		s.notes[name] = note
	}
	return backend.NoteResult{Held: !s.takenOver, Note: s.notes[name]}
}

func listOf(names []string) string {
	if len(names) > 5 {
		return fmt.Sprint(len(names), " names")
	}
	return strings.Join(names, " ")
}

func (s *stage) store(msg actor.Message) {
	switch m := msg.(type) {
	case *backend.NoteRequest:
		if m.Note == (backend.Note{}) {
			s.logf("get %s", m.Lease.Name)
		} else {
			s.logf("put %s v%d %.200s", m.Lease.Name, m.Note.Version, m.Note.Text)
		}
		s.serve("put", func() {
			r := s.write(m.Lease.Name, m.Note)
			if s.errs["put"] != nil || s.takenOver {
				r.Note = backend.Note{}
			}
			m.ReplyTo.Tell(&backend.NoteAnswer{ID: m.ID, Err: s.errs["put"], Held: r.Held, Note: r.Note})
		})
	case *backend.WriteNotesRequest:
		var names []string
		a := &backend.WriteNotesAnswer{ID: m.ID}
		for _, w := range m.Writes {
			names, a.Results = append(names, w.Lease.Name), append(a.Results, backend.NoteResult{Held: true, Note: w.Note})
		}
		s.logf("write %s as %s", listOf(names), m.Session)
		s.serve("put", func() { a.Err = s.errs["put"]; m.ReplyTo.Tell(a) })
	case attemptBegan, recordBegan, stepEnded:
	case firstRead:
		s.store(m.request)
	case *backend.ReadNotesRequest:
		s.logf("read %s", listOf(m.Names))
		entries := s.entries(m.Names)
		s.serve("read", func() { m.ReplyTo.Tell(&backend.ReadNotesAnswer{ID: m.ID, Err: s.errs["read"], Entries: entries}) })
	case *backend.SweepNotesRequest:
		s.logf("sweep")
		s.serve("sweep", func() { m.ReplyTo.Tell(&backend.SweepNotesAnswer{ID: m.ID, More: s.errs["sweep"] == errMore}) })
	default:
		s.logf("%s", describe(msg))
	}
}

// errMore makes a sweep report that more notes are gone.
var errMore = errors.New("more")
