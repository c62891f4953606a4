// Package taskresult turns the runs of tasks into the summaries that operators see. It runs on the
// goroutines of the user's code, and tells the client's summarizer, which writes to the store.
package taskresult

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"time"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/internal/job"
	"github.com/simba-go/simba/internal/job/summary"
	"github.com/simba-go/simba/term"
)

const (
	// shortProbation, in renew intervals, is not worth the writes that say since when a task runs.
	shortProbation = 4
	// sameResultEvery is how often a term records a result that has not changed.
	sameResultEvery = 2 * time.Minute
)

var errTaskAborted = errors.New("the task called runtime.Goexit")

// ErrNotRenewed says that a task was stopped shortly before the deadline of its term. A [Recorder]
// does not count that as a failure.
var ErrNotRenewed = errors.New("could not be renewed in time")

// Client has the parts of a client that this package uses.
type Client struct {
	Label         string              // of the process
	RenewInterval time.Duration       // of its session
	Tell          func(actor.Message) // passes a result to the summarizer
	// Stored reads the summary of a task from the store. It returns an empty one after an error.
	Stored func(ctx context.Context, name string) job.Summary
}

// Recorder lets operators see the results of an election's task. The task never waits for the store.
// A lost term or a failed callback does not count as a failure.
type Recorder struct {
	Client
	OnlyFailures bool      // a success is written only if it ends a failure
	Failures     *Failures // decides the probation

	mu      sync.Mutex  // not held while a term reads its clock, which may be the user's code
	last    job.Summary // that was recorded
	current *run        // nil between runs

	nextProbation time.Duration // the least probation of the next run
}

// run is one call of a task. [Recorder.mu] guards timer, ended and stalled.
type run struct {
	term    *term.Term
	began   time.Time
	timer   *time.Timer
	ended   bool
	stalled bool // that has ended the run as a failure

	leastProbation time.Duration
	isFirst        bool // the term has no result yet
}

func (r *run) summary() job.Summary { return job.Summary{Name: r.term.Name(), Token: r.term.Token()} }

// Run runs the task fn under ctx and t, and records its result. A task usually runs for its whole
// term, so it counts as working when it has run for a renew interval, and for its probation.
func (r *Recorder) Run(ctx context.Context, t *term.Term, fn func() error) (err error) {
	current := &run{term: t, began: time.Now()}
	r.mu.Lock()
	r.current = current
	current.isFirst = r.last.Token != t.Token()
	current.leastProbation, r.nextProbation = r.nextProbation, 0
	current.timer = time.AfterFunc(r.RenewInterval, func() { r.judge(ctx, current) })
	r.mu.Unlock()
	err = errTaskAborted
	defer func() {
		if value := recover(); value != nil {
			err = fmt.Errorf("the task panicked: %v", value)
			defer panic(value) // the host reports it, with the original stack
		}
		succeeded := err == nil && t.Valid()
		r.mu.Lock()
		defer r.mu.Unlock()
		current.timer.Stop()
		current.ended = true
		r.current = nil
		if current.stalled {
			if succeeded {
				r.record(current.summary(), nil)
			}
			return
		}
		if ctx.Err() != nil || errors.Is(err, ErrNotRenewed) {
			return // the task was stopped, so it has no result
		}
		if err != nil {
			r.recordFailure(current, err)
		} else {
			r.record(current.summary(), nil)
		}
	}()
	return fn()
}

// recordFailure records that a run has ended with err. The caller holds r.mu.
func (r *Recorder) recordFailure(failed *run, err error) {
	ran, summary := time.Since(failed.began), failed.summary()
	r.Failures.add(summary.Name, ran)
	if r.needsProbation(ran) {
		summary.Lasted = ran.Milliseconds()
	}
	r.record(summary, err)
}

// needsProbation reports whether a run has failed so late that the next one could be judged too early.
func (r *Recorder) needsProbation(ran time.Duration) bool { return 2*ran > r.RenewInterval }

// Stalled records err as the failure of the run under t, which may never return. Only a success while
// the term is valid replaces it.
func (r *Recorder) Stalled(t *term.Term, err error) {
	if !t.Valid() {
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	current := r.current
	if current == nil || current.term != t || current.stalled {
		return
	}
	current.ended, current.stalled = true, true
	r.last.Token = 0 // it is news, even if the same term has just failed
	r.recordFailure(current, err)
}

// judge is called when a run has lasted for a renew interval. It records a success, now or at the
// end of the run's probation.
func (r *Recorder) judge(ctx context.Context, current *run) {
	var stored job.Summary
	own := r.Failures.last(current.term.Name())
	if current.isFirst || r.needsProbation(own.ran) {
		stored = r.Stored(ctx, current.term.Name())
	}
	probation := max(current.leastProbation, own.probation(stored))
	if current.isFirst {
		probation = max(probation, inheritedProbation(stored))
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if current.ended {
		return
	}
	works := current.summary()
	works.Runs = true
	left := probation - time.Since(current.began)
	if left <= 0 {
		r.record(works, nil)
		return
	}
	if probation > shortProbation*r.RenewInterval {
		r.last = works
		r.last.Restarted = max(current.began.UnixMilli(), stored.Failure) // clocks differ
		r.Tell(r.last)
	}
	current.timer = time.AfterFunc(left, func() {
		r.mu.Lock()
		defer r.mu.Unlock()
		if !current.ended {
			r.record(works, nil)
		}
	})
}

// isFailing reports whether this recorder has left the task as failed. The caller holds r.mu.
func (r *Recorder) isFailing() bool { return r.last.IsFailing() || r.last.Restarted != 0 }

// Withdraw ends the last failure, because the program does not want the task any more.
func (r *Recorder) Withdraw() {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.isFailing() {
		r.record(job.Summary{Name: r.last.Name, Token: r.last.Token}, nil)
	}
}

// record adds a result to next, and passes it on, unless it is no news. The caller holds r.mu.
func (r *Recorder) record(next job.Summary, err error) {
	now, last := time.Now(), r.last
	isRecovery := err == nil && r.OnlyFailures
	wasFailing := r.isFailing()
	isSame := next.Token == last.Token && wasFailing == (err != nil) && last.Restarted == 0
	age := now.Sub(time.UnixMilli(max(last.Success, last.Failure)))
	if isSame && (isRecovery || age < sameResultEvery) {
		return
	}
	r.last = next
	switch {
	case err != nil:
		r.last.Failure, r.last.Error, r.last.FailedBy = now.UnixMilli(), job.ErrorText(err), r.Label
		if next.Next != 0 { // a different process has died
			r.last.FailedBy = ""
		}
		if r.OnlyFailures { // as in the election's row of the status page
			r.last.Error, _, _ = strings.Cut(r.last.Error, "\n")
		}
	case isRecovery:
		r.last.Success, r.last.Expires = now.UnixMilli(), 1 // obsolete by any clock
	default:
		r.last.Success = now.UnixMilli()
	}
	if isRecovery && !wasFailing {
		r.Tell(summary.Recovery(r.last))
	} else {
		r.Tell(r.last)
	}
}

// Presence tells operators whether the members of a group have left it, or have died.
type Presence struct {
	Client
	Group string // its name

	mu    sync.Mutex
	state job.Members
}

// Work is called when this member has won a partition, which a different member may have left.
func (p *Presence) Work() {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.state != job.MembersLeft {
		p.state = job.MembersWork
		p.Tell(job.Summary{Name: p.Group, Members: p.state})
	}
}

// Leave is called before this member hands over its partitions.
func (p *Presence) Leave() {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.state == job.MembersWork {
		p.Tell(job.Summary{Name: p.Group, Members: job.MembersLeft})
	}
	p.state = job.MembersLeft
}
