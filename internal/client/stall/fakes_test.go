package stall_test

import (
	"context"
	"iter"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/internal/client/lifecycle"
	"github.com/simba-go/simba/internal/client/stall"
	"github.com/simba-go/simba/internal/task"
	"github.com/simba-go/simba/observe"
	"github.com/simba-go/simba/term"
)

const (
	lease = 15 * time.Second
	limit = 8 * time.Second // of each watchdog
)

// A client takes the place of the root package, in virtual time.
type client struct {
	stall.Monitor
	mu sync.Mutex

	logMu   sync.Mutex
	givenUp []string // the names of the terms, in order
	events  []observe.WorkStalled
}

func run(t *testing.T, name string, test func(t *testing.T, c *client)) {
	t.Run(name, func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			c := new(client)
			c.Mutex = &c.mu
			c.Registry = lifecycle.New(lifecycle.Config{Mutex: &c.mu, Callers: task.NewCallerTracker()})
			c.System = actor.NewSystem(actor.WithClock(actor.NewGoClock()))
			defer c.System.Shutdown(context.Background())
			test(t, c)
		})
	})
}

// CheckOverrun implements term.OverrunObserver.
func (c *client) CheckOverrun(t *term.Term) { c.Overruns.Check(t) }

func (c *client) newDeadline(validFor time.Duration) *term.Deadline {
	clock := c.System.Clock()
	d := term.NewDeadline(clock, clock.Now().Add(validFor))
	term.SetClient(d, c)
	return d
}

func (c *client) add(ctx context.Context, r lifecycle.Resource) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.Registry.Add(c.Registry.CallerOf(ctx), r)
}

// watch is Term.Watchdog.
func (c *client) watch(t *term.Term) { term.AddWatchdog(t, c.NewWatchdog(t)).Set(limit) }

// awaitStall returns what was given up by the time that all watchdogs have expired.
func (c *client) awaitStall() (givenUp []string) {
	time.Sleep(limit)
	synctest.Wait()
	c.logMu.Lock()
	defer c.logMu.Unlock()
	return slices.Clone(c.givenUp)
}

// A holder is a lock, and the common part of the other fakes.
type holder struct {
	client *client
	ctx    context.Context
	terms  []*term.Term

	onTerms func() // may be nil
}

func (c *client) newHolder(ctx context.Context, names ...string) *holder {
	h := &holder{client: c, ctx: ctx}
	for i, name := range names {
		t := term.New(name, "session", uint64(7+i), c.newDeadline(time.Hour))
		term.SetValues(t, &h.ctx)
		h.terms = append(h.terms, t)
	}
	return h
}

func (c *client) lock(ctx context.Context, names ...string) *holder {
	h := c.newHolder(ctx, names...)
	c.add(ctx, h)
	return h
}

func (h *holder) Stop()                        {}
func (h *holder) Phase() lifecycle.Phase       { return lifecycle.Cancel }
func (h *holder) CallContext() context.Context { return h.ctx }

func (h *holder) Terms() []*term.Term {
	if h.onTerms != nil {
		h.onTerms()
	}
	return h.terms
}

func (h *holder) ReportStall(event observe.WorkStalled) {
	h.client.logMu.Lock()
	defer h.client.logMu.Unlock()
	h.client.events = append(h.client.events, event)
}

func (h *holder) GiveUp(t *term.Term) {
	h.client.logMu.Lock()
	defer h.client.logMu.Unlock()
	h.client.givenUp = append(h.client.givenUp, t.Name())
}

// context is Lock.Context.
func (h *holder) context() context.Context { return term.WorkContext(h.terms[0]) }

// begin starts a function under the first term, and returns its context.
func (h *holder) begin() *lifecycle.Function {
	term.BeginWork(h.terms[0], term.UnknownGoroutine)
	return h.client.Registry.NewFunction(h.ctx, h.terms[0])
}

// stalled starts a function that has stalled.
func (h *holder) stalled() *term.Term {
	h.begin()
	term.MarkStalled(h.terms[0])
	return h.terms[0]
}

type election struct {
	*holder
	name                  string
	term                  *term.Term
	overrunning, revoking bool
}

func (c *client) newElection(name string) *election {
	h := c.newHolder(context.Background(), name)
	return &election{holder: h, name: name, term: h.terms[0]}
}

func (c *client) elect(name string) *election {
	e := c.newElection(name)
	c.add(context.Background(), e)
	return e
}

func (e *election) Name() string        { return e.name }
func (e *election) IsOverrunning() bool { return e.overrunning }
func (e *election) IsRevoking() bool    { return e.revoking }

// begin starts a run, and returns its context.
func (e *election) begin() *lifecycle.Function {
	f := e.holder.begin()
	f.Lock, f.Leads = nil, e.term
	return f
}

// endTerm ends the term as a handover does that waits in vain.
func (e *election) endTerm() {
	term.End(e.term, term.SteppedDown)
	e.terms = nil
	e.overrunning = term.Goroutine(e.term) != 0
}

type key struct {
	*holder
	hasStalled bool
}

func (k *key) HasStalled() bool { return k.hasStalled }

type group struct{ elections []*election }

func (c *client) share(names ...string) []*election {
	g := new(group)
	for _, name := range names {
		g.elections = append(g.elections, c.newElection(name))
	}
	c.add(context.Background(), g)
	return g.elections
}

func (g *group) Stop()                  {}
func (g *group) Phase() lifecycle.Phase { return lifecycle.HandOver }

func (g *group) ElectionOf(t *term.Term) (stall.Election, bool) {
	for _, e := range g.elections {
		if e.name == t.Name() {
			return e, true
		}
	}
	return nil, false
}

func (g *group) Elections() iter.Seq[stall.Election] {
	return func(yield func(stall.Election) bool) {
		for _, e := range g.elections {
			if !yield(e) {
				return
			}
		}
	}
}
