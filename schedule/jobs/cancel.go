package jobs

import (
	"context"
	"slices"
	"time"

	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/internal/job"
)

// CancelOptions select the requests for [Operator.Cancel]. The zero value selects all.
type CancelOptions struct {
	ID   uint64    // only the request with this [Request.ID]
	Tick time.Time // only the requests with this [Request.Tick]
}

func (c CancelOptions) selects(r job.Request) bool {
	return r.IsOpen() && (c.ID == 0 || c.ID == r.ID) && (c.Tick.IsZero() || c.Tick.Equal(time.Unix(0, r.Tick)))
}

// Cancel cancels requested runs of a schedule, a partition or all partitions of a group: those that
// wait for their turn, for a retry or for the end of a pause. An attempt that is under way goes on,
// and is not repeated; [StepDownOptions.Now] stops it. Cancel does not affect ticks and their retries.
//
// It needs no leader and no confirmation, because a leader writes each attempt to the request before
// it begins. It returns the requests that it has cancelled, even with an error. The error matches
// [ErrNotFound] if the store does not know the job, or if opts select no request without a result.
func (o *Operator) Cancel(ctx context.Context, name string, opts CancelOptions) (cancelled []Request, err error) {
	err = o.write(ctx, name, func(s *session) error {
		own, err := s.jobNotes(ctx, name)
		if err != nil {
			return err
		}
		leases := own.leases(name)
		n, holders, err := s.controls(ctx, leases)
		if err != nil {
			return err
		}
		for _, lease := range leases {
			selected := slices.DeleteFunc(n.control(lease).Runs, func(r job.Request) bool { return !opts.selects(r) })
			requests, err := s.cancel(ctx, holders[lease], selected)
			if err != nil {
				return err
			}
			cancelled = append(cancelled, requests...)
		}
		switch {
		case len(cancelled) > 0:
		case opts.ID != 0 || !opts.Tick.IsZero():
			return errorf(ErrNotFound, "%q has no such request without a result", name)
		case !own.hasRecords(name) && !holders[name].Held && n[job.ControlName(name)].Text == "":
			return errorf(ErrNotFound, "the store has no job %q; simba jobs lists those that it has", name)
		}
		return nil
	})
	return cancelled, err
}

// cancel cancels requests of the job with a holder, and returns those that had no result by then.
func (s *session) cancel(ctx context.Context, h backend.Holder, selected []job.Request) ([]Request, error) {
	if len(selected) == 0 {
		return nil, nil
	}
	c, err := s.change(ctx, h.Name, func(c *job.Control) {
		for _, wanted := range selected {
			if r := c.Find(wanted.ID); r != nil {
				r.Cancel()
			}
		}
	})
	if err != nil {
		return nil, err
	}
	var cancelled []Request
	for _, before := range selected {
		after := before
		after.Cancel()
		if stored := c.Find(before.ID); stored != nil { // a full note drops its oldest results
			after = *stored
		}
		if after.IsCancelled() {
			r := requestOf(h.Name, after)
			r.Running = s.isUnderWay(before, h) || after.Attempt > before.Attempt
			cancelled = append(cancelled, r)
		}
	}
	return cancelled, nil
}
