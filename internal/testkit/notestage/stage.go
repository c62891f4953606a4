// Package notestage plays the session and the store for the transcripts of actors that work on notes.
package notestage

import (
	"cmp"
	"errors"
	"fmt"
	"reflect"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/internal/job"
	"github.com/simba-go/simba/internal/job/notestore"
	"github.com/simba-go/simba/internal/job/throttle"
	"github.com/simba-go/simba/internal/testkit/testclock"
	"github.com/simba-go/simba/internal/testkit/transcript"
	"github.com/simba-go/simba/observe"
	"github.com/simba-go/simba/session"
	"github.com/simba-go/simba/term"
)

var (
	// ErrDown is the fault "down" of a scenario.
	ErrDown = errors.New("down")
	errMore = errors.New("more") // makes a sweep report that more notes are gone

	faults = map[string]error{
		"down": ErrDown, "more": errMore, "expired": backend.ErrExpired, "permission": backend.ErrPermission,
		"no-notes": backend.ErrNoNotes, "no-extended-notes": backend.ErrNoExtendedNotes,
		"unreachable": backend.ErrUnreachable,
	}

	abbreviations = strings.NewReplacer(
		`simba: the outcome is unknown: the work for key "abc" of "job" has succeeded, but may run again, `+
			`because its record was not confirmed`, "NOT RECORDED",
		backend.ErrNoExtendedNotes.Error(), "NO EXTENDED NOTES",
	)

	// KeyName is the lease of the key "abc" of the job "job".
	KeyName, bucketName, _ = job.Locate("job", "abc")

	// roles are the words of scenarios for the names that are derived from "job" and its key "abc".
	roles = map[string]string{
		"key": KeyName, "bucket": bucketName, "control": job.ControlName("job"), "checkpoint": job.CheckpointName("job"),
		"summary": job.SummaryName("job"), "recent": job.RequestsName + ":simba.recent",
	}
)

// Stage runs one actor and its children in virtual time, and plays the session and the store. The
// timeout of a call is 5 s, and the minimum back-off 100 ms. The wall clock begins at 1 ns.
//
// The calls that a scenario can stall or fail are "put", "read", "sweep", "lock NAME" and
// "release NAME"; "put" includes "get". Calls "read" are costs, unless the scenario shows reads.
type Stage struct {
	notestore.Env
	*transcript.Stage
	T            *testing.T // of the scenario
	began        actor.Instant
	Root, Caller actor.Ref // the actor under test, and the address that logs its answers
	exited       bool

	Notes     map[string]backend.Note // what the store has, by name
	Joins     map[string]session.Join // what the session got, by name
	Terms     map[string]*term.Term   // by short name
	attached  *backend.NoteWrite
	unlisted  bool // the store does not list the client as a holder
	exchanges bool // Notes come with a win

	LogCall func(event string) // gets the calls for a lease and its note
	Written func(text string)  // gets each text that a put has stored; may be nil
}

// NewStage returns a stage whose store is empty.
func NewStage(t *testing.T) *Stage {
	began := actor.Instant(testclock.Origin(t))
	s := &Stage{
		Stage: transcript.NewStage(t, began, faults), T: t, began: began,
		Notes: map[string]backend.Note{}, Joins: map[string]session.Join{}, Terms: map[string]*term.Term{},
	}
	s.Env = notestore.Env{
		Session: s.Fake(s.session), Store: s.Fake(s.store), Sink: observe.Discard,
		Timeout: 5 * time.Second, MinBackoff: 100 * time.Millisecond,
	}
	s.Caller = s.Fake(s.logMessage)
	s.LogCall = func(event string) { s.Logf("%s", event) }
	t.Cleanup(s.wantNoActorLeft)
	return s
}

// Play plays a file of testdata. actor returns the commands of the actor that the file is about.
// Those of [Stage.Do] and of [transcript.Stage] come in addition.
func Play(t *testing.T, file string, actor func(*Stage) func(verb, arg string)) {
	transcript.Play(t, "testdata/"+file, func(t *testing.T) transcript.Player {
		s := NewStage(t)
		return s.Player(actor(s))
	})
}

// Do runs the commands that all actors share.
func (s *Stage) Do(verb, arg string) {
	switch verb {
	case "note": // a name, a version such as v1, and a text, in which {ab*3} is ababab
		name, rest, _ := strings.Cut(arg, " ")
		version, text, _ := strings.Cut(rest, " ")
		s.Notes[Long(name)] = backend.Note{Version: s.ParseVersion(version), Text: s.expand(text)}
	case "expire": // ends the term of a name without telling its lock
		term.End(s.Terms[arg], term.TakenOver)
	case "lose": // also tells it
		s.Do("expire", arg)
		s.Joins[Long(arg)].Owner.Tell(session.TermLost{Term: s.Terms[arg], Reason: term.TakenOver})
	case "unlisted", "listed": // as a holder, at the store
		s.unlisted = verb == "unlisted"
	case "exchanges": // from now on, notes come with a win
		s.exchanges = true
	case "count-calls": // calls for a lease and its note are costs, unless the scenario shows calls
		s.LogCall = func(event string) { s.Costf("calls", "%s", event) }
	case "print-timers":
		s.Logf("%d timers run", s.Pending())
	case "close":
		s.Root.Tell(notestore.Close{})
	case "kill":
		s.Root.Tell(transcript.Kill{})
	default:
		s.T.Fatalf("unknown command %q", verb)
	}
}

// ParseVersion reads a word such as v1.
func (s *Stage) ParseVersion(word string) uint64 {
	version, err := strconv.ParseUint(strings.TrimPrefix(word, "v"), 10, 64)
	if err != nil {
		s.T.Fatal(err)
	}
	return version
}

var repetition = regexp.MustCompile(`\{(\w+)\*(\d+)\}`)

func (s *Stage) expand(text string) string {
	return repetition.ReplaceAllStringFunc(text, func(match string) string {
		parts := repetition.FindStringSubmatch(match)
		return strings.Repeat(parts[1], transcript.Number(s.T, parts[2]))
	})
}

// Wall returns the time on the wall clock, in nanoseconds.
func (s *Stage) Wall() int64 { return 1 + int64(s.Now().Sub(s.began)) }

// Event logs an event, so that the stage can be the sink of its actor.
func (s *Stage) Event(e observe.Event) { s.logMessage(e) }

func (s *Stage) logMessage(msg actor.Message) { s.Logf("%s", Short(Describe(msg))) }

// Start spawns the actor under test.
func (s *Stage) Start(b actor.Behavior) {
	s.exited = false
	s.Root = s.Spawn(s.Fake(func(actor.Message) {
		s.exited = true
		s.Logf("exit")
	}), b)
}

// Ask sends a request to the actor under test. The answer is logged.
func (s *Stage) Ask(msg actor.Message) { s.Root.Tell(actor.NewRequest(msg, s.Caller)) }

// wantNoActorLeft checks that the children of an actor that has ended end too.
func (s *Stage) wantNoActorLeft() {
	if !s.exited {
		return
	}
	s.Heal()
	if s.Running() > 0 {
		s.T.Errorf("%d actors are left", s.Running())
	}
}

// Long returns the name for a word of a scenario.
func Long(word string) string { return cmp.Or(roles[word], word) }

// Short replaces the names in a text with their roles.
func Short(text string) string {
	for role, name := range roles {
		text = strings.ReplaceAll(text, name, role)
	}
	return text
}

// Describe returns the type of a message, and the fields that are neither zero nor an address.
func Describe(msg any) string {
	switch m := msg.(type) {
	case error:
		return abbreviations.Replace(m.Error())
	case job.Checkpoint:
		return cmp.Or(fmt.Sprintf("%.40s", m), "no checkpoint")
	case *term.Term:
		return fmt.Sprint(m.Name(), "#", m.Token())
	case *actor.Request:
		return Describe(m.Message)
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
		fields = append(fields, field.Name+":"+Describe(value.Interface()))
	}
	return v.Type().Name() + "{" + strings.Join(fields, " ") + "}"
}

// NewTerm returns a term that lasts until the scenario ends it.
func (s *Stage) NewTerm(name string, token uint64) *term.Term {
	s.Terms[Short(name)] = term.New(name, "me", token, term.NewDeadline(s, actor.MaxInstant))
	return s.Terms[Short(name)]
}

func (s *Stage) session(msg actor.Message) {
	switch m := msg.(type) {
	case *actor.Request:
		join := m.Message.(session.Join)
		s.Joins[join.Names[0]] = join
		m.Tell(session.Done{})
	case session.Contend:
		join, call := s.Joins[m.Name], "lock "+Short(m.Name)
		s.LogCall(call)
		join.Owner.Tell(session.NotWon{Holders: []backend.Holder{{Name: m.Name, Held: true, Label: "other"}}})
		s.Serve(call, func() {
			won := session.Won{Terms: []*term.Term{s.NewTerm(m.Name, 1)}}
			if s.exchanges {
				won.Notes = s.Entries(join.Notes)
			}
			join.Owner.Tell(won)
		})
	case session.AttachNote:
		s.Logf("attach v%d %s for %v", m.Note.Note.Version, m.Note.Note.Text, m.Note.Lifetime)
		s.Detailf("listing", "unlisted: %t", m.Note.Unlisted)
		s.attached = m.Note
	case session.Release:
		owner, call := s.Joins[m.Term.Name()].Owner, "release "+Short(m.Term.Name())
		s.LogCall(call)
		s.Serve(call, func() {
			if s.attached != nil && s.Err("put") == nil {
				owner.Tell(session.Noted{})
			}
			owner.Tell(session.Released(m))
		})
	}
}

// Entries returns the stored notes of names.
func (s *Stage) Entries(names []string) (entries []backend.NoteEntry) {
	for _, name := range names {
		entries = append(entries, backend.NoteEntry{Note: s.Notes[name]})
	}
	return entries
}

// ListOf shows a few names by their roles, and only counts many.
func ListOf(names []string) string {
	if len(names) > 5 {
		return fmt.Sprint(len(names), " names")
	}
	return Short(strings.Join(names, " "))
}

func (s *Stage) store(msg actor.Message) {
	switch m := msg.(type) {
	case *backend.NoteRequest:
		if m.Note == (backend.Note{}) {
			s.LogCall("get " + Short(m.Lease.Name))
		} else {
			s.LogCall(Short(fmt.Sprintf("put %s v%d %.200s", m.Lease.Name, m.Note.Version, m.Note.Text)))
		}
		s.Serve("put", func() { m.ReplyTo.Tell(s.put(m)) })
	case *backend.WriteNotesRequest:
		s.writeNotes(m)
	case throttle.AttemptBegan, throttle.RecordBegan, throttle.StepEnded:
		s.Detailf("throttle", "%s", Describe(m))
	case throttle.FirstRead:
		s.store(m.Request)
	case *backend.ReadNotesRequest:
		s.Costf("reads", "read %s", ListOf(m.Names))
		entries := s.Entries(m.Names)
		s.Serve("read", func() {
			m.ReplyTo.Tell(&backend.ReadNotesAnswer{ID: m.ID, Err: s.Err("read"), Entries: entries})
		})
	case *backend.SweepNotesRequest:
		s.Logf("sweep")
		s.Serve("sweep", func() {
			m.ReplyTo.Tell(&backend.SweepNotesAnswer{ID: m.ID, More: s.Err("sweep") == errMore})
		})
	default:
		s.logMessage(msg)
	}
}

func (s *Stage) put(m *backend.NoteRequest) *backend.NoteAnswer {
	answer := &backend.NoteAnswer{ID: m.ID, Err: s.Err("put"), Held: !s.unlisted}
	if answer.Err != nil || s.unlisted {
		return answer
	}
	if m.Note.Version > s.Notes[m.Lease.Name].Version {
		s.Notes[m.Lease.Name] = m.Note
		if s.Written != nil {
			s.Written(m.Note.Text)
		}
	}
	answer.Note = s.Notes[m.Lease.Name]
	return answer
}

// writeNotes confirms a batch, but does not store it.
func (s *Stage) writeNotes(m *backend.WriteNotesRequest) {
	var names []string
	answer := &backend.WriteNotesAnswer{ID: m.ID}
	for _, w := range m.Writes {
		names = append(names, w.Lease.Name)
		answer.Results = append(answer.Results, backend.NoteResult{Held: true, Note: w.Note})
	}
	s.Logf("write %s as %s", ListOf(names), m.Session)
	s.Serve("put", func() {
		answer.Err = s.Err("put")
		m.ReplyTo.Tell(answer)
	})
}

// ParseNames returns the names in a list of words, or in a range such as 1..3.
func (s *Stage) ParseNames(words string) (names []string) {
	from, to, isRange := strings.Cut(words, "..")
	if !isRange {
		return strings.Fields(words)
	}
	for i := transcript.Number(s.T, from); i <= transcript.Number(s.T, to); i++ {
		names = append(names, fmt.Sprint(i))
	}
	return names
}
