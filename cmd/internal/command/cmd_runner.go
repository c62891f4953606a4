package command

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"os/signal"
	"sync"
	"syscall"
	"time"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/cmd/internal/child"
)

// cmdRunner runs CMD during terms. It can run CMD for several terms at once.
type cmdRunner struct {
	cmd           []string
	stdin         *os.File // of CMD, nil for that of simba
	grace         time.Duration
	signals       *signals
	renewInterval func() time.Duration // the current one, which may be shorter than --renew-interval
}

func newCmdRunner(cmd []string, grace time.Duration, s *signals, c *connection) *cmdRunner {
	r := &cmdRunner{cmd: cmd, grace: grace, signals: s}
	r.renewInterval = func() time.Duration { return c.SessionSnapshot().Interval }
	subscribe(make(chan os.Signal, 1))                      // discards signals that arrive while CMD is not running
	signal.Notify(make(chan os.Signal, 1), syscall.SIGPIPE) // a closed log must not end simba while it holds a lease
	return r
}

// subscribe makes c receive the signals that simba forwards to CMD.
func subscribe(c chan os.Signal) {
	if len(forwardedSignals) > 0 { // without signals, Notify would subscribe to all
		signal.Notify(c, forwardedSignals...)
	}
}

// withoutTaskFailures drops the library's warning about a failed task. logOutcome reports the same
// failure, and what follows from it.
type withoutTaskFailures struct{ slog.Handler }

// Handle implements [slog.Handler].
func (h withoutTaskFailures) Handle(ctx context.Context, r slog.Record) error {
	if r.Message == "simba: a task failed" {
		return nil
	}
	return h.Handler.Handle(ctx, r)
}

// outcome says how CMD has ended.
type outcome struct {
	exit     child.Exit
	err      error // why CMD did not start, or could not be stopped properly
	lost     error // why the term was lost, or would have been lost soon
	handover bool  // simba stopped CMD, after a signal or a request of simba stepdown
}

// error returns the error with which simba exits, nil for exit code 0.
func (o outcome) error() error {
	var start *child.StartError
	switch {
	case o.lost != nil:
		return &exitError{exitTermLost, o.lost}
	case errors.As(o.err, &start):
		return &exitError{start.Code, o.err}
	case o.err != nil && o.exit.Code == 0:
		return toExitError(o.err)
	case o.err != nil || o.exit.Code != 0:
		return &exitError{o.exit.Code, o.err}
	}
	return nil
}

// run runs CMD until it ends, and stops it when ctx is done or the term ends. env is added to the environment of CMD.
func (r *cmdRunner) run(ctx context.Context, t *simba.Term, env ...string) outcome {
	forward := make(chan os.Signal, 8)
	subscribe(forward)
	defer signal.Stop(forward)
	limit := &runLimit{term: t, grace: r.grace}
	socket, closeSocket := serveCheckpoint(t)
	defer closeSocket()
	env = append(env, socket)
	p, err := child.Start(ctx, child.Config{
		Args: r.cmd, Env: append(environment(t), env...), Stdin: r.stdin, Grace: r.grace, Remaining: limit.remaining,
	})
	if err != nil {
		lost := limit.lost()
		return outcome{err: signalOr(r.signals.stopRequested, err), lost: lost, handover: lost == nil && ctx.Err() != nil}
	}
	why := r.supervise(ctx, p, limit, forward)
	exit, err := p.Wait()
	lost := limit.lost()
	if lost == nil && why == endedNotRenewed {
		lost = fmt.Errorf("the term of %q with token %d could not be renewed in time", t.Name(), t.Token())
	}
	return outcome{exit, err, lost, lost == nil && why == endedByHandover}
}

// endReason says why CMD has ended.
type endReason int

const (
	endedByItself endReason = iota
	endedByHandover
	endedNotRenewed
)

func environment(t *simba.Term) []string {
	return []string{
		"SIMBA_NAME=" + t.Name(),
		fmt.Sprintf("SIMBA_TOKEN=%d", t.Token()),
		"SIMBA_SESSION=" + t.Session(),
		fmt.Sprintf("SIMBA_PID=%d", os.Getpid()),
	}
}

// supervise returns when CMD has ended or has been stopped. If renewals fail, it stops CMD some time before the deadline, so
// that CMD need not be killed. It forwards signals to CMD.
func (r *cmdRunner) supervise(ctx context.Context, p *child.Process, limit *runLimit, forward <-chan os.Signal) endReason {
	for {
		left := limit.term.Remaining() - r.stopMargin()
		select {
		case <-p.Done():
			return endedByItself
		case <-ctx.Done():
			if hasEnded(p) {
				return endedByItself
			}
			r.stop(p, limit)
			return endedByHandover
		case s := <-forward:
			forwardSignal(s, p)
		case <-time.After(max(left, 0)):
			if limit.term.Remaining() <= r.stopMargin() {
				r.stop(p, limit)
				if ctx.Err() != nil {
					return endedByHandover
				}
				return endedNotRenewed
			}
		}
	}
}

func hasEnded(p *child.Process) bool {
	select {
	case <-p.Done():
		return true
	default:
		return false
	}
}

// stopMargin returns how long before the deadline CMD gets SIGTERM if renewals fail. It is short enough that, before that, one
// renewal can time out and the next one can succeed.
func (r *cmdRunner) stopMargin() time.Duration { return min(r.grace, r.renewInterval()*3/8) }

// stop sends SIGTERM to CMD. It kills CMD after the grace, at the deadline of the term, or after a second signal.
func (r *cmdRunner) stop(p *child.Process, limit *runLimit) {
	ctx, cancel := context.WithTimeout(r.signals.killRequested, limit.remaining())
	defer cancel()
	p.Stop(ctx)
}

// runLimit says how long CMD may run in a term.
type runLimit struct {
	term  *simba.Term
	grace time.Duration

	mu       sync.Mutex
	deadline time.Time // of the term, as last seen
	graceEnd time.Time // set once the store has ended the term
}

// remaining returns how long CMD may still run.
//
// Until the deadline, no other process can have the lease, so CMD may use this time, also to end after SIGTERM. If the store
// reports that the lease is lost, another process may be running CMD already, even before the deadline. It would not help to
// kill CMD at once, so CMD gets the grace. But it ends at the deadline that the term had: simba free gives the lease to another
// process after that.
func (limit *runLimit) remaining() time.Duration {
	if left := limit.term.Remaining(); left > 0 {
		limit.mu.Lock()
		limit.deadline = time.Now().Add(left)
		limit.mu.Unlock()
		return left
	}
	switch limit.term.Reason() {
	case simba.ReasonTakenOver, simba.ReasonSessionExpired:
		return limit.graceLeft()
	}
	return 0
}

func (limit *runLimit) graceLeft() time.Duration {
	limit.mu.Lock()
	defer limit.mu.Unlock()
	if limit.graceEnd.IsZero() {
		limit.graceEnd = time.Now().Add(limit.grace)
		if !limit.deadline.IsZero() && limit.deadline.Before(limit.graceEnd) {
			limit.graceEnd = limit.deadline
		}
	}
	return time.Until(limit.graceEnd)
}

// lost returns an error if the term has ended involuntarily.
func (limit *runLimit) lost() error {
	if limit.term.Reason().Voluntary() {
		return nil
	}
	return limit.term.EnsureValid(0)
}
