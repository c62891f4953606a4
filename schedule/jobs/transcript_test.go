package jobs_test

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/backend/memory"
	"github.com/simba-go/simba/internal/job"
	"github.com/simba-go/simba/internal/startup/setting"
	"github.com/simba-go/simba/internal/testkit/teststore"
	"github.com/simba-go/simba/internal/testkit/transcript"
	"github.com/simba-go/simba/schedule/jobs"
)

// TestTranscripts plays the scenarios in testdata, in which a script takes the place of the
// leaders; script.do has their commands. Each has one call of an operator. The results say when the
// call returned what, and which notes have changed since it began. T(1m) and M(1m) are a minute
// after the start, in nanoseconds and in milliseconds since 1970. Results have whole seconds, and N
// for an id.
func TestTranscripts(t *testing.T) {
	transcript.PlayInBubbles(t, "testdata/*.txt", func(t *testing.T) transcript.Player { return newScript(t).play })
}

// script sets the holders and the faults of a store by commands.
type script struct {
	t      *testing.T
	store  *memory.Store
	start  time.Time
	ctx    context.Context
	cancel func()
	before map[string]string // the notes at the start of the call
	result chan []string     // of the call; nil once it has been logged
	events []string

	mu      sync.Mutex
	holders map[string]backend.Holder
	faults  map[string]string // by the type of the request
}

func newScript(t *testing.T) *script {
	s := &script{
		t: t, store: memory.New(memory.WithClock(actor.NewGoClock())), start: time.Now(),
		holders: map[string]backend.Holder{}, faults: map[string]string{},
	}
	s.ctx, s.cancel = context.WithCancel(t.Context())
	return s
}

func (s *script) play(commands string) transcript.Result {
	s.events = nil
	for command := range strings.SplitSeq(s.expandTimes(commands), "; ") {
		switch verb, arg, _ := strings.Cut(command, " "); verb {
		case "wait":
			time.Sleep(transcript.Duration(s.t, arg))
		case "await": // the end of the call
			s.awaitResult()
			s.logRemains()
		default:
			s.mu.Lock()
			s.do(command)
			s.mu.Unlock()
		}
		synctest.Wait()
	}
	if len(s.result) > 0 {
		s.awaitResult()
	}
	for i, event := range s.events {
		s.events[i] = s.abbreviate(event)
	}
	return transcript.Result{Events: s.events}
}

func (s *script) awaitResult() {
	if s.result == nil {
		return
	}
	select {
	case result := <-s.result:
		s.events, s.result = append(s.events, result...), nil
	case <-time.After(10 * time.Minute):
		s.t.Fatal("the call does not return")
	}
}

// logRemains logs what the call has left in the store.
func (s *script) logRemains() {
	for _, h := range must(s.store.Inspect(ctx, nil)) {
		if h.Label != "script" {
			s.events = append(s.events, "still holds "+h.Name)
		}
	}
	time.Sleep(time.Minute) // for late writes, and a client that is still closing
	after := s.notes()
	both := maps.Clone(after)
	maps.Copy(both, s.before)
	for _, name := range slices.Sorted(maps.Keys(both)) {
		if after[name] != s.before[name] && !strings.HasPrefix(name, job.RequestsName) {
			s.events = append(s.events, fmt.Sprintf("note %s: %s", name, cmp.Or(after[name], "removed")))
		}
	}
}

var (
	relativeTime = regexp.MustCompile(`[TM]\(.*?\)`)
	absoluteTime = regexp.MustCompile(`\b9466\d{8}(\d{6})?\b`)
	randomID     = regexp.MustCompile(`("(id|own|group)":|ID=)\d+`)
)

func (s *script) expandTimes(text string) string {
	return relativeTime.ReplaceAllStringFunc(text, func(m string) string {
		at := s.start.Add(transcript.Duration(s.t, m[2:len(m)-1]))
		return fmt.Sprint(map[byte]int64{'T': at.UnixNano(), 'M': at.UnixMilli()}[m[0]])
	})
}

func (s *script) abbreviate(text string) string {
	return absoluteTime.ReplaceAllStringFunc(randomID.ReplaceAllString(text, "${1}N"), func(m string) string {
		n := must(strconv.ParseInt(m, 10, 64))
		if len(m) == 12 {
			return fmt.Sprintf("M(%v)", time.UnixMilli(n).Sub(s.start).Truncate(time.Second))
		}
		return fmt.Sprintf("T(%v)", time.Unix(0, n).Sub(s.start).Truncate(time.Second))
	})
}

// do runs a command. Those with a capital letter start the call.
func (s *script) do(command string) {
	verb, rest, _ := strings.Cut(command, " ")
	name, arg, _ := strings.Cut(rest, " ")
	switch verb {
	case "lead": // shows a holder with this token, who always has 10s left
		s.holders[name] = backend.Holder{
			Name: name, Held: true, Session: "s", Label: "p" + arg,
			Token: uint64(transcript.Number(s.t, arg)), Remaining: 10 * time.Second,
		}
	case "vacate":
		delete(s.holders, name)
	case "hide": // shows no holder, even if the lease has one
		s.holders[name] = backend.Holder{Name: name}
	case "lock": // holds the lease
		session := must(s.store.Open(ctx, time.Hour, "script")).Session
		must(s.store.Acquire(ctx, session, []string{name}, backend.Each))
	case "unlock":
		s.store.Remove(name)
	case "note":
		s.writeNote(name, arg)
	case "record": // the fields of the record of "a"
		s.writeNote(job.RunsName("a"), "{"+rest+"}")
	case "control": // merges fields into the control; ID is that of the pause of "a"
		s.changeControl(name, arg, func(c *job.Control) any { return c })
	case "request": // adds a request with these fields
		s.changeControl(name, arg, func(c *job.Control) any {
			c.Runs = append(c.Runs, job.Request{})
			return &c.Runs[len(c.Runs)-1]
		})
	case "answer": // merges fields into the last request
		s.changeControl(name, arg, func(c *job.Control) any { return &c.Runs[len(c.Runs)-1] })
	case "on": // the next request of a type runs a command; refuse, ignore and garble apply to all
		s.faults[name] = arg
	case "cancel":
		s.cancel()
	default:
		s.begin(verb, strings.ReplaceAll(name, "LONGEST", strings.Repeat("n", backend.MaxName)), arg)
	}
}

func (s *script) writeNote(name, text string) {
	h := must(s.store.Inspect(ctx, []string{name}))[0]
	if !h.Held {
		s.do("lock " + name)
		h = must(s.store.Inspect(ctx, []string{name}))[0]
		defer s.store.CloseSession(ctx, h.Session)
	}
	note := backend.Note{Version: must(s.store.ReadNotes(ctx, []string{name}))[0].Note.Version + 1, Text: text}
	write := backend.NoteWrite{Lease: backend.Lease{Name: name, Token: h.Token}, Note: note}
	must(s.store.WriteNotes(ctx, h.Session, []backend.NoteWrite{write}))
}

// changeControl merges the fields of a JSON object into a part of the control of a job.
func (s *script) changeControl(name, fields string, part func(*job.Control) any) {
	notes := s.notes()
	c := job.ParseControl(notes[job.ControlName(name)])
	id := max(job.ParseControl(notes[job.ControlName("a")]).Pause.ID, 1)
	must(0, json.Unmarshal([]byte("{"+strings.ReplaceAll(fields, "ID", fmt.Sprint(id))+"}"), part(&c)))
	s.writeNote(job.ControlName(name), string(must(json.Marshal(c))))
}

func (s *script) notes() map[string]string {
	notes := map[string]string{}
	for _, e := range must(s.store.ListNotes(ctx, backend.NoteQuery{Limit: backend.MaxBatch})).Entries {
		notes[e.Name] = e.Note.Text
	}
	return notes
}

// begin starts the call of an operator.
func (s *script) begin(verb, name, arg string) {
	began, result := time.Now(), make(chan []string, 1)
	s.before, s.result = s.notes(), result
	go func() {
		value, err := s.call(teststore.Wrap(s.store, s.intercept), verb, name, arg)
		returns := fmt.Sprint("returns after ", time.Since(began).Truncate(time.Second))
		result <- slices.Concat([]string{returns}, showValue(value), showError(err))
	}()
}

func (s *script) call(store simba.Store, verb, name, arg string) (any, error) {
	o := jobs.New(store, options("ann")...)
	d, _ := time.ParseDuration(arg)
	switch names := strings.Fields(name + " " + arg); verb {
	case "List":
		return o.List(s.ctx, names...)
	case "Lookup", "All":
		c := must(simba.Open(setting.AllowUnfinishedCopy(ctx), store, options("ann")...)) // the faults are for the call
		defer c.Close(ctx)
		if verb == "All" {
			return jobs.All(s.ctx, c)
		}
		return jobs.Lookup(s.ctx, c, names...)
	case "Run":
		return o.Run(s.ctx, name, jobs.RunOptions{Wait: arg == "wait"})
	case "Pause":
		return o.Pause(s.ctx, name, jobs.PauseOptions{For: d, Reason: map[bool]string{true: arg}[d == 0]})
	case "Resume":
		r, err := o.Resume(s.ctx, name, jobs.ResumeOptions{})
		return r.WasPaused, err
	case "Skip":
		return o.Resume(s.ctx, name, jobs.ResumeOptions{SkipMissed: true})
	case "Cancel":
		return o.Cancel(s.ctx, name, jobs.CancelOptions{})
	case "StepDown":
		return o.StepDown(s.ctx, name, jobs.StepDownOptions{Cooldown: d})
	case "Load":
		value, err := o.LoadCheckpoint(s.ctx, name)
		if value == nil {
			return "no value", err
		}
		return fmt.Sprintf("%q", value), err
	case "Save":
		return nil, o.SaveCheckpoint(s.ctx, name, []byte(arg))
	case "Forget":
		return o.Forget(s.ctx, name, jobs.ForgetOptions{})
	case "ForgetKey":
		return nil, o.ForgetKey(s.ctx, name, arg)
	}
	panic("unknown command " + verb)
}

// intercept applies the faults, and shows the holders of the script.
func (s *script) intercept(c actor.Context, msg actor.Message, store actor.Behavior) {
	s.mu.Lock()
	defer s.mu.Unlock()
	kind := strings.TrimSuffix(strings.TrimPrefix(fmt.Sprintf("%T", msg), "*backend."), "Request")
	switch fault := s.faults[kind]; fault {
	case "":
	case "refuse once":
		delete(s.faults, kind)
		fallthrough
	case "refuse":
		teststore.Fail(c, msg, errRefused)
		return
	case "garble":
		c.Send(msg.(*backend.ReadNotesRequest).ReplyTo, "text")
		return
	case "ignore":
		return
	default:
		delete(s.faults, kind)
		s.do(fault)
	}
	switch r := msg.(type) {
	case *backend.InspectRequest:
		holders, err := s.store.Inspect(ctx, r.Names)
		for i, h := range holders {
			holders[i] = cmp.Or(s.holders[h.Name], h)
		}
		c.Send(r.ReplyTo, &backend.InspectAnswer{ID: r.ID, Holders: holders, Err: err})
		return
	case *backend.ReadNotesRequest:
		if slices.ContainsFunc(r.Names, func(name string) bool { return backend.CheckName(name) != nil }) {
			teststore.Fail(c, msg, errRefused)
			return
		}
	}
	store.Receive(c, msg)
}
