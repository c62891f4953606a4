package jobs

import (
	"cmp"
	"context"
	"slices"

	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/internal/job"
)

// This file directs the requests for a line of simba cron --failover to its crontab's active process.

// leaders is like holders, for the names of jobs whose notes the reader has seen.
func (r reader) leaders(ctx context.Context, names ...string) (map[string]backend.Holder, error) {
	leases := make([]string, len(names))
	for i, name := range names {
		leases[i] = cmp.Or(r.lineLeaders[name], name)
	}
	holders, err := r.holders(ctx, slices.Compact(slices.Sorted(slices.Values(leases)))...)
	leaders := make(map[string]backend.Holder, len(names))
	for i, name := range names {
		h := holders[leases[i]]
		h.Name = name
		leaders[name] = h
	}
	return leaders, err
}

// noteLines remembers which of the jobs in n are lines, if the reader belongs to a session.
func (r reader) noteLines(n notes, names []string) {
	if r.lineLeaders == nil {
		return
	}
	for _, name := range names {
		if lease := n.leaderLease(name); lease != name {
			r.lineLeaders[name] = lease
		}
	}
}

func (r reader) isLine(name string) bool { return r.lineLeaders[name] != "" }

// isUnderWay reports whether a request of the job with a leader has an attempt without a result.
func (r reader) isUnderWay(request job.Request, leader backend.Holder) bool {
	if r.isLine(leader.Name) {
		return request.State == job.RequestStarted || request.Finishing != 0
	}
	return request.RunsUnder(leader.Token)
}

// stepDownLine moves the whole crontab of a line. With Now, it first cancels the runs that this
// line has at the leader h.
func (s *session) stepDownLine(ctx context.Context, h backend.Holder, opts StepDownOptions) error {
	if opts.Now {
		if err := s.cancelRuns(ctx, h); err != nil {
			return err
		}
	}
	h.Name = s.lineLeaders[h.Name]
	return s.stepDown(ctx, h, opts)
}

func (s *session) cancelRuns(ctx context.Context, h backend.Holder) error {
	n, err := s.notes(ctx, job.RunsName(h.Name))
	if err != nil {
		return err
	}
	record, _ := n.lineRecord(h.Name)
	for _, runner := range record.Runners {
		if runner.By != job.ShortLabel(h.Label) {
			return errorf(ErrInvalid, "%q has a run on %q, which is no longer active; stop its processes there",
				h.Name, runner.By)
		}
	}
	request := job.StepDown{Token: h.Token, By: s.by(), Now: true}
	if _, err := s.change(ctx, h.Name, func(c *job.Control) { c.StepDown = request }); err != nil {
		return err
	}
	var p patience
	return s.poll(ctx, only(h.Name), func(n notes, holders map[string]backend.Holder) (bool, error) {
		switch {
		case n.control(h.Name).StepDown.Obeyed == h.Token:
			return true, nil
		case holders[h.Name].Token != h.Token:
			return true, errorf(ErrNoLeader, "the term of %q at %q has ended before it confirmed the request", h.Name, h.Label)
		}
		return false, p.check(holders[h.Name])
	})
}
