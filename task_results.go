package simba

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/simba-go/simba/group"
	"github.com/simba-go/simba/internal/job"
)

// maxProbation limits how long the task of a partition must run before it counts as working.
const maxProbation = 5 * time.Minute

var errTaskAborted = errors.New("the task called runtime.Goexit")

// runTask runs the task of a partition without a schedule, and records its result for operators. It
// does not wait for the store. Such a task usually runs for its whole term, so it counts as working
// when it has run for a renew interval, and for twice as long as the last one that failed.
func (g *Group) runTask(ctx context.Context, partition int, t *Term) (err error) {
	c, began := g.client, time.Now()
	var mu sync.Mutex // keeps a success from following the failure
	ended := false
	record := func(s job.Summary) {
		s.Name, s.Token = group.PartitionName(g.name, partition), t.Token()
		if c.view.Load().ExtendedNotes {
			c.summarized.Store(true)
			c.summarizer.Tell(s)
		}
	}
	probation := min(max(c.params.RenewInterval, 2*time.Duration(g.failedAfter.Load())), maxProbation)
	timer := time.AfterFunc(probation, func() {
		mu.Lock()
		defer mu.Unlock()
		if !ended {
			record(job.Summary{Success: time.Now().UnixMilli()})
		}
	})
	err = errTaskAborted
	defer func() {
		if value := recover(); value != nil {
			err = fmt.Errorf("the task panicked: %v", value)
			defer panic(value) // the host reports it, with the original stack
		}
		timer.Stop()
		mu.Lock()
		defer mu.Unlock()
		ended = true
		switch now := time.Now(); {
		case ctx.Err() != nil: // a handover has stopped the task, so it has no result
		case err == nil:
			record(job.Summary{Success: now.UnixMilli()})
		default:
			g.failedAfter.Store(int64(now.Sub(began)))
			record(job.Summary{Failure: now.UnixMilli(), Error: job.ErrorText(err), FailedBy: c.label})
		}
	}()
	return g.fn(ctx, partition, t)
}
