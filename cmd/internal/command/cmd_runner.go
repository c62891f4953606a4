package command

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"os"
	"os/signal"
	"sync"
	"syscall"
	"time"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/cmd/internal/child"
	"github.com/simba-go/simba/cmd/internal/stores"
)

// cmdRunner runs CMD during terms. It can run CMD for several terms at once.
type cmdRunner struct {
	cmd           []string
	stdin         *os.File // of CMD, nil for that of simba
	grace         time.Duration
	signals       *signals
	log           *slog.Logger
	renewInterval func() time.Duration // the current one, which may be shorter than --renew-interval
	store         stores.Location      // for the guard; empty if it must not close the session
	descendants   child.Descendants
	recordStderr  bool                // a failure has the end of CMD's standard error
	hidePassword  func(string) string // of the store

	spareAfterFailure bool // see child.Config

	// A signal to several processes can end CMD before the others have it. So after the end of CMD,
	// a signal to its guard counts for settle, and one to simba alone for doubt.
	settle, doubt time.Duration
	// drains says that simba does not stop CMD after a signal. That signal then counts from
	// spread before the end of CMD until settle after it, instead of for doubt.
	drains bool
	spread time.Duration // see signalSpread
	// trustsGuard says that during a drain, a signal counts only if the guard has received it too.
	// With many short runs, one of them ends near the signal in most deployments.
	trustsGuard bool

	prepare      func(*child.Config) // unless nil, it makes the last changes before CMD starts
	keepsSignals bool                // CMD does not get forwardedSignals
}

const (
	defaultSettle = 100 * time.Millisecond
	// defaultDoubt covers only the time that simba needs to notice a signal. A longer one would repeat
	// runs that have merely ended shortly before a deployment.
	defaultDoubt = 2 * time.Millisecond
	// signalSpread is how far apart the signs of one signal to several processes may be.
	signalSpread = time.Second
)

func (a *app) newCmdRunner(cmd []string, grace nonNegative, c *connection) *cmdRunner {
	r := &cmdRunner{
		cmd: cmd, grace: time.Duration(grace.duration), signals: a.signals, log: a.global.logger(),
		settle: cmp.Or(a.settle, defaultSettle), doubt: defaultDoubt, spread: cmp.Or(a.spread, signalSpread),
	}
	r.descendants, r.recordStderr, r.hidePassword = a.descendants.mode(), a.recordStderr, c.location.Hide
	r.spareAfterFailure = a.descendants.spareAfterFailure
	if !a.global.awaitExpiry && !c.location.Private() {
		r.store = c.location
	}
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
	failure := false
	r.Attrs(func(a slog.Attr) bool {
		failure = a.Equal(slog.String("event", "task_failed"))
		return !failure
	})
	if failure {
		return nil
	}
	return h.Handler.Handle(ctx, r)
}

// run runs CMD until it ends, and stops it when ctx is done or the term ends. env is added to the environment of CMD.
func (r *cmdRunner) run(ctx context.Context, t *simba.Term, env ...string) outcome {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	// A second signal kills CMD also during a drain, or while a partition waits for its next owner.
	defer context.AfterFunc(r.signals.killRequested, func() { cancel(r.stopCause()) })()
	forward := make(chan os.Signal, 8)
	if !r.keepsSignals {
		subscribe(forward)
	}
	defer signal.Stop(forward)
	limit := &runLimit{term: t, grace: r.grace}
	socket, closeSocket := serveCheckpoint(t)
	defer closeSocket()
	env = append(env, socket)
	stderr, tail, flushStderr := r.teeStderr()
	config := child.Config{
		Args: r.cmd, Env: append(environment(t), env...), Stdin: r.stdin, Grace: r.grace, Remaining: limit.remaining, Settle: r.settle,
		Will: r.will(t), Stderr: stderr, Descendants: r.descendants, SpareAfterFailure: r.spareAfterFailure,
	}
	if r.prepare != nil {
		r.prepare(&config)
	}
	p, err := child.Start(ctx, config)
	if err != nil {
		flushStderr()
		lost := limit.lost()
		return outcome{err: signalOr(r.signals.stopRequested, err), lost: lost, handover: lost == nil && ctx.Err() != nil, cause: context.Cause(ctx)}
	}
	why, ended := r.supervise(ctx, p, limit, forward)
	o := outcome{ending: p.Ending(), strict: r.descendants == child.StopSession, stderr: tail}
	o.exit, o.err = p.Wait()
	flushStderr()
	if o.ending.Leftovers > 0 && o.exit.Code == 0 {
		r.log.Warn("simba: CMD has exited before its background processes, so simba has stopped them; "+
			"to let them finish, end a script with wait, or use --wait-descendants",
			"name", t.Name(), "processes", o.ending.Leftovers)
	}
	if o.ending.StoppedDaemons > 0 {
		r.log.Warn("simba: CMD has failed, so simba has also stopped its processes outside its process group; "+
			"to let them live on, use --spare-after-failure", "name", t.Name(), "processes", o.ending.StoppedDaemons)
	}
	if o.ending.Daemons > 0 && config.Descendants == child.AwaitSession {
		r.log.Warn("simba: CMD has left processes in a session of their own, which run on without the lease",
			"name", t.Name(), "processes", o.ending.Daemons)
	} else if o.ending.Daemons > 0 {
		r.log.Warn("simba: CMD has left processes outside its process group, which run on without the lease; "+
			"their result does not count (see --wait-descendants)", "name", t.Name(), "processes", o.ending.Daemons)
	}
	doubtful := why == endedByItself && r.drains && !r.trustsGuard && o.mayFollowSignal()
	if doubtful && r.signals.stoppedAfter(ended.Add(-r.spread)) {
		r.log.Warn("simba: CMD has ended within a second of the signal to simba, so it may have received it too, "+
			"and its work does not count as done", "name", t.Name())
		why = endedByHandover
	}
	if why == endedByItself && o.ending.Signal != 0 && r.settle > 0 && !o.typedInterrupt() && r.signals.stopsWithin(r.spread) {
		why = endedByHandover
	}
	if o.lost = limit.lost(); o.lost == nil && why == endedNotRenewed {
		o.lost = fmt.Errorf("the term of %q with token %d could not be renewed in time", t.Name(), t.Token())
	}
	if o.handover = o.lost == nil && why == endedByHandover; o.handover {
		o.cause = cmp.Or(context.Cause(ctx), r.stopCause())
	}
	return o
}

// stopCause returns the signal that simba has received, as the cause of a handover.
func (r *cmdRunner) stopCause() error {
	return fmt.Errorf("%w: %w", simba.ErrHandover, context.Cause(r.signals.stopRequested))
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
// that CMD need not be killed. It forwards signals to CMD. ended is when CMD has exited, if it did so by itself.
func (r *cmdRunner) supervise(ctx context.Context, p *child.Process, limit *runLimit, forward <-chan os.Signal) (why endReason, ended time.Time) {
	why, ended = r.await(ctx, p, p.Exited(), limit, forward), time.Now()
	if why == endedByItself && !r.drains && r.doubt > 0 && r.signals.stopsWithin(r.doubt) {
		why = endedByHandover
	}
	if why == endedByItself { // the processes that CMD has left behind have the same limits
		r.await(ctx, p, p.Done(), limit, forward)
	}
	r.stop(p, limit)
	return why, ended
}

// await waits until done is closed, or CMD must be stopped.
func (r *cmdRunner) await(ctx context.Context, p *child.Process, done <-chan struct{}, limit *runLimit, forward <-chan os.Signal) endReason {
	for {
		left := limit.term.Remaining() - r.stopMargin()
		select {
		case <-done:
			return endedByItself
		case <-ctx.Done():
			if isClosed(done) {
				return endedByItself
			}
			return endedByHandover
		case s := <-forward:
			forwardSignal(s, p)
		case <-time.After(max(left, 0)):
			if limit.term.Remaining() <= r.stopMargin() {
				if ctx.Err() != nil {
					return endedByHandover
				}
				return endedNotRenewed
			}
		}
	}
}

func isClosed(c <-chan struct{}) bool {
	select {
	case <-c:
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
