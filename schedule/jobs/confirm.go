package jobs

import (
	"context"
	"time"

	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/internal/job"
	"github.com/simba-go/simba/internal/schedule"
)

// poll calls f until it is done or fails. It bears with a store that fails for less than callTimeout.
func (r reader) poll(ctx context.Context, names func() []string, f func(notes, map[string]backend.Holder) (done bool, err error)) error {
	const first, longest = 20 * time.Millisecond, 500 * time.Millisecond
	lastAnswer := time.Now()
	for pause := first; ; pause = min(pause+pause/2, longest) {
		n, holders, err := r.controls(ctx, names())
		if err == nil {
			lastAnswer = time.Now()
			if done, err := f(n, holders); done || err != nil {
				return err
			}
		} else if time.Since(lastAnswer) > callTimeout {
			return err
		}
		select {
		case <-ctx.Done():
			return context.Cause(ctx)
		case <-time.After(pause):
		}
	}
}

// controls returns the controls and holders of names. The holders are the older part, so the
// controls have all that an earlier holder has confirmed.
func (r reader) controls(ctx context.Context, names []string) (notes, map[string]backend.Holder, error) {
	holders, err := r.leaders(ctx, names...)
	if err != nil {
		return nil, nil, err
	}
	controls := make([]string, len(names))
	for i, name := range names {
		controls[i] = job.ControlName(name)
	}
	n, err := r.notes(ctx, controls...)
	return n, holders, err
}

func only(name string) func() []string { return func() []string { return []string{name} } }

// patience decides how long to wait for the leaders of one name to confirm a request.
type patience struct {
	last    backend.Holder // the last leader that has not confirmed
	since   time.Time      // when it was first seen
	seen    time.Time      // when a leader was last seen
	lease   time.Duration  // the longest time that it had left
	leaders int            // that have not confirmed
}

// check returns a [*NotConfirmedError] if h has had enough time. A lease lasts for at least two
// renew intervals, and that of a dead leader is over before.
func (p *patience) check(h backend.Holder) error {
	const slack, maxLeaders = 2 * time.Second, 3
	if !h.Held {
		return nil
	}
	if h.Token != p.last.Token {
		p.last, p.since = h, time.Now()
		p.leaders++
	}
	p.saw(h)
	if time.Since(p.since) > p.lease+slack || p.leaders > maxLeaders {
		return &NotConfirmedError{Name: h.Name, Leader: h.Label}
	}
	return nil
}

func (p *patience) saw(h backend.Holder) { p.seen, p.lease = time.Now(), max(p.lease, h.Remaining) }

// isVacant reports whether the name has no holder, and has had none for longer than a takeover takes.
func (p *patience) isVacant(h backend.Holder) bool { return !h.Held && time.Since(p.seen) >= p.lease/2 }

// patiences has the patience for each name of a request.
type patiences map[string]*patience

func patienceFor(names []string) patiences {
	all := make(patiences, len(names))
	for _, name := range names {
		all[name] = &patience{}
	}
	return all
}

// check is like that of a patience, for the names that are not confirmed. The time starts again
// after progress, because a leader of thousands of names confirms them in batches.
func (all patiences) check(names []string, holders map[string]backend.Holder, progressed bool) error {
	for _, name := range names {
		if progressed {
			all[name].since = time.Now()
		}
		if err := all[name].check(holders[name]); err != nil {
			return err
		}
	}
	return nil
}

// leader returns the holder of name, or an error that matches [ErrNoLeader]. It waits out a handover.
func (r reader) leader(ctx context.Context, n notes, name string) (h backend.Holder, err error) {
	const handover = time.Second
	start := time.Now()
	err = r.poll(ctx, only(name), func(_ notes, holders map[string]backend.Holder) (bool, error) {
		h = holders[name]
		return h.Held || time.Since(start) > handover || n.partitions(name) > 0, nil
	})
	summary, hasSummary := job.ParseSummary(n[job.SummaryName(name)].Text)
	switch {
	case err != nil, h.Held:
		return h, err
	case n.partitions(name) > 0:
		return h, errorf(ErrInvalid, "%q is a group; name one of its partitions, such as %s:0", name, name)
	case hasSummary && !summary.IsFailingTask() && n.groupOf(name) == "":
		return h, errorf(ErrInvalid, "%q is a name of Once, which has no leader; forget a key to let the next caller run it again", name)
	}
	if record, _ := schedule.ParseRecord(n[job.RunsName(name)].Text); record.Retired != 0 {
		return h, errorf(ErrNoLeader, "no process leads %q: it was removed from the crontab or set %q", name, record.Set)
	}
	return h, errorf(ErrNoLeader, "no process leads %q", name)
}
