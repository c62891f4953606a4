package lifecycle_test

import (
	"context"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/internal/client/lifecycle"
	"github.com/simba-go/simba/internal/task"
	"github.com/simba-go/simba/term"
)

const (
	s        = time.Second
	interval = 5 * s
	lease    = 15 * s

	// never stands for a time that no test waits for.
	never = time.Hour
)

// A client takes the place of the root package, in virtual time. Its times count from its start.
type client struct {
	*lifecycle.Registry
	t       *testing.T
	mu      sync.Mutex
	callers *task.CallerTracker
	clock   actor.Clock
	began   time.Time

	isTool      bool           // no work runs under its locks; set it before close
	notReleased [][]*term.Term // each report; guarded by mu
}

// run runs a subtest with a new client, and lets all fakes end afterwards.
func run(t *testing.T, name string, test func(t *testing.T, c *client)) {
	t.Run(name, func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			defer time.Sleep(3 * never)
			test(t, newClient(t, interval, lease))
		})
	})
}

func newClient(t *testing.T, interval, granted time.Duration) *client {
	c := &client{t: t, callers: task.NewCallerTracker(), clock: actor.NewGoClock(), began: time.Now()}
	c.Registry = lifecycle.New(lifecycle.Config{
		Mutex:          &c.mu,
		Callers:        c.callers,
		RenewInterval:  interval,
		DefaultLease:   lease,
		Granted:        func() (time.Duration, time.Duration) { return interval, granted },
		AwaitsReleases: func() bool { return !c.isTool },
		NotReleased: func(left []*term.Term) {
			c.mu.Lock()
			defer c.mu.Unlock()
			c.notReleased = append(c.notReleased, left)
		},
	})
	return c
}

// close starts what Close does. A deadline of zero means none. It returns the time of the first phase.
func (c *client) close(deadline time.Duration) time.Duration {
	var until time.Time
	if deadline > 0 {
		until = time.Now().Add(deadline)
	}
	c.mu.Lock()
	firstPhase := c.BeginClosing(lease, until)
	if interrupt := c.InterruptLocks(); interrupt != nil {
		go interrupt()
	}
	c.mu.Unlock()
	go c.EndAll()
	synctest.Wait()
	return firstPhase
}

func (c *client) sleepUntil(at time.Duration) {
	time.Sleep(time.Until(c.began.Add(at)))
	synctest.Wait()
}

func (c *client) newTerm(validFor time.Duration) *term.Term {
	return term.New("name", "session", 1, term.NewDeadline(c.clock, c.clock.Now().Add(validFor)))
}

// whenDone starts to watch ctx. The result waits for it, and returns when it was done, or never.
func (c *client) whenDone(ctx context.Context) func() time.Duration {
	at := make(chan time.Duration, 1)
	go func() {
		select {
		case <-ctx.Done():
		case <-time.After(time.Until(c.began.Add(never))):
		}
		at <- time.Since(c.began)
	}()
	return sync.OnceValue(func() time.Duration { return <-at })
}

func (c *client) wantTime(what string, got, want time.Duration) {
	c.t.Helper()
	if got != want {
		c.t.Errorf("%s at %v, want %v (%v means never)", what, got, want, never)
	}
}

// A resource ends a fixed time after Stop.
type resource struct {
	phase lifecycle.Phase // guarded by the client's mutex
	drain time.Duration
	takes time.Duration // from Stop to its end
	waits bool

	byDefault bool // the program has not asked for its drain
	isShort   bool // its caller is found with QuickCallerOf

	client    *client
	term      *term.Term
	onStop    func() // may be nil
	onEnd     func() // may be nil
	stop      func()
	stoppedAt func() time.Duration
}

func (r *resource) Stop()                  { r.stop() }
func (r *resource) Phase() lifecycle.Phase { return r.phase }
func (r *resource) Drain() time.Duration   { return r.drain }
func (r *resource) DrainsByDefault() bool  { return r.byDefault }
func (r *resource) Waits() bool            { return r.waits }
func (r *resource) Terms() []*term.Term    { return []*term.Term{r.term} }

// add registers r for a call with ctx. The client must serve that call.
func (c *client) add(ctx context.Context, r *resource) *resource {
	c.t.Helper()
	stopped, markStopped := context.WithCancel(context.Background())
	r.client = c
	r.term = c.newTerm(2 * never)
	r.stoppedAt = c.whenDone(stopped)
	r.stop = sync.OnceFunc(func() {
		markStopped()
		if r.onStop != nil {
			r.onStop()
		}
		time.AfterFunc(r.takes, r.end)
	})
	callerOf := c.CallerOf
	if r.isShort {
		callerOf = c.QuickCallerOf
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if !c.Add(callerOf(ctx), r) {
		c.t.Fatal("the client has refused the call")
	}
	return r
}

func (r *resource) end() {
	if r.onEnd != nil {
		r.onEnd()
	}
	term.End(r.term, term.Stopped)
	r.client.mu.Lock()
	defer r.client.mu.Unlock()
	r.client.Remove(r)
}

// lock is Client.Lock.
func (c *client) lock(ctx context.Context) *resource {
	c.t.Helper()
	r := c.add(ctx, &resource{phase: lifecycle.Release})
	term.SetValues(r.term, &ctx)
	c.mu.Lock()
	defer c.mu.Unlock()
	c.InterruptIfClosing(ctx, r)
	return r
}

// context is Lock.Context.
func (r *resource) context() context.Context { return term.WorkContext(r.term) }

// A job is a schedule whose run has begun.
type job struct {
	*resource
	run    *lifecycle.Function
	cancel context.CancelCauseFunc
}

// startJob begins a run that Stop cancels after the drain, and that returns cleanup later.
func (c *client) startJob(drain, cleanup time.Duration) job {
	ctx, cancel := context.WithCancelCause(context.Background())
	j := job{run: c.NewFunction(ctx, nil), cancel: cancel}
	j.resource = c.add(context.Background(), &resource{
		phase:  lifecycle.HandOver,
		drain:  drain,
		takes:  drain + cleanup,
		onStop: func() { time.AfterFunc(drain, func() { cancel(task.ErrHandover) }) },
		onEnd:  j.run.End,
	})
	j.run.Leads = j.term
	j.run.Drains = drain > 0
	j.run.ShareWith(j.term)
	return j
}
