// Package taskresult turns the runs of tasks into the summaries that operators see. It runs on the
// goroutines of the user's code, and tells the client's summarizer, which writes to the store.
package taskresult

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/internal/job"
	"github.com/simba-go/simba/term"
)

const (
	// maxProbation limits how long a task must run before it counts as working.
	maxProbation = 5 * time.Minute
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
}

// Recorder lets operators see the results of an election's task. It does not wait for the store.
type Recorder struct {
	Client
	OnlyFailures bool          // a success is written only if it ends a failure
	FailedAfter  *atomic.Int64 // how long the last failing task ran; partitions share it

	mu   sync.Mutex
	last job.Summary // that was recorded
}

// Run runs the task fn under ctx and t, and records its result. A task usually runs for its whole
// term, so it counts as working when it has run for a renew interval, and for twice as long as the
// last one that failed.
func (r *Recorder) Run(ctx context.Context, t *term.Term, fn func() error) (err error) {
	began, ended := time.Now(), false
	probation := max(r.RenewInterval, 2*time.Duration(r.FailedAfter.Load()))
	timer := time.AfterFunc(min(probation, maxProbation), func() {
		r.mu.Lock()
		defer r.mu.Unlock()
		if !ended {
			r.record(t.Name(), t.Token(), nil)
		}
	})
	err = errTaskAborted
	defer func() {
		if value := recover(); value != nil {
			err = fmt.Errorf("the task panicked: %v", value)
			defer panic(value) // the host reports it, with the original stack
		}
		timer.Stop()
		r.mu.Lock()
		defer r.mu.Unlock()
		ended = true
		if ctx.Err() != nil || errors.Is(err, ErrNotRenewed) {
			return // the task was stopped, so it has no result
		}
		if err != nil {
			r.FailedAfter.Store(int64(time.Since(began)))
		}
		r.record(t.Name(), t.Token(), err)
	}()
	return fn()
}

// Withdraw ends the last failure, because the program does not want the task any more.
func (r *Recorder) Withdraw() {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.last.IsFailing() {
		r.record(r.last.Name, r.last.Token, nil)
	}
}

// record passes a result on, unless it is no news. The caller holds r.mu.
func (r *Recorder) record(name string, token uint64, err error) {
	now, last := time.Now(), r.last
	isRecovery := err == nil && r.OnlyFailures
	isSame := token == last.Token && last.IsFailing() == (err != nil)
	age := now.Sub(time.UnixMilli(max(last.Success, last.Failure)))
	if isSame && (isRecovery || age < sameResultEvery) {
		return
	}
	r.last = job.Summary{Name: name, Token: token}
	switch {
	case err != nil:
		r.last.Failure, r.last.Error, r.last.FailedBy = now.UnixMilli(), job.ErrorText(err), r.Label
		if r.OnlyFailures { // as in the election's row of the status page
			r.last.Error, _, _ = strings.Cut(r.last.Error, "\n")
		}
	case isRecovery:
		r.last.Success, r.last.Expires = now.UnixMilli(), 1 // obsolete by any clock
	default:
		r.last.Success = now.UnixMilli()
	}
	if isRecovery && !last.IsFailing() {
		r.Tell(job.Recovery(r.last))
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
