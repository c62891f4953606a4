package jobs

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/internal/job"
	"github.com/simba-go/simba/internal/redact/hide"
)

// RunOptions are the options of [Operator.Run].
type RunOptions struct {
	// Tick is the time that [simba.TickOf] gives to the run, so that it can repeat an earlier tick.
	// The default is the time of the request. It must not be in the future. With the tick of the
	// last run or of the last failure, the run stands for the same ticks as that one.
	Tick time.Time
	// Wait makes the call wait for the result of the run.
	Wait bool
}

// Request is a requested run.
type Request struct {
	Name string    `json:"name"` // of the job
	ID   uint64    `json:"id"`   // as in the leader's event RunRequested
	Tick time.Time `json:"tick"` // the time that the run is for
	// State is "accepted" (it waits for an attempt), "started", "succeeded", "failed" or "cancelled".
	State    string `json:"state"`
	Attempt  int    `json:"attempt"`   // the number of attempts so far
	Error    string `json:"error"`     // the start of the last attempt's error
	ExitCode int    `json:"exit_code"` // of that attempt, if its error has a method ExitCode; otherwise 0
	// Running says, in a result of [Operator.Cancel], that an attempt was under way and goes on.
	Running bool `json:"running,omitempty"`
}

func requestOf(name string, r job.Request) Request {
	request := Request{Name: name, ID: r.ID, Tick: time.Unix(0, r.Tick).UTC(), State: "cancelled", Attempt: r.Attempt}
	if !r.IsCancelled() { // a stored error may contain secrets
		request.State, request.Error, request.ExitCode = string(r.State), hide.Text(r.Error), r.Code
	}
	return request
}

// ErrCancelled means that an operator has cancelled a requested run.
var ErrCancelled = errors.New("simba: the requested run was cancelled")

// ErrRunFailed means that a requested run has used up its attempts.
var ErrRunFailed = errors.New("simba: the requested run has failed")

// Run makes the leader of a schedule or scheduled partition run it now, or after the current run.
// The run has the retries and the timeout of the schedule, and happens once even if the leader changes.
// It does not move the ticks of Rate and Cron; the pause of Every follows it as it follows each run.
// As with a tick, a crash during the run uses up an attempt.
//
// Run returns when the leader has accepted the request, or with Wait when the run has a result; a
// failure then matches [ErrRunFailed]. An accepted request stays if ctx ends, until
// [Operator.Cancel]. One that was not accepted is withdrawn, unless the error matches
// [simba.ErrUnknownOutcome]. Other errors match [ErrCancelled], [ErrNoLeader], [ErrBusy],
// [ErrInvalid] or [simba.ErrPaused], or are a [*NotConfirmedError].
func (o *Operator) Run(ctx context.Context, name string, opts RunOptions) (request Request, err error) {
	switch now := time.Now(); {
	case opts.Tick.IsZero():
		opts.Tick = now.Truncate(time.Millisecond)
	case opts.Tick.After(now), opts.Tick.Unix() <= 0:
		return Request{}, errorf(ErrInvalid, "invalid tick %s: want a time between 1970 and now", opts.Tick.Format(time.RFC3339))
	}
	err = o.write(ctx, name, func(s *session) error {
		r := job.Request{ID: newID(), By: s.by(), Tick: opts.Tick.UnixNano(), State: job.RequestNew}
		if err := s.addRequest(ctx, name, r); err != nil {
			return err
		}
		err := s.awaitAcceptance(ctx, name, &r)
		if err == nil && opts.Wait {
			err = s.awaitResult(ctx, name, &r)
		}
		switch {
		case r.State == job.RequestNew:
			return err
		case r.State == job.RequestRefused:
			return errorf(ErrInvalid, "the leader of %q does not run it on a schedule; step it down to start its task again", name)
		case r.IsCancelled():
			err = errorf(ErrCancelled, "an operator has cancelled the requested run of %q", name)
		case r.State == job.RequestFailed:
			err = errorf(ErrRunFailed, "the requested run of %q has failed: %s", name, hide.Controls(hide.Text(r.Error)))
		}
		request = requestOf(name, r)
		return err
	})
	return request, err
}

func (s *session) addRequest(ctx context.Context, name string, r job.Request) error {
	n, err := s.jobNotes(ctx, name)
	if err != nil {
		return err
	}
	switch p := n.switches(name, n.setOf(name)).At(time.Now().UnixMilli()); {
	case p.Own.ID != 0:
		return &job.PausedError{Name: name, Pause: p.Own}
	case p.Shared.ID != 0:
		return &job.PausedError{Name: cmp.Or(n.groupOf(name), name), Pause: p.Shared}
	}
	if _, err := s.leader(ctx, n, name); err != nil {
		return err
	}
	c, err := s.change(ctx, name, func(c *job.Control) { c.Enqueue(r) })
	if err == nil && c.Find(r.ID) == nil {
		return errorf(ErrBusy, "too many requested runs of %q are waiting; cancel one, or try again later", name)
	}
	return err
}

// follow replaces r by its state in a control.
func follow(name string, c job.Control, r *job.Request) error {
	current := c.Find(r.ID)
	if current == nil {
		return fmt.Errorf("%w: the store does not have the request for %q any more; see simba jobs", simba.ErrUnknownOutcome, name)
	}
	*r = *current
	return nil
}

// awaitAcceptance waits until a leader has answered r, and otherwise withdraws it.
func (s *session) awaitAcceptance(ctx context.Context, name string, r *job.Request) error {
	p := patience{seen: time.Now(), lease: 2 * time.Second}
	err := s.poll(ctx, only(name), func(n notes, holders map[string]backend.Holder) (bool, error) {
		if err := follow(name, n.control(name), r); err != nil || r.State != job.RequestNew {
			return true, err
		}
		if p.isVacant(holders[name]) {
			return true, errorf(ErrNoLeader, "no process leads %q any more", name)
		}
		return false, p.check(holders[name])
	})
	if err == nil || errors.Is(err, simba.ErrUnknownOutcome) {
		return err
	}
	id := r.ID
	c, undoErr := s.undo(ctx, name, func(c *job.Control) {
		c.Runs = slices.DeleteFunc(c.Runs, func(r job.Request) bool { return r.ID == id && r.State == job.RequestNew })
	})
	switch {
	case undoErr != nil:
		return fmt.Errorf("%w; the run may still happen: %w", err, undoErr)
	case c.Find(id) != nil: // it was accepted at the last moment
		return follow(name, c, r)
	}
	return fmt.Errorf("%w; the request was withdrawn", err)
}

func (s *session) awaitResult(ctx context.Context, name string, r *job.Request) error {
	var p patience
	err := s.poll(ctx, only(name), func(n notes, holders map[string]backend.Holder) (bool, error) {
		if err := follow(name, n.control(name), r); err != nil {
			return true, err
		}
		if !r.IsOpen() { // the last attempt of a cancelled request may still succeed
			return !s.isUnderWay(*r, holders[name]), nil
		}
		if h := holders[name]; h.Held {
			p.saw(h)
		} else if p.lease = max(p.lease, time.Minute); p.seen.IsZero() {
			p.seen = time.Now()
		}
		if p.isVacant(holders[name]) {
			return true, fmt.Errorf("simba: no process leads %q any more", name)
		}
		return false, nil
	})
	if err != nil && !errors.Is(err, simba.ErrUnknownOutcome) {
		return fmt.Errorf("%w: the request stays, and has no result yet: %w", simba.ErrUnknownOutcome, err)
	}
	return err
}
