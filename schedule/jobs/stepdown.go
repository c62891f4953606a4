package jobs

import (
	"context"
	"fmt"
	"time"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/internal/job"
)

// StepDownOptions are the options of [Operator.StepDown].
type StepDownOptions struct {
	// Cooldown is how long the leader waits before it contends again.
	Cooldown time.Duration
	// Now cancels a run without the time of [simba.Drain], even if its drain is already under way.
	// With [simba.Retry], the next leader repeats that run, unless the job is paused.
	Now bool
}

// StepDown makes the leader of an election, a schedule or a partition hand over, as
// [simba.Election.StepDown] does in its process. It returns that leader when its term has ended.
// A run may first finish within its [simba.Drain]. Locks and calls of Lead and Once do not step down.
// For a line of simba cron --failover, the whole crontab moves, and its runs go on.
//
// A request that the leader has not confirmed is withdrawn, unless the error matches
// [simba.ErrUnknownOutcome]. Other errors match [ErrNoLeader] or [ErrInvalid], or are a
// [*NotConfirmedError].
func (o *Operator) StepDown(
	ctx context.Context, name string, opts StepDownOptions,
) (former simba.Holder, err error) {
	if opts.Cooldown < 0 {
		return former, &simba.CooldownError{Cooldown: opts.Cooldown}
	}
	err = o.write(ctx, name, func(s *session) error {
		n, err := s.jobNotes(ctx, name)
		if err != nil {
			return err
		}
		h, err := s.leader(ctx, n, name)
		if err != nil {
			return err
		}
		former = simba.Holder(h)
		if s.isLine(name) {
			return s.stepDownLine(ctx, h, opts)
		}
		return s.stepDown(ctx, h, opts)
	})
	return former, err
}

func (s *session) stepDown(ctx context.Context, h backend.Holder, opts StepDownOptions) error {
	name, by := h.Name, s.by()
	_, err := s.change(ctx, name, func(c *job.Control) {
		switch last := &c.StepDown; {
		case last.Token > h.Token: // the request of a later term
		case last.Obeyed != h.Token:
			now := opts.Now || last.Token == h.Token && last.Now
			*last = job.StepDown{Token: h.Token, By: by, Cooldown: opts.Cooldown, Now: now}
		case opts.Now: // the leader is draining
			last.Token, last.By, last.Cooldown, last.Now = h.Token, by, opts.Cooldown, true
		}
	})
	if err != nil {
		return err
	}
	var p patience
	var obeyed bool
	err = s.poll(ctx, only(name), func(n notes, holders map[string]backend.Holder) (bool, error) {
		obeyed = obeyed || n.control(name).StepDown.Obeyed == h.Token
		switch ended := holders[name].Token != h.Token; {
		case obeyed:
			return ended, nil
		case ended:
			return true, errorf(ErrNoLeader, "the term of %q at %q has ended before it confirmed the request", name, h.Label)
		}
		return false, p.check(holders[name])
	})
	if err == nil || obeyed {
		return err
	}
	c, undoErr := s.undo(ctx, name, func(c *job.Control) {
		if c.StepDown.Token == h.Token && c.StepDown.Obeyed != h.Token {
			c.StepDown = job.StepDown{}
		}
	})
	switch {
	case undoErr != nil:
		return fmt.Errorf("%w; it may still step down: %w", err, undoErr)
	case c.StepDown.Obeyed == h.Token: // at the last moment
		return s.poll(ctx, only(name), func(_ notes, holders map[string]backend.Holder) (bool, error) {
			return holders[name].Token != h.Token, nil
		})
	}
	return err
}
