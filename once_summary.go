package simba

import (
	"context"
	"fmt"
	"time"

	"github.com/simba-go/simba/internal/job"
	"github.com/simba-go/simba/internal/redact/hide"
)

// summarize lets operators see the result of a run of Once. It does not wait for the store. A run
// that has only answered the cancellation of ctx has no result, unless it has run out of time.
func (o *onceCall) summarize(ctx context.Context, err error) {
	c, s := o.client, job.Summary{Name: o.name}
	switch now := time.Now(); {
	case err == nil:
		s.Success = now.UnixMilli()
		if o.options.Keep > 0 {
			s.Expires = now.Add(o.options.Keep).UnixMilli()
		}
	case o.outOfTime.Load():
		err = fmt.Errorf("the run was stopped %v after its caller had given up: %w", o.options.Drain, err)
		fallthrough
	case isFailure(ctx, err) || ctx.Err() == context.DeadlineExceeded:
		s.Failure, s.Error = now.UnixMilli(), job.ErrorText(err)
		s.FailedBy, s.FailedKey = c.label, hide.Text(o.key)
	default:
		return
	}
	c.tellSummarizer(s)
}
