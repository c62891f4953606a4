package jobs

import (
	"context"
	"fmt"
	"time"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/internal/job"
)

// LoadCheckpoint returns the checkpoint of name, or nil if it has none. It does not disturb the
// holder, and needs only read permission.
func (o *Operator) LoadCheckpoint(ctx context.Context, name string) (value []byte, err error) {
	err = o.read(ctx, []string{name}, func(r reader) error {
		n, err := r.notes(ctx, name, job.CheckpointName(name), joinName(name))
		if err != nil {
			return err
		}
		text := n[name].Text
		if text != "" && !job.IsCheckpoint(text) {
			text = n[job.CheckpointName(name)].Text
		}
		if text == "" && job.HasUnknownFormat(n[name].Text) {
			r.checker(ctx).Warn(name)
		}
		switch v, ok := job.ParseCheckpoint(text); {
		case !ok:
			return fmt.Errorf("simba: the note of %q is not a valid checkpoint: %.40q", name, text)
		case v != "":
			value = []byte(v)
		}
		return n.checkNotGroup(name)
	})
	return value, err
}

// checkNotGroup returns an error if name is a group and nothing else.
func (n notes) checkNotGroup(name string) error {
	if n.partitions(name) > 0 && n[name].Text == "" {
		return errorf(ErrInvalid, "%q is a group; name one of its partitions, such as %s:0", name, name)
	}
	return nil
}

// SaveCheckpoint replaces the checkpoint of name, and clears it if value is empty. The leader hands
// over first, and the call saves under a term of its own, so the old holder cannot overwrite the
// value. No task starts in between. The task starts again within a renew interval, and loads the value.
//
// After a [*NotConfirmedError] the checkpoint is unchanged: stop that holder first. Other errors
// are those of [simba.Term.SaveCheckpoint].
func (o *Operator) SaveCheckpoint(ctx context.Context, name string, value []byte) error {
	if len(value) > simba.MaxCheckpoint {
		return fmt.Errorf("%w, but the value for %q has %d", simba.ErrCheckpointSize, name, len(value))
	}
	return o.write(ctx, name, func(s *session) error {
		n, err := s.notes(ctx, name, joinName(name))
		if err == nil {
			err = n.checkNotGroup(name)
		}
		if err != nil {
			return err
		}
		lock, asked, err := s.takeOver(ctx, name)
		if err == nil {
			err = lock.SaveCheckpoint(ctx, value)
		} else {
			err = fmt.Errorf("%w; the checkpoint is unchanged", err)
		}
		if asked { // if this fails, the request expires
			_, _ = s.undo(ctx, name, func(c *job.Control) { c.StepDown = job.StepDown{} })
		}
		return err // closing the session releases the lock
	})
}

// takeOver locks name. Each leader that comes first is asked to step down, before its task starts.
func (s *session) takeOver(ctx context.Context, name string) (lock *simba.Lock, asked bool, err error) {
	const lifetime = 30 * time.Second // of the request, in case this process dies
	waiting, stop := context.WithCancelCause(ctx)
	locked := make(chan error, 1)
	go func() {
		var err error
		lock, err = s.client.Lock(waiting, name)
		stop(nil)
		locked <- err
	}()
	var p patience
	var request job.StepDown
	err = s.poll(waiting, only(name), func(n notes, holders map[string]backend.Holder) (bool, error) {
		h := holders[name]
		if !h.Held || h.Session == s.client.Snapshot().Session {
			return false, nil
		}
		if h.Token != request.Token || time.Until(fromMilli(request.Until)) < lifetime/2 {
			next := job.StepDown{Token: h.Token, By: s.by(), Until: time.Now().Add(lifetime).UnixMilli()}
			request, asked = next, true
			_, err := s.change(waiting, name, func(c *job.Control) {
				obeyed := c.StepDown.Obeyed
				c.StepDown = next
				c.StepDown.Obeyed = obeyed
			})
			return false, err
		}
		if n.control(name).StepDown.Obeyed >= h.Token {
			p = patience{}
			return false, nil
		}
		return false, p.check(h)
	})
	stop(err)
	if lockErr := <-locked; lockErr == nil {
		return lock, asked, nil
	} else if err == context.Canceled && ctx.Err() == nil {
		err = lockErr
	}
	return nil, asked, err
}
