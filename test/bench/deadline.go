package main

import (
	"context"
	"errors"
	"time"
)

// hung is the only figure of a library whose call has passed its deadline.
const hung = "hung"

// hangError names a call that has not returned by its deadline.
type hangError string

func (e hangError) Error() string { return "a call of " + string(e) + " has passed its deadline" }

// turn measures a library once. If one of its calls takes longer than c.deadline, turn returns a
// hangError and leaves that call behind, because some calls have no context or ignore it.
func turn(ctx context.Context, c config, s *store, m measurement, l library) (figures, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	w := watchdog{c.deadline, make(chan hangError, 1)}
	type outcome struct {
		figures figures
		err     error
	}
	done := make(chan outcome, 1)
	go func() {
		f, err := m.run(ctx, c, s, w.library(l))
		done <- outcome{f, err}
	}()
	select {
	case o := <-done:
		return o.figures, o.err
	case err := <-w.overdue:
		return nil, err
	}
}

func isHang(err error) bool {
	_, ok := errors.AsType[hangError](err)
	return ok
}

// watchdog times the calls of a library. A deadline in their contexts would change what is
// measured: rueidislock, for example, ends a lock with the context of the call that took it.
type watchdog struct {
	deadline time.Duration
	overdue  chan hangError
}

// start begins the deadline of a call. The caller stops the timer when the call has returned.
func (w watchdog) start(call hangError) *time.Timer {
	return time.AfterFunc(w.deadline, func() {
		select {
		case w.overdue <- call:
		default: // another call was first
		}
	})
}

func (w watchdog) library(l library) library {
	open := l.open
	l.open = func(ctx context.Context, o options) (client, error) {
		defer w.start("open").Stop()
		c, err := open(ctx, o)
		if err != nil {
			return client{}, err
		}
		return client{w.lock(c.lock), func() error {
			defer w.start("close").Stop()
			return c.close()
		}}, nil
	}
	return l
}

func (w watchdog) lock(lock lockFunc) lockFunc {
	return func(ctx context.Context, name string) (func(context.Context) error, error) {
		defer w.start("lock").Stop()
		unlock, err := lock(ctx, name)
		if err != nil {
			return nil, err
		}
		return func(ctx context.Context) error {
			defer w.start("unlock").Stop()
			return unlock(ctx)
		}, nil
	}
}
