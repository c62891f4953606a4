package backend_test

import (
	"context"
	"errors"
	"fmt"
	"reflect"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/backend/backendtest"
	"github.com/simba-go/simba/backend/memory"
)

var (
	grant    = backend.Grant{Session: "s", Remaining: time.Second}
	renewal  = backend.Renewal{Remaining: time.Second, Revision: 7, Complete: true, Leases: []backend.Lease{{Name: "a", Token: 5}}}
	outcomes = []backend.Outcome{{Name: "a", Won: true, Token: 5}, {Name: "b", Holder: backend.Holder{Name: "b", Held: true}}}
	holders  = []backend.Holder{{Name: "a"}, {Name: "b", Held: true, Token: 9}}
)

// request describes one kind of request, the call of the driver that it causes, and its answer.
type request struct {
	kind    string
	message func(backend.Call) actor.Message
	args    []any
	result  any                                                    // a valid result of the driver
	parts   func(actor.Message) (id uint64, result any, err error) // takes the answer apart
}

func requests() []request {
	names, leases := []string{"a", "b"}, []backend.Lease{{Name: "a", Token: 5}}
	return []request{{
		kind: "note",
		message: func(c backend.Call) actor.Message {
			return &backend.NoteRequest{Call: c, Session: "s", Lease: leases[0], Note: backend.Note{Version: 3, Text: "new"}}
		},
		args:   []any{"s", leases[0], backend.Note{Version: 3, Text: "new"}},
		result: noteAnswer{backend.Note{Version: 4, Text: "kept"}, true},
		parts: func(m actor.Message) (uint64, any, error) {
			a := m.(*backend.NoteAnswer)
			return a.ID, noteAnswer{a.Note, a.Held}, a.Err
		},
	}, {
		kind: "open",
		message: func(c backend.Call) actor.Message {
			return &backend.OpenRequest{Call: c, Lease: time.Minute, Label: "me"}
		},
		args:   []any{time.Minute, "me"},
		result: grant,
		parts: func(m actor.Message) (uint64, any, error) {
			a := m.(*backend.OpenAnswer)
			return a.ID, a.Grant, a.Err
		},
	}, {
		kind: "renew",
		message: func(c backend.Call) actor.Message {
			return &backend.RenewRequest{Call: c, Session: "s", Known: 3, Full: true}
		},
		args:   []any{"s", uint64(3), true},
		result: renewal,
		parts: func(m actor.Message) (uint64, any, error) {
			a := m.(*backend.RenewAnswer)
			return a.ID, a.Renewal, a.Err
		},
	}, {
		kind: "acquire",
		message: func(c backend.Call) actor.Message {
			return &backend.AcquireRequest{Call: c, Session: "s", Names: names, Mode: backend.AllOrNone}
		},
		args:   []any{"s", names, backend.AllOrNone},
		result: outcomes,
		parts: func(m actor.Message) (uint64, any, error) {
			a := m.(*backend.AcquireAnswer)
			return a.ID, a.Outcomes, a.Err
		},
	}, {
		kind: "release",
		message: func(c backend.Call) actor.Message {
			return &backend.ReleaseRequest{Call: c, Session: "s", Leases: leases}
		},
		args: []any{"s", leases},
		parts: func(m actor.Message) (uint64, any, error) {
			a := m.(*backend.ReleaseAnswer)
			return a.ID, nil, a.Err
		},
	}, {
		kind:    "close",
		message: func(c backend.Call) actor.Message { return &backend.CloseRequest{Call: c, Session: "s"} },
		args:    []any{"s"},
		parts: func(m actor.Message) (uint64, any, error) {
			a := m.(*backend.CloseAnswer)
			return a.ID, nil, a.Err
		},
	}, {
		kind:    "inspect",
		message: func(c backend.Call) actor.Message { return &backend.InspectRequest{Call: c, Names: names} },
		args:    []any{names},
		result:  holders,
		parts: func(m actor.Message) (uint64, any, error) {
			a := m.(*backend.InspectAnswer)
			return a.ID, a.Holders, a.Err
		},
	}}
}

// ask sends the request to a fakeDriver with this do, and returns the parts of the answer.
func (r request) ask(t *testing.T, timeout time.Duration, do func(ctx context.Context, method string, args ...any) (any, error)) (id uint64, result any, err error) {
	t.Helper()
	s := serve(&fakeDriver{do: do}, actor.WithClock(actor.NewGoClock()))
	defer s.stop(t)
	box := newInbox()
	s.Tell(r.message(backend.Call{ID: 42, ReplyTo: box, Timeout: timeout}))
	return r.parts(next[actor.Message](t, box))
}

func forEachRequest(t *testing.T, f func(t *testing.T, r request)) {
	for _, r := range requests() {
		t.Run(r.kind, func(t *testing.T) { synctest.Test(t, func(t *testing.T) { f(t, r) }) })
	}
}

func TestServeForwardsCallsAndResults(t *testing.T) {
	forEachRequest(t, func(t *testing.T, r request) {
		id, result, err := r.ask(t, time.Second, func(_ context.Context, method string, args ...any) (any, error) {
			if method != r.kind || !reflect.DeepEqual(args, r.args) {
				t.Errorf("the driver received the call %s%v, want %s%v", method, args, r.kind, r.args)
			}
			return r.result, nil
		})
		if id != 42 || err != nil || !reflect.DeepEqual(result, r.result) {
			t.Errorf("the answer is %d: %+v, %v; want 42: %+v", id, result, err, r.result)
		}
	})
}

func TestServeKeepsErrExpired(t *testing.T) {
	for _, expired := range []error{backend.ErrExpired, fmt.Errorf("the row is gone: %w", backend.ErrExpired)} {
		forEachRequest(t, func(t *testing.T, r request) {
			id, _, err := r.ask(t, time.Second, func(context.Context, string, ...any) (any, error) { return r.result, expired })
			if id != 42 || !errors.Is(err, backend.ErrExpired) || err != expired {
				t.Errorf("the answer is %d: %v, want 42: %v", id, err, expired)
			}
		})
	}
}

func TestServeWrapsErrors(t *testing.T) {
	cause := errors.New("the network is down")
	forEachRequest(t, func(t *testing.T, r request) {
		id, result, err := r.ask(t, time.Second, func(context.Context, string, ...any) (any, error) { return r.result, cause })
		if want := "simba: backend: " + r.kind + ": the network is down"; id != 42 || !errors.Is(err, cause) || err.Error() != want {
			t.Errorf("the answer is %d: %v, want 42: %s", id, err, want)
		}
		if result != nil && !reflect.ValueOf(result).IsZero() {
			t.Errorf("the answer has the result %+v beside an error, want none", result)
		}
	})
}

func TestServeAnswersForADriverThatPanics(t *testing.T) {
	forEachRequest(t, func(t *testing.T, r request) {
		id, _, err := r.ask(t, time.Second, func(context.Context, string, ...any) (any, error) { panic("a bug") })
		var panicked *actor.PanicError
		if id != 42 || !errors.As(err, &panicked) || panicked.Value != "a bug" || len(panicked.Stack) == 0 {
			t.Errorf("the answer is %d: %v", id, err)
		}
		if errors.Is(err, backend.ErrExpired) {
			t.Error("a panic must not end the session")
		}
	})
}

func TestServeGivesUpAfterTheTimeout(t *testing.T) {
	forEachRequest(t, func(t *testing.T, r request) {
		start := time.Now()
		id, _, err := r.ask(t, 3*time.Second, func(ctx context.Context, _ string, _ ...any) (any, error) {
			<-ctx.Done()
			return nil, ctx.Err()
		})
		if took := time.Since(start); id != 42 || !errors.Is(err, context.DeadlineExceeded) || took != 3*time.Second {
			t.Errorf("the answer is %d: %v after %v, want 42: %v after 3s", id, err, took, context.DeadlineExceeded)
		}
	})
}

func TestServeNeedsATimeout(t *testing.T) {
	for _, timeout := range []time.Duration{0, -time.Second} {
		forEachRequest(t, func(t *testing.T, r request) {
			id, _, err := r.ask(t, timeout, func(context.Context, string, ...any) (any, error) {
				t.Error("the driver received a call without a timeout")
				return nil, nil
			})
			var refused *backend.TimeoutError
			if id != 42 || !errors.As(err, &refused) || refused.Request != r.kind || refused.Timeout != timeout {
				t.Errorf("the answer is %d: %v", id, err)
			}
			if err != nil && !strings.Contains(err.Error(), "must be above zero") {
				t.Errorf("the error does not say which timeouts are valid: %v", err)
			}
		})
	}
}

// R11: a call that hangs, even one that ignores its context, does not delay other calls.
func TestServeRenewsWhileOtherCallsHang(t *testing.T) {
	release := make(chan struct{})
	s := serve(&fakeDriver{do: func(_ context.Context, method string, _ ...any) (any, error) {
		if method == "renew" {
			return renewal, nil
		}
		<-release
		return nil, errors.New("hung")
	}})
	hung, renewed := newInbox(), newInbox()
	for i, r := range requests() {
		if r.kind != "renew" {
			s.Tell(r.message(backend.Call{ID: uint64(i), ReplyTo: hung, Timeout: time.Millisecond}))
		}
	}
	for id := range uint64(3) {
		s.Tell(&backend.RenewRequest{Call: backend.Call{ID: id, ReplyTo: renewed, Timeout: time.Minute}})
		if a := next[*backend.RenewAnswer](t, renewed); a.ID != id || a.Err != nil {
			t.Fatalf("the answer is %+v", a)
		}
	}
	hung.empty(t)
	// A driver that ignores its context also delays Shutdown, which returns an error.
	ctx, cancel := context.WithCancel(context.Background())
	cancel()
	if err := s.system.Shutdown(ctx); err == nil {
		t.Error("Shutdown returned nil while a call of the driver hung")
	}
	close(release)
	s.stop(t)
	for range len(requests()) - 1 {
		next[actor.Message](t, hung)
	}
	hung.empty(t)
}

// Calls that run when the actor stops are cancelled and answered.
func TestServeCancelsCallsWhenItStops(t *testing.T) {
	forEachRequest(t, func(t *testing.T, r request) {
		s := serve(&fakeDriver{do: func(ctx context.Context, _ string, _ ...any) (any, error) {
			<-ctx.Done()
			return nil, ctx.Err()
		}})
		box := newInbox()
		s.Tell(r.message(backend.Call{ID: 42, ReplyTo: box, Timeout: time.Hour}))
		synctest.Wait()
		s.stop(t)
		if id, _, err := r.parts(next[actor.Message](t, box)); id != 42 || !errors.Is(err, context.Canceled) {
			t.Errorf("the answer is %d: %v", id, err)
		}
	})
}

// A result that breaks the driver's contract becomes an error in the answer.
func TestServeRefusesBrokenResults(t *testing.T) {
	vacant := func(names ...string) (h []backend.Holder) {
		for _, name := range names {
			h = append(h, backend.Holder{Name: name})
		}
		return h
	}
	for what, broken := range map[string]struct {
		kind   string
		result any
	}{
		"session without an id":                             {"open", backend.Grant{Remaining: time.Second}},
		"omitted the list":                                  {"renew", backend.Renewal{Remaining: time.Second, Revision: 3}},
		"0 outcomes for 2 names":                            {"acquire", []backend.Outcome(nil)},
		"3 outcomes for 2 names":                            {"acquire", []backend.Outcome{{Name: "a"}, {Name: "b"}, {Name: "c"}}},
		`outcome of "b" where it should return that of "a"`: {"acquire", []backend.Outcome{{Name: "b"}, {Name: "a"}}},
		`token 0 for "b"`:                                   {"acquire", []backend.Outcome{{Name: "a"}, {Name: "b", Won: true}}},
		"1 holders for 2 names":                             {"inspect", vacant("a")},
		`holder of "c" where it should return that of "b"`:  {"inspect", vacant("a", "c")},
		"0 holders for 2 names":                             {"inspect", nil},
		`outcome of "x" where`:                              {"acquire", []backend.Outcome{{Name: "x"}, {Name: "b"}}},
	} {
		for _, r := range requests() {
			if r.kind != broken.kind {
				continue
			}
			id, _, err := r.ask(t, time.Minute, func(context.Context, string, ...any) (any, error) { return broken.result, nil })
			if id != 42 || err == nil || !strings.Contains(err.Error(), what) {
				t.Errorf("%s: the answer is %d: %v", what, id, err)
			}
		}
	}
}

func TestServeShortensLabels(t *testing.T) {
	holder := func(name string) backend.Holder {
		return backend.Holder{Name: name, Held: true, Label: strings.Repeat("é", 1<<20)}
	}
	results := map[string]any{
		"acquire": []backend.Outcome{{Name: "a", Holder: holder("a")}, {Name: "b"}},
		"inspect": []backend.Holder{holder("a"), holder("b")},
	}
	for _, r := range requests() {
		if result, ok := results[r.kind]; ok {
			_, got, err := r.ask(t, time.Minute, func(context.Context, string, ...any) (any, error) { return result, nil })
			if text := fmt.Sprint(got); err != nil || len(text) > 3000 || !strings.Contains(text, "éé...") {
				t.Errorf("%s: got %.100q of %d bytes, %v", r.kind, text, len(text), err)
			}
		}
	}
}

// A renewal may omit the list only if the client knows the revision and did not ask for the full list, or if the driver says with revision 0
// that the list takes too long.
func TestServeAcceptsAMissingListOnlyForAKnownRevision(t *testing.T) {
	for _, c := range []struct {
		known    uint64
		full     bool
		revision uint64
		ok       bool
	}{{3, false, 3, true}, {3, true, 3, false}, {3, false, 4, false}, {0, false, 3, false}, {3, true, 0, true}, {0, false, 0, true}} {
		s := serve(&fakeDriver{do: func(context.Context, string, ...any) (any, error) {
			return backend.Renewal{Remaining: time.Second, Revision: c.revision}, nil
		}})
		box := newInbox()
		s.Tell(&backend.RenewRequest{Call: backend.Call{ReplyTo: box, Timeout: time.Minute}, Known: c.known, Full: c.full})
		if a := next[*backend.RenewAnswer](t, box); (a.Err == nil) != c.ok {
			t.Errorf("%+v: %v", c, a.Err)
		}
		s.stop(t)
	}
}

// The answer to an InspectRequest without names may have any number of holders.
func TestServeInspectsEverything(t *testing.T) {
	s := serve(&fakeDriver{do: func(context.Context, string, ...any) (any, error) { return holders, nil }})
	defer s.stop(t)
	box := newInbox()
	s.Tell(&backend.InspectRequest{Call: backend.Call{ReplyTo: box, Timeout: time.Minute}})
	if a := next[*backend.InspectAnswer](t, box); a.Err != nil || len(a.Holders) != len(holders) {
		t.Errorf("the answer is %+v", a)
	}
}

func TestServeReportsUnknownMessages(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := serve(&fakeDriver{})
		s.Tell(backend.RenewRequest{}) // not a pointer
		s.Tell("hello")
		synctest.Wait()
		s.stop(t)
		if got := fmt.Sprint(s.reported()); len(s.reported()) != 2 || !strings.Contains(got, "backend.RenewRequest") || !strings.Contains(got, "string") {
			t.Errorf("reported: %s", got)
		}
	})
}

// A driver may lack notes, and Serve removes the note from the answer if the session does not own the lease.
func TestServeWithoutNotes(t *testing.T) {
	ctx, lease := context.Background(), backend.Lease{Name: "a", Token: 5}
	s := &fakeDriver{}
	driver := backendtest.FromActor(t, backend.Serve(struct{ backend.Driver }{s})).(backend.NoteStore)
	if _, _, err := driver.PutNote(ctx, "s", lease, backend.Note{}); !errors.Is(err, backend.ErrNoNotes) {
		t.Errorf("PutNote returned %v", err)
	}
	s.do = func(context.Context, string, ...any) (any, error) {
		return noteAnswer{backend.Note{Version: 1, Text: "another's"}, false}, nil
	}
	driver = backendtest.FromActor(t, backend.Serve(s)).(backend.NoteStore)
	if note, held, err := driver.PutNote(ctx, "s", lease, backend.Note{}); note != (backend.Note{}) || held || err != nil {
		t.Errorf("PutNote returned %+v, %t, %v", note, held, err)
	}
}

// A store behaves the same through its actor.
func TestServeConforms(t *testing.T) {
	driver := backendtest.FromActor(t, memory.New().Behavior())
	if _, ok := driver.(backend.Watcher); !ok {
		t.Error("the driver of an actor does not implement backend.Watcher")
	}
	got, err := driver.Open(context.Background(), time.Minute, "me")
	if err != nil || got.Remaining != time.Minute {
		t.Errorf("Open returned %+v, %v", got, err)
	}
	if _, err := driver.Renew(context.Background(), "unknown", 0, false); !errors.Is(err, backend.ErrExpired) {
		t.Errorf("Renew returned %v", err)
	}
}
