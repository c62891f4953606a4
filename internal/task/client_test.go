package task_test

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/backend/memory"
	"github.com/simba-go/simba/election"
	"github.com/simba-go/simba/internal/task"
	"github.com/simba-go/simba/observe"
	"github.com/simba-go/simba/session"
)

const lease = 10 * time.Second

// client is a small version of simba.Client. It runs a session, elections and hosts together, on real
// goroutines and in the virtual time of testing/synctest.
type client struct {
	t        *testing.T
	system   *actor.System
	session  actor.Ref
	callers  *task.CallerTracker
	running  sync.WaitGroup
	executor task.Executor
	params   session.Params
	sink     observe.Sink

	mu        sync.Mutex
	elections []*electionHandle
	closed    chan struct{}
	closeOnce sync.Once
}

// openClient opens a client that discards its events.
func openClient(t *testing.T, clock actor.Clock, store backend.Driver) *client {
	return openObservedClient(t, clock, store, observe.Discard)
}

// openObservedClient opens a client. Its session may call sink before this function returns.
func openObservedClient(t *testing.T, clock actor.Clock, store backend.Driver, sink observe.Sink) *client {
	c := &client{
		t: t, callers: task.NewCallerTracker(), executor: task.Go, params: session.Defaults(lease),
		sink: sink, closed: make(chan struct{}),
	}
	c.system = actor.NewSystem(actor.WithClock(clock), actor.WithErrors(func(err error) { t.Errorf("the actor system reports: %v", err) }))
	c.session = c.system.Spawn("session", session.New(session.Config{
		Params: c.params, Store: c.system.Spawn("store", backend.Serve(store)), Clock: clock,
		Sink: c.sink,
	}))
	return c
}

// electionHandle is an election of a client.
type electionHandle struct {
	client *client
	ref    actor.Ref
	view   atomic.Pointer[election.Snapshot]
}

func (c *client) elect(name string, listener *task.Listener, work task.Func, after ...election.Policy) *electionHandle {
	h := &electionHandle{client: c}
	hc := task.HostConfig{Name: name, Task: work, Executor: c.executor, Callers: c.callers, Running: &c.running}
	ec := election.Config{
		Name: name, Session: c.session, HasTask: work != nil, Params: c.params, View: &h.view,
		AfterReturn: election.PolicyHold, AfterFailure: election.PolicyStepDown,
		Sink: c.sink,
	}
	if len(after) > 0 {
		ec.AfterReturn, ec.AfterFailure = after[0], after[0]
	}
	if listener != nil {
		hc.Listener, ec.HasCallbacks = *listener, true
	}
	ec.Host = task.NewHost(hc)
	h.ref = c.system.Spawn("election "+name, election.New(ec))
	answer, err := actor.Ask(context.Background(), c.session, session.Join{Names: []string{name}, Owner: h.ref})
	if err, ok := answer.(error); ok {
		c.t.Errorf("joining %q: %v", name, err)
	}
	if err != nil {
		c.t.Error(err)
	}
	c.mu.Lock()
	c.elections = append(c.elections, h)
	c.mu.Unlock()
	h.ref.Tell(election.Start{})
	return h
}

// ask sends a request, and waits for the answer unless it is called from a callback or task (R40).
func (h *electionHandle) ask(ctx context.Context, msg actor.Message) error {
	if h.client.callers.InCallback(ctx) {
		h.ref.Tell(actor.NewRequest(msg, discardRef{}))
		return nil
	}
	answer, err := actor.Ask(ctx, h.ref, msg)
	if err == nil {
		err, _ = answer.(error)
	}
	return err
}

func (h *electionHandle) stop(ctx context.Context) error { return h.ask(ctx, election.Stop{}) }

func (h *electionHandle) stepDown(ctx context.Context, cooldown time.Duration) error {
	return h.ask(ctx, election.StepDown{Cooldown: cooldown})
}

type discardRef struct{}

func (discardRef) Tell(actor.Message) {}
func (discardRef) String() string     { return "discardRef" }

// close closes the client, and waits for that unless it is called from a callback or task.
func (c *client) close(ctx context.Context) {
	c.closeOnce.Do(func() {
		go func() {
			defer close(c.closed)
			c.mu.Lock()
			all := c.elections
			c.mu.Unlock()
			for _, h := range all {
				if _, err := actor.Ask(context.Background(), h.ref, election.Stop{}); err != nil && !errors.Is(err, actor.ErrStopped) {
					c.t.Error(err)
				}
			}
			if _, err := actor.Ask(context.Background(), c.session, session.Close{}); err != nil {
				c.t.Error(err)
			}
			c.running.Wait()
			c.system.Shutdown(context.Background())
		}()
	})
	if !c.callers.InCallback(ctx) {
		<-c.closed
	}
}

// flakyStore is a store that a test can disconnect.
type flakyStore struct {
	*memory.Store
	disconnected atomic.Bool
}

var errDisconnected = errors.New("the store is disconnected")

func (f *flakyStore) Renew(ctx context.Context, session string, known uint64, full bool) (backend.Renewal, error) {
	if f.disconnected.Load() {
		return backend.Renewal{}, errDisconnected
	}
	return f.Store.Renew(ctx, session, known, full)
}

func (f *flakyStore) Acquire(ctx context.Context, session string, names []string, mode backend.Mode) ([]backend.Outcome, error) {
	if f.disconnected.Load() {
		return nil, errDisconnected
	}
	return f.Store.Acquire(ctx, session, names, mode)
}

func (f *flakyStore) Release(ctx context.Context, session string, leases []backend.Lease) error {
	if f.disconnected.Load() {
		return errDisconnected
	}
	return f.Store.Release(ctx, session, leases)
}

func (f *flakyStore) Open(ctx context.Context, lease time.Duration, label string) (backend.Grant, error) {
	if f.disconnected.Load() {
		return backend.Grant{}, errDisconnected
	}
	return f.Store.Open(ctx, lease, label)
}
