package jobs

import (
	"context"
	"fmt"

	"github.com/simba-go/simba"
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
		if value, err = r.checkpoint(ctx, n, name); err != nil {
			return err
		}
		return n.checkNotGroup(name)
	})
	return value, err
}

// Checkpoint is the checkpoint of one partition.
type Checkpoint struct {
	Name  string // such as "orders:3"
	Value []byte // empty if the partition has none
}

// ListCheckpoints returns the checkpoint of each partition of a group, in their order. It does not
// disturb the owners, and needs only read permission. If the store has no such group, the error
// matches [ErrNotFound].
func (o *Operator) ListCheckpoints(ctx context.Context, group string) (list []Checkpoint, err error) {
	err = o.read(ctx, []string{group}, func(r reader) error {
		list, err = r.checkpoints(ctx, group)
		return err
	})
	return list, err
}

func (r reader) checkpoints(ctx context.Context, group string) ([]Checkpoint, error) {
	n, err := r.notes(ctx, joinName(group))
	if err != nil {
		return nil, err
	}
	partitions := n.leases(group)[1:]
	if len(partitions) == 0 {
		return nil, errNoGroup(group)
	}
	var leases []string
	for _, name := range partitions {
		leases = append(leases, name, job.CheckpointName(name))
	}
	if n, err = r.notes(ctx, leases...); err != nil {
		return nil, err
	}
	list := make([]Checkpoint, len(partitions))
	for i, name := range partitions {
		list[i].Name = name
		if list[i].Value, err = r.checkpoint(ctx, n, name); err != nil {
			return nil, err
		}
	}
	return list, nil
}

func errNoGroup(name string) error {
	return errorf(ErrNotFound, "the store has no group %q; simba status shows the groups that have members", name)
}

// checkpoint returns the checkpoint of name, or nil. n has both notes that can hold it.
func (r reader) checkpoint(ctx context.Context, n notes, name string) ([]byte, error) {
	text := n[name].Text
	if !job.IsCheckpoint(text) {
		text = n[job.CheckpointName(name)].Text
	}
	if text == "" && job.HasUnknownFormat(n[name].Text) {
		r.checker(ctx).Warn(name)
	}
	value, ok := job.ParseCheckpoint(text)
	switch {
	case !ok:
		return nil, fmt.Errorf("simba: the note of %q is not a valid checkpoint: %.40q", name, text)
	case value == "":
		return nil, nil
	}
	return []byte(value), nil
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
	if err := checkSize(name, value); err != nil {
		return err
	}
	return o.write(ctx, name, func(s *session) error {
		if err := s.parts.Env.View().NotDurable; err != nil { // before the leader is disturbed
			return fmt.Errorf("simba: cannot keep the checkpoint of %q: %w", name, err)
		}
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
		if asked {
			_, _ = s.undo(ctx, name, endEviction)
		}
		return err // closing the session releases the lock
	})
}

func checkSize(name string, value []byte) error {
	if len(value) > simba.MaxCheckpoint {
		return fmt.Errorf("%w, but the value for %q has %d", simba.ErrCheckpointSize, name, len(value))
	}
	return nil
}
