//go:build unix

package scale

import (
	"context"
	"errors"
	"net/http/httptest"
	"time"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/status"
)

// An operation uses a name. It calls hold once, while it has what it asked for.
type operation func(ctx context.Context, c *simba.Client, name string, hold func()) error

// holding returns a function that holds and releases the result of a call.
func holding(ctx context.Context, hold func()) func(releaser, error) error {
	return func(l releaser, err error) error {
		if err != nil {
			return err
		}
		hold()
		return l.Release(context.WithoutCancel(ctx))
	}
}

type releaser interface{ Release(context.Context) error }

func asTask(f func()) simba.TaskFunc {
	return func(context.Context, *simba.Term) error { f(); return nil }
}

// leading starts a service, and stops it after its task has run.
func leading(ctx context.Context, hold func(), start func(ran func()) (stop func(context.Context) error, err error)) error {
	waiting, ran := context.WithCancel(ctx)
	defer ran()
	stop, err := start(ran)
	if err != nil {
		return err
	}
	<-waiting.Done()
	hold()
	return stop(context.WithoutCancel(ctx))
}

var operations = map[string]operation{
	// Baseline shows how the cost of the goroutines themselves grows.
	"Baseline": func(_ context.Context, _ *simba.Client, _ string, hold func()) error {
		hold()
		return nil
	},
	"Lock": func(ctx context.Context, c *simba.Client, name string, hold func()) error {
		return holding(ctx, hold)(c.Lock(ctx, name))
	},
	"TryLock": func(ctx context.Context, c *simba.Client, name string, hold func()) error {
		return holding(ctx, hold)(c.TryLock(ctx, name))
	},
	"LockAll": func(ctx context.Context, c *simba.Client, name string, hold func()) error {
		return holding(ctx, hold)(c.LockAll(ctx, name, name+".b"))
	},
	"Semaphore": func(ctx context.Context, c *simba.Client, name string, hold func()) error {
		return holding(ctx, hold)(c.Semaphore(name, 1).Acquire(ctx))
	},
	"Unordered": func(ctx context.Context, c *simba.Client, name string, hold func()) error {
		return holding(ctx, hold)(c.Semaphore(name, 1).Unordered().Acquire(ctx))
	},
	"ReadLock": func(ctx context.Context, c *simba.Client, name string, hold func()) error {
		return holding(ctx, hold)(c.RWLock(name).RLock(ctx))
	},
	"WriteLock": func(ctx context.Context, c *simba.Client, name string, hold func()) error {
		return holding(ctx, hold)(c.RWLock(name).Lock(ctx))
	},
	"WithLock": func(ctx context.Context, c *simba.Client, name string, hold func()) error {
		return c.WithLock(ctx, name, asTask(hold))
	},
	"Lead": func(ctx context.Context, c *simba.Client, name string, hold func()) error {
		return c.Lead(ctx, name, asTask(hold))
	},
	"Elect": func(ctx context.Context, c *simba.Client, name string, hold func()) error {
		return leading(ctx, hold, func(ran func()) (func(context.Context) error, error) {
			e, err := c.Elect(name, simba.Listener{OnElected: func(context.Context, *simba.Term) { ran() }})
			return e.Stop, err
		})
	},
	"RunAndStepDown": func(ctx context.Context, c *simba.Client, name string, hold func()) error {
		return leading(ctx, hold, func(ran func()) (func(context.Context) error, error) {
			e, err := c.Run(name, asTask(ran), simba.OnReturn(simba.Hold))
			return func(ctx context.Context) error { return errors.Join(e.StepDown(ctx, time.Hour), e.Stop(ctx)) }, err
		})
	},
	"Schedule": func(ctx context.Context, c *simba.Client, name string, hold func()) error {
		return leading(ctx, hold, func(ran func()) (func(context.Context) error, error) {
			s, err := c.Schedule(name, simba.Every(time.Hour), asTask(ran))
			return s.Stop, err
		})
	},
	"Share": func(ctx context.Context, c *simba.Client, name string, hold func()) error {
		return leading(ctx, hold, func(ran func()) (func(context.Context) error, error) {
			g, err := c.Share(name, 1, func(context.Context, int, *simba.Term) error { ran(); return nil }, simba.OnReturn(simba.Hold))
			return g.Leave, err
		})
	},
	"Once": func(ctx context.Context, c *simba.Client, name string, hold func()) error {
		_, err := c.Once(ctx, name, "key", asTask(hold))
		return err
	},
	"Checkpoint": func(ctx context.Context, c *simba.Client, name string, hold func()) error {
		return c.WithLock(ctx, name, func(ctx context.Context, t *simba.Term) error {
			hold()
			_, err := t.LoadCheckpoint(ctx)
			return errors.Join(err, t.SaveCheckpoint(ctx, []byte("17")))
		})
	},
	"Holders": func(ctx context.Context, c *simba.Client, name string, hold func()) error {
		hold()
		_, err := c.Holders(ctx, name)
		return err
	},
	"Observe": func(ctx context.Context, c *simba.Client, name string, hold func()) error {
		for _, err := range c.Observe(ctx, name) {
			hold()
			return err
		}
		return ctx.Err()
	},
	"Probe": func(_ context.Context, c *simba.Client, _ string, hold func()) error {
		hold()
		status.Live(c).ServeHTTP(httptest.NewRecorder(), httptest.NewRequest("GET", "/", nil))
		return nil
	},
}

// waiting are the operations whose calls for one name wait for the first one.
var waiting = []string{"Lock", "LockAll", "Lead", "Once", "Semaphore", "Unordered", "WriteLock"}
