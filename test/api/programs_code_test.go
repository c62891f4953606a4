package api_test

import (
	"context"
	"errors"
	"runtime"
	"time"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/sim"
)

// user is the code of the user for one election, schedule, partition or function.
type user struct {
	client     *programClient
	name       string
	key        string
	countsRuns bool          // there is one event for each run of the task
	hasTask    bool          // a task starts when OnElected has returned
	known      chan struct{} // closed when handle is set
	handle     handle        // nil if there is none

	// The judge guards these.
	current *simba.Term // of the last OnElected, until its OnRevoked
	ended   bool        // no callback and no task may start
}

var errTask = errors.New("the task has failed")

func (u *user) elected(ctx context.Context, t *simba.Term) {
	defer u.client.judge.enter(u, "OnElected", ctx, t)()
	u.client.judge.elected(u, t)
	if u.hasTask {
		u.client.sleep(u.key, time.Second)
		return
	}
	u.behave(ctx)
}

func (u *user) revoked(ctx context.Context, t *simba.Term, r simba.Reason) {
	defer u.client.judge.enter(u, "OnRevoked", ctx, t)()
	u.client.judge.revoked(u, t, r)
	if !u.client.inline {
		ctx, cancel := context.WithTimeout(ctx, 2*time.Second)
		defer cancel()
		u.behave(ctx)
	}
}

func (u *user) task(ctx context.Context, t *simba.Term) error {
	defer u.client.judge.enter(u, "task", ctx, t)()
	u.watch(t)
	return u.behave(ctx)
}

func (u *user) locked(ctx context.Context, t *simba.Term) error {
	defer u.client.judge.enter(u, "function", ctx, t)()
	u.watch(t)
	switch u.client.roll(u.key, 10) {
	case 0:
		panic("the function has a bug")
	case 1:
		u.callClient(ctx)
	case 2:
		u.client.sleep(u.key, 3*u.client.lease) // ignores ctx
	}
	u.client.sleep(u.key, 5*time.Second)
	return nil
}

// watch gives some functions a watchdog, which expires if they are slow or wait for their context.
func (u *user) watch(t *simba.Term) {
	if c, key := u.client, u.key+" watchdog"; c.roll(key, 8) == 0 {
		draw(t.Watchdog)(time.Duration(1+c.roll(key, 10)) * time.Second)
	}
}

// behave does what users do in callbacks and tasks.
func (u *user) behave(ctx context.Context) error {
	c := u.client
	choice := c.roll(u.key, 20)
	if c.inline {
		choice = min(choice, 4)
	}
	switch choice {
	case 0:
		panic("the user's code has a bug")
	case 1:
		runtime.Goexit()
	case 2, 3:
		u.callClient(ctx)
	case 4:
	case 5:
		c.sleep(u.key, 2*c.lease) // ignores ctx
	case 6, 7:
		c.sleep(u.key, 2*time.Second)
		return errTask
	case 8, 9, 10:
		c.sleep(u.key, 10*time.Second)
	default:
		<-ctx.Done()
		c.sleep(u.key, 2*time.Second)
	}
	return nil
}

// callClient makes a call that would wait for its caller.
func (u *user) callClient(ctx context.Context) {
	c := u.client
	<-u.known
	call := func() {
		switch choice := c.roll(u.key, 9); {
		case choice == 0:
			c.closing.CompareAndSwap(nil, new(time.Now()))
			c.Close(ctx)
		case u.handle == nil:
		case choice < 3:
			u.handle.Stop(ctx)
		default:
			u.handle.StepDown(ctx, time.Duration(choice)*time.Second)
		}
	}
	began := time.Now()
	switch c.roll(u.key, 3) {
	case 0:
		call()
	case 1:
		ctx = context.Background()
		call()
	case 2:
		<-async(func() bool { call(); return true }) // the client knows the context
	}
	if took := time.Since(began); took > tolerance {
		c.judge.violate(sim.CallsReturn, "%s: a call from within a callback or task took %v", c.id, took)
	}
}
