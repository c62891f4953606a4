package jobs_test

import (
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"reflect"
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
	"github.com/simba-go/simba/schedule/jobs"
)

var update = flag.Bool("update", false, "write the results in testdata anew")

// TestTranscripts plays the scenarios in testdata, in which a script takes the place of the leaders.
// A line "- ..." has commands (see script.do) that prepare each scenario up to the next empty line.
// A line "> ..." is a scenario with one call of an operator. The next line says when it returned
// what, and after "=>" which notes have changed since it began. T(1m) and M(1m) are a minute after
// the start, in nanoseconds and in milliseconds since 1970.
func TestTranscripts(t *testing.T) {
	for _, name := range []string{"list", "requests"} {
		file := filepath.Join("testdata", name+".txt")
		lines := strings.Split(strings.ReplaceAll(string(must(os.ReadFile(file))), "\r", ""), "\n")
		var written []string
		var setUp string
		for i, line := range lines {
			switch kind, commands, _ := strings.Cut(line, " "); kind {
			case "":
				if line != "" {
					continue // a result
				}
				setUp = ""
			case "-":
				setUp += commands + "; "
			case ">":
				inFleet(t, func(t *testing.T, f *fleet) {
					got := "  " + play(f, setUp+commands)
					if line += "\n" + got; got != lines[i+1] && !*update {
						t.Errorf("%s:%d:\n%s\nwant:\n%s", file, i+1, line, lines[i+1])
					}
				})
			}
			written = append(written, line)
		}
		if *update {
			must(0, os.WriteFile(file, []byte(strings.Join(written, "\n")), 0o644))
		}
	}
}

// script is a store whose holders and faults are set by commands.
type script struct {
	store  *memory.Store
	start  time.Time
	ctx    context.Context
	cancel func()
	before map[string]string // the notes at the start of the call
	result chan string

	mu      sync.Mutex
	holders map[string]backend.Holder
	faults  map[string]string // by the type of the request
}

func play(f *fleet, commands string) string {
	s := &script{store: f.store, start: time.Now(), result: make(chan string, 1), holders: map[string]backend.Holder{}, faults: map[string]string{}}
	s.ctx, s.cancel = context.WithCancel(ctx)
	defer s.cancel()
	commands = regexp.MustCompile(`[TM]\(.*?\)`).ReplaceAllStringFunc(commands, func(m string) string {
		at := s.start.Add(must(time.ParseDuration(m[2 : len(m)-1])))
		return fmt.Sprint(map[byte]int64{'T': at.UnixNano(), 'M': at.UnixMilli()}[m[0]])
	})
	for command := range strings.SplitSeq(commands, "; ") {
		if d, err := time.ParseDuration(command); err == nil {
			time.Sleep(d)
		} else {
			s.mu.Lock()
			s.do(command)
			s.mu.Unlock()
		}
		synctest.Wait()
	}
	var result string
	select {
	case result = <-s.result:
	case <-time.After(10 * time.Minute):
		s.cancel()
		result = "only after a cancellation: " + <-s.result
	}
	for _, h := range must(s.store.Inspect(ctx, nil)) {
		if h.Label != "script" {
			result += " still holds " + h.Name
		}
	}
	time.Sleep(time.Minute) // for late writes, and a client that is still closing
	after := s.notes()
	both := maps.Clone(after)
	maps.Copy(both, s.before)
	for _, name := range slices.Sorted(maps.Keys(both)) {
		if after[name] != s.before[name] && !strings.HasPrefix(name, job.RequestsName) {
			result += fmt.Sprintf(" => %s=%s", name, after[name])
		}
	}
	result = regexp.MustCompile(`("(id|own|group)":|ID=)\d+`).ReplaceAllString(result, "${1}N")
	return regexp.MustCompile(`\b9466\d{8}(\d{6})?\b`).ReplaceAllStringFunc(result, func(m string) string {
		n := must(strconv.ParseInt(m, 10, 64))
		if len(m) == 12 {
			return fmt.Sprintf("M(%v)", time.UnixMilli(n).Sub(s.start))
		}
		return fmt.Sprintf("T(%v)", time.Unix(0, n).Sub(s.start))
	})
}

// do runs a command. Those with a capital letter start the call. A duration lets that time pass.
func (s *script) do(command string) {
	verb, rest, _ := strings.Cut(command, " ")
	name, arg, _ := strings.Cut(rest, " ")
	switch verb {
	case "lead": // shows a holder with this token, who always has 10s left
		s.holders[name] = backend.Holder{Name: name, Held: true, Session: "s", Label: "p" + arg, Token: must(strconv.ParseUint(arg, 10, 64)), Remaining: 10 * time.Second}
	case "vacate":
		delete(s.holders, name)
	case "hide": // shows no holder, even if the lease has one
		s.holders[name] = backend.Holder{Name: name}
	case "lock": // holds the lease
		must(s.store.Acquire(ctx, must(s.store.Open(ctx, time.Hour, "script")).Session, []string{name}, backend.Each))
	case "unlock":
		s.store.Remove(name)
	case "note":
		h := must(s.store.Inspect(ctx, []string{name}))[0]
		if !h.Held {
			s.do("lock " + name)
			h = must(s.store.Inspect(ctx, []string{name}))[0]
			defer s.store.CloseSession(ctx, h.Session)
		}
		note := backend.Note{Version: 1, Text: arg}
		for _, e := range must(s.store.ReadNotes(ctx, []string{name})) {
			note.Version += e.Note.Version
		}
		must(s.store.WriteNotes(ctx, h.Session, []backend.NoteWrite{{Lease: backend.Lease{Name: name, Token: h.Token}, Note: note}}))
	case "control", "answer": // merges fields into the control, or into its last request; ID is that of the pause of "a"
		notes := s.notes()
		c := job.ParseControl(notes[job.ControlName(name)])
		var target any = &c
		if verb == "answer" {
			target = &c.Runs[len(c.Runs)-1]
		}
		id := max(job.ParseControl(notes[job.ControlName("a")]).Pause.ID, 1)
		must(0, json.Unmarshal([]byte("{"+strings.ReplaceAll(arg, "ID", fmt.Sprint(id))+"}"), target))
		s.do("note " + job.ControlName(name) + " " + string(must(json.Marshal(c))))
	case "on": // the next request of a type runs a command; "refuse", "ignore" and "garble" apply to all
		s.faults[name] = arg
	case "cancel":
		s.cancel()
	default:
		s.before = s.notes()
		go func() {
			value, err := s.call(jobs.New(s, options("ann")...), verb, name, arg)
			s.result <- strings.TrimSpace(fmt.Sprintf("%v: %s", time.Since(s.start).Truncate(time.Second), show(reflect.ValueOf(value)))) + showError(err)
		}()
	}
}

func (s *script) call(o *jobs.Operator, verb, name, arg string) (any, error) {
	d, _ := time.ParseDuration(arg)
	switch names := strings.Fields(name + " " + arg); verb {
	case "List":
		return o.List(s.ctx, names...)
	case "Lookup", "All":
		c := must(simba.Open(ctx, s, options("ann")...))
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
		return o.Resume(s.ctx, name)
	case "Skip":
		return o.ResumeWith(s.ctx, name, jobs.ResumeOptions{SkipMissed: true})
	case "Cancel":
		cancelled, err := o.Cancel(s.ctx, name, jobs.CancelOptions{})
		var shown []string
		for _, r := range cancelled {
			shown = append(shown, show(reflect.ValueOf(r)))
		}
		return shown, err
	case "StepDown":
		return o.StepDown(s.ctx, name, d)
	case "Load":
		value, err := o.LoadCheckpoint(s.ctx, name)
		return fmt.Sprintf("%q nil=%t", value, value == nil), err
	case "Save":
		return "", o.SaveCheckpoint(s.ctx, name, []byte(arg))
	case "Forget":
		return o.Forget(s.ctx, name)
	case "ForgetKey":
		return "", o.ForgetKey(s.ctx, name, arg)
	}
	panic("unknown command " + verb)
}

func (s *script) notes() map[string]string {
	notes := map[string]string{}
	for _, e := range must(s.store.ListNotes(ctx, backend.NoteQuery{Limit: backend.MaxBatch})).Entries {
		notes[e.Name] = e.Note.Text
	}
	return notes
}

func (s *script) Behavior() actor.Behavior {
	inner, refusing := s.store.Behavior(), refusingStore{s.store, func() bool { return true }}.Behavior()
	return actor.BehaviorFunc(func(c actor.Context, msg actor.Message) {
		s.mu.Lock()
		defer s.mu.Unlock()
		kind := strings.TrimSuffix(strings.TrimPrefix(fmt.Sprintf("%T", msg), "*backend."), "Request")
		switch fault := s.faults[kind]; fault {
		case "":
		case "refuse once":
			delete(s.faults, kind)
			fallthrough
		case "refuse":
			refusing.Receive(c, msg)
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
		if r, ok := msg.(*backend.ReadNotesRequest); ok && slices.ContainsFunc(r.Names, func(name string) bool { return backend.CheckName(name) != nil }) {
			refusing.Receive(c, msg)
			return
		}
		r, ok := msg.(*backend.InspectRequest)
		if !ok {
			inner.Receive(c, msg)
			return
		}
		holders, err := s.store.Inspect(ctx, r.Names)
		for i, h := range holders {
			if shown, ok := s.holders[h.Name]; ok {
				holders[i] = shown
			}
		}
		c.Send(r.ReplyTo, &backend.InspectAnswer{ID: r.ID, Holders: holders, Err: err})
	})
}

// show returns a result without its zero fields.
func show(v reflect.Value) string {
	var parts []string
	switch x := v.Interface().(type) {
	case time.Time:
		return strings.TrimPrefix(x.Format("2006-01-02 15:04:05.999"), "2000-01-01 ")
	case []jobs.Job:
		for _, j := range x {
			parts = append(parts, show(reflect.ValueOf(j))+map[bool]string{true: "!"}[j.NeedsAttention()])
		}
		return "[" + strings.Join(parts, " ") + "]"
	}
	if v.Kind() != reflect.Struct {
		return fmt.Sprint(v.Interface())
	}
	for i := range v.NumField() {
		if !v.Field(i).IsZero() {
			parts = append(parts, v.Type().Field(i).Name+"="+show(v.Field(i)))
		}
	}
	return "{" + strings.Join(parts, " ") + "}"
}

// showError returns the errors that err matches, and its text.
func showError(err error) string {
	if err == nil {
		return ""
	}
	var kinds []string
	for name, kind := range map[string]error{
		"NotFound": jobs.ErrNotFound, "NoLeader": jobs.ErrNoLeader, "Busy": jobs.ErrBusy, "Invalid": jobs.ErrInvalid, "RunFailed": jobs.ErrRunFailed,
		"Unknown": simba.ErrUnknownOutcome, "Paused": simba.ErrPaused, "Canceled": context.Canceled,
	} {
		if errors.Is(err, kind) {
			kinds = append(kinds, name)
		}
	}
	if _, ok := errors.AsType[*jobs.NotConfirmedError](err); ok {
		kinds = append(kinds, "NotConfirmed")
	}
	slices.Sort(kinds)
	const causes = ": it runs an older release, which cannot obey, or it is frozen, or it holds the name as a lock or without a task"
	text := strings.ReplaceAll(err.Error(), causes, "...")
	if _, ok := errors.AsType[*simba.NotAcquiredError](err); ok {
		text, _, _ = strings.Cut(text, " (") // the rest depends on the time of the last attempt
	}
	return fmt.Sprintf(" %v %s", kinds, text)
}
