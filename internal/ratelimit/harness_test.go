package ratelimit_test

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/backend/memory"
	"github.com/simba-go/simba/internal/job"
	"github.com/simba-go/simba/internal/testkit/teststore"
)

const (
	ms    = time.Millisecond
	lease = simba.DefaultLease
	renew = lease / 3
)

var quiet = simba.WithLogger(slog.New(slog.DiscardHandler))

// virtual runs a test in virtual time, on a server that counts and on one that does not.
func virtual(t *testing.T, test func(t *testing.T, s *server)) {
	t.Run("counts", func(t *testing.T) { counting(t, test) })
	t.Run("rounds", func(t *testing.T) { inRounds(t, test) })
}

func counting(t *testing.T, test func(t *testing.T, s *server)) {
	inRounds(t, func(t *testing.T, s *server) {
		s.counts = true
		test(t, s)
	})
}

func inRounds(t *testing.T, test func(t *testing.T, s *server)) {
	synctest.Test(t, func(t *testing.T) { test(t, &server{Server: teststore.NewServer(actor.NewGoClock())}) })
}

type server struct {
	*teststore.Server
	counts bool                               // for the clients that open from now on
	hook   atomic.Pointer[teststore.CallHook] // of all clients
	calls  atomic.Int64                       // that limiters may have made
}

// either returns the first value if the server counts.
func either[T any](s *server, counts, rounds T) T {
	if s.counts {
		return counts
	}
	return rounds
}

// write returns the method that changes a count.
func (s *server) write() string { return either(s, "Count", "WriteNotes") }

// delay returns a hook that makes each call take a round trip of this time.
func delay(rtt time.Duration) teststore.CallHook {
	return func(ctx context.Context, call *teststore.Call, do func(context.Context) error) error {
		if call.Method != "Watch" {
			time.Sleep(rtt / 2)
			defer time.Sleep(rtt / 2)
		}
		return do(ctx)
	}
}

// open returns a client at a distance from the server, which is closed at the end of the test.
func (s *server) open(t *testing.T, rtt time.Duration, options ...simba.Option) *simba.Client {
	store := s.Connect(func(ctx context.Context, call *teststore.Call, do func(context.Context) error) error {
		if slices.Contains([]string{"Count", "Acquire", "Release", "Exchange", "ReadNotes", "WriteNotes"}, call.Method) {
			s.calls.Add(1)
		}
		return delay(rtt)(ctx, call, func(ctx context.Context) error {
			if hook := s.hook.Load(); hook != nil {
				return (*hook)(ctx, call, do)
			}
			return do(ctx)
		})
	})
	return open(t, either(s, teststore.Counting(store), store), options...)
}

func open(t *testing.T, store simba.Store, options ...simba.Option) *simba.Client {
	t.Helper()
	c, err := simba.Open(t.Context(), store, append([]simba.Option{quiet, simba.WithClock(actor.NewGoClock())}, options...)...)
	must(t, err)
	t.Cleanup(func() { must(t, c.Close(context.Background())) })
	return c
}

func newMemory() *memory.Store { return memory.New(memory.WithClock(actor.NewGoClock())) }

// onNext passes the next call of a method through hook.
func (s *server) onNext(method string, hook func(ctx context.Context, do func(context.Context) error) error) {
	var used atomic.Bool
	s.hook.Store(new(teststore.CallHook(func(ctx context.Context, call *teststore.Call, do func(context.Context) error) error {
		if call.Method == method && !used.Swap(true) {
			return hook(ctx, do)
		}
		return do(ctx)
	})))
}

// hold takes the lease of a key of "mail" for a session that is never renewed, like that of a process
// that has crashed within a round.
func (s *server) hold(t *testing.T, key string) (session string, held backend.Lease) {
	t.Helper()
	name := job.RateName("mail", key)
	grant, err := s.Memory.Open(t.Context(), lease, "crashed")
	must(t, err)
	outcomes, err := s.Memory.Acquire(t.Context(), grant.Session, []string{name}, backend.Each)
	must(t, err)
	return grant.Session, backend.Lease{Name: name, Token: outcomes[0].Token}
}

// writeNote replaces the note of a key of "mail".
func (s *server) writeNote(t *testing.T, key, text string, lifetime time.Duration) {
	t.Helper()
	session, held := s.hold(t, key)
	write := backend.NoteWrite{Lease: held, Note: backend.Note{Version: 1 << 20, Text: text}, Lifetime: lifetime}
	_, err := s.Memory.WriteNotes(t.Context(), session, []backend.NoteWrite{write})
	must(t, errors.Join(err, s.Memory.CloseSession(t.Context(), session)))
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// wantBurst checks that exactly n calls pass now, and returns the time to retry of the next one.
func wantBurst(t *testing.T, l *simba.Limiter, key string, n int) time.Duration {
	t.Helper()
	for i := range n {
		if err := l.Allow(t.Context(), key); err != nil {
			t.Fatalf("call %d of %d: %v", i+1, n, err)
		}
	}
	return retryAfter(t, l.Allow(t.Context(), key))
}

func retryAfter(t *testing.T, err error) time.Duration {
	t.Helper()
	e, ok := errors.AsType[*simba.RateError](err)
	if !ok || !errors.Is(err, simba.ErrRateLimited) {
		t.Fatalf("got %v, want a RateError", err)
	}
	return e.RetryAfter
}

func wantTime(t *testing.T, what string, got, least, most time.Duration) {
	t.Helper()
	if got < least || got > most {
		t.Errorf("%s: got %v, want %v to %v", what, got, least, most)
	}
}

// timed returns how long a call takes, and its error.
func timed(ctx context.Context, call func(context.Context, string) error) (time.Duration, error) {
	began := time.Now()
	err := call(ctx, "key")
	return time.Since(began), err
}

// traffic has callers, and the times at which their calls have passed.
type traffic struct {
	ctx     context.Context
	cancel  context.CancelFunc
	callers sync.WaitGroup
	mu      sync.Mutex
	passes  []time.Time
}

func newTraffic(t *testing.T) *traffic {
	tr := &traffic{}
	tr.ctx, tr.cancel = context.WithCancel(t.Context())
	t.Cleanup(tr.stop)
	return tr
}

// add starts a caller that pauses between its calls until its client is closed. It returns the number
// of its passes.
func (tr *traffic) add(call func(context.Context, string) error, pause time.Duration) *atomic.Int64 {
	passed := new(atomic.Int64)
	tr.callers.Go(func() {
		for ; tr.ctx.Err() == nil; time.Sleep(pause) {
			switch err := call(tr.ctx, "key"); err {
			case simba.ErrClosed:
				return
			case nil:
				passed.Add(1)
				tr.mu.Lock()
				tr.passes = append(tr.passes, time.Now())
				tr.mu.Unlock()
			}
		}
	})
	return passed
}

func (tr *traffic) stop() {
	tr.cancel()
	tr.callers.Wait()
}

// burst ends the callers, and returns the smallest burst with which a rate allows all their passes.
func (tr *traffic) burst(step time.Duration) (most float64) {
	tr.stop()
	slices.SortFunc(tr.passes, time.Time.Compare)
	level := 0.0
	for i, at := range tr.passes {
		if i > 0 {
			level = max(0, level-float64(at.Sub(tr.passes[i-1]))/float64(step))
		}
		level++
		most = max(most, level)
	}
	return most
}
