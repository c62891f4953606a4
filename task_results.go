package simba

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/simba-go/simba/internal/job"
)

const (
	// maxProbation limits how long a task must run before it counts as working.
	maxProbation = 5 * time.Minute
	// sameResultEvery is how often a term records a result that has not changed.
	sameResultEvery = 2 * time.Minute
)

var errTaskAborted = errors.New("the task called runtime.Goexit")

// taskResults lets operators see the results of an election's task. It does not wait for the store.
type taskResults struct {
	client       *Client
	onlyFailures bool          // a success is written only if it ends a failure
	failedAfter  *atomic.Int64 // how long the last failing task ran; partitions share it

	mu   sync.Mutex
	last job.Summary // that was recorded
}

// around returns a task that runs fn and records its result. A task usually runs for its whole term,
// so it counts as working when it has run for a renew interval, and for twice as long as the last one
// that failed.
func (r *taskResults) around(fn TaskFunc) TaskFunc {
	return func(ctx context.Context, t *Term) (err error) {
		began, ended := time.Now(), false
		probation := max(r.client.params.RenewInterval, 2*time.Duration(r.failedAfter.Load()))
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
			if ctx.Err() != nil {
				return // a handover has stopped the task, so it has no result
			}
			if err != nil {
				r.failedAfter.Store(int64(time.Since(began)))
			}
			r.record(t.Name(), t.Token(), err)
		}()
		return fn(ctx, t)
	}
}

// withdraw ends the last failure, because the program does not want the task any more.
func (r *taskResults) withdraw() {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.last.IsFailing() {
		r.record(r.last.Name, r.last.Token, nil)
	}
}

// record passes a result on, unless it is no news. The caller holds r.mu.
func (r *taskResults) record(name string, token uint64, err error) {
	now, last := time.Now(), r.last
	isRecovery := err == nil && r.onlyFailures
	isSame := token == last.Token && last.IsFailing() == (err != nil)
	age := now.Sub(time.UnixMilli(max(last.Success, last.Failure)))
	if isSame && (isRecovery || age < sameResultEvery) {
		return
	}
	r.last = job.Summary{Name: name, Token: token}
	switch {
	case err != nil:
		r.last.Failure, r.last.Error, r.last.FailedBy = now.UnixMilli(), job.ErrorText(err), r.client.label
		if r.onlyFailures { // as in the election's row of the status page
			r.last.Error, _, _ = strings.Cut(r.last.Error, "\n")
		}
	case isRecovery:
		r.last.Success, r.last.Expires = now.UnixMilli(), 1 // obsolete by any clock
	default:
		r.last.Success = now.UnixMilli()
	}
	if isRecovery && !last.IsFailing() {
		r.client.tellSummarizer(job.Recovery(r.last))
	} else {
		r.client.tellSummarizer(r.last)
	}
}

// presence tells operators whether the members of a group have left it, or have died.
type presence struct {
	client *Client
	group  string

	mu    sync.Mutex
	state job.Members
}

// work is called when this member has won a partition, which a different member may have left.
func (p *presence) work() {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.state != job.MembersLeft {
		p.state = job.MembersWork
		p.client.tellSummarizer(job.Summary{Name: p.group, Members: p.state})
	}
}

// leave is called before this member hands over its partitions.
func (p *presence) leave() {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.state == job.MembersWork {
		p.client.tellSummarizer(job.Summary{Name: p.group, Members: job.MembersLeft})
	}
	p.state = job.MembersLeft
}
