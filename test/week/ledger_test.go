package week_test

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/actor"
)

// ledger is what has really happened in a week. The methods of [world] in this file write it, and
// their callers hold w.mu.
type ledger struct {
	efforts   []*effort         // work in progress
	blocked   []*effort         // work that has met a deadlock
	done      map[piece]*effect // the last one of each piece
	mishaps   []mishap
	timeouts  []mishap // of webhooks whose function has outlasted its drain
	runs      []*run
	webhooks  []piece              // that were sent
	mails     []piece              // that were ordered
	beats     map[string]beat      // the last one of each frequent job
	longWork  map[string]time.Time // when work of a job has last ended after a renew interval or more
	releasing []piece              // that a command in progress allows to be done again
	lockWaits []*lockWait
	troubles  []*trouble
	losses    []loss
	elections []electionWon
	alarms    []alarm
	story     []line
	failures  []string // the rules that were broken
}

func newLedger() ledger {
	return ledger{done: make(map[piece]*effect), beats: make(map[string]beat), longWork: make(map[string]time.Time)}
}

// effort is work on a piece.
type effort struct {
	piece
	by        *replica
	held      []string
	term      *simba.Term   // of its job, or nil
	nested    []*simba.Term // of the locks, keys and permits that it has taken under that term
	isWatched bool          // it calls the watchdog of term
	cancelled time.Time     // when its context has ended during a deadlock
	began     time.Time
	hangUp    time.Time // when the sender of a webhook gives up
}

// effect is a piece of work that was done.
type effect struct {
	began, at time.Time
	atByClock actor.Instant // at, by the clock of the replicas
	by        *replica
	confirmed time.Time // when Simba has first said that it is recorded, or zero
	released  bool      // an operator has allowed it to be done again
}

// mishap is work that has failed by itself.
type mishap struct {
	piece
	by   *replica
	at   time.Time
	text string
}

// run is a call of a scheduled function.
type run struct {
	job          string
	tick         simba.Tick
	by           *replica
	began, ended time.Time
	err          error
	cancelled    bool // its context was cancelled when it returned
}

// electionWon is the start of a term.
type electionWon struct {
	name, process string
	at            time.Time
}

// trouble is a crash, or a fault of the store.
type trouble struct {
	from, to   time.Time // to is zero while it lasts
	machine    int       // or everyMachine
	isCrash    bool
	isFailover bool // it lasts until grants resume
}

func (w *world) beginEffort(r *replica, p piece, held []string) *effort {
	e := &effort{piece: p, by: r, began: time.Now(), held: append(held, p.String())}
	w.tell(r.label, "begins %v", p)
	w.judgeOverlap(e)
	w.judgePausedQueue(e)
	w.efforts = append(w.efforts, e)
	return e
}

// endEffort applies the effect of e, unless err is set or a defect makes it fail.
func (w *world) endEffort(e *effort, err error) error {
	w.efforts = slices.DeleteFunc(w.efforts, func(other *effort) bool { return other == e })
	if time.Since(e.began) >= w.renewInterval() {
		w.longWork[e.job] = time.Now()
	}
	close(w.workEnded)
	w.workEnded = make(chan struct{})
	for _, c := range w.causes {
		if err == nil && c.hits(e) {
			err = &workError{c.text}
			w.mishaps = append(w.mishaps, mishap{e.piece, e.by, time.Now(), c.text})
		}
	}
	switch {
	case err == context.DeadlineExceeded:
		err = &workError{err.Error()}
		w.mishaps = append(w.mishaps, mishap{e.piece, e.by, time.Now(), err.Error()})
	case err == context.Canceled && e.job == "webhooks":
		w.judgeDrain(e.piece, e.by, slices.MinFunc([]time.Time{e.hangUp, cmp.Or(e.by.terminated, time.Now())}, time.Time.Compare))
	}
	if err != nil {
		w.tell(e.by.label, "has not done %v: %v", e.piece, err)
		return err
	}
	w.tell(e.by.label, "has done %v", e.piece)
	w.judgeRepetition(e)
	w.done[e.piece] = &effect{began: e.began, at: time.Now(), atByClock: w.clock.Now(), by: e.by}
	return nil
}

func (w *world) confirm(p piece) {
	if w.done[p] == nil {
		w.fail("lost work: Simba says that %v is complete, but it was never done", p)
		return
	}
	w.done[p].confirmed = cmp.Or(w.done[p].confirmed, time.Now())
}

func (w *world) beginRun(r *replica, job string, tick simba.Tick) *run {
	run := &run{job: job, tick: tick, by: r, began: time.Now()}
	w.tell(r.label, "begins attempt %d of %v", tick.Attempt, tickPiece(job, tick.Time))
	w.judgeOrders(run)
	w.judgeRetry(run)
	w.judgeAttempt(run)
	w.runs = append(w.runs, run)
	w.judgeLimit()
	return run
}

func (w *world) endRun(run *run, err error, cancelled bool) {
	run.ended, run.err, run.cancelled = time.Now(), err, cancelled
	w.tell(run.by.label, "ends attempt %d of %v: %v", run.tick.Attempt, tickPiece(run.job, run.tick.Time), err)
	w.judgeEnd(run)
}

// crashReplica ends a process, and all that it was doing.
func (w *world) crashReplica(r *replica) {
	w.tell(r.label, "CRASHES")
	r.kill()
	r.crashed = time.Now()
	w.efforts = slices.DeleteFunc(w.efforts, func(e *effort) bool { return e.by == r })
	for _, run := range w.openRuns() {
		if run.by == r {
			run.ended, run.err = time.Now(), errCrashed
		}
	}
}

func (l *ledger) openRuns() []*run {
	return filter(l.runs, func(r *run) bool { return r.ended.IsZero() })
}

func (l *ledger) runsOf(job string, tick time.Time) []*run {
	return filter(l.runs, func(r *run) bool { return r.job == job && r.tick.Time.Equal(tick) })
}

// hadTrouble reports whether there was a crash or a fault of the store between two times.
func (l *ledger) hadTrouble(from, to time.Time) bool {
	return slices.ContainsFunc(l.troubles, func(t *trouble) bool { return t.overlaps(from, to) })
}

func (t *trouble) overlaps(from, to time.Time) bool {
	return !t.from.After(to) && (t.to.IsZero() || !t.to.Before(from))
}

// workError is a failure of the work itself.
type workError struct{ text string }

func (e *workError) Error() string { return e.text }

// failedByItself is false after a cancellation: a handover must not cost an attempt.
func (r *run) failedByItself() bool {
	_, ok := errors.AsType[*workError](r.err)
	return ok && !r.cancelled
}

// isRequested reports whether the run is that of a [rerun], whose tick is not a whole second.
func (r *run) isRequested() bool { return r.tick.Time.Nanosecond() != 0 }

// isCutShort reports whether the run has outlasted its drain, and is not repeated.
func (r *run) isCutShort() bool {
	return r.job == "cleanup" && r.cancelled && r.ended.Sub(r.began) >= cleanupDrain
}

// line is a line of the story. It is formatted only if the week fails.
type line struct {
	at     time.Time
	who    string
	format string
	args   []any
}

func stamp(t time.Time) string { return t.UTC().Format("Mon 2 15:04:05.000") }

func filter[T any](all []T, keep func(T) bool) (kept []T) {
	for _, v := range all {
		if keep(v) {
			kept = append(kept, v)
		}
	}
	return kept
}
