package command

import (
	"context"
	"errors"
	"fmt"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/cmd/internal/exit"
	"github.com/simba-go/simba/permit"
	"github.com/spf13/cobra"
)

// permitFlags make simba lock use a semaphore or a read-write lock.
type permitFlags struct {
	limit                     count
	change, shared, exclusive bool
}

func (f *permitFlags) add(cmd *cobra.Command) {
	f.limit.most = permit.MaxSlots
	cmd.Flags().Var(&f.limit, "limit", "let up to N commands run at the same time")
	cmd.Flags().BoolVar(&f.change, "change-limit", false, "put --limit in force even if it differs")
	cmd.Flags().BoolVar(&f.shared, "shared", false, "take a read lock")
	cmd.Flags().BoolVar(&f.exclusive, "exclusive", false, "take the write lock, which excludes --shared")
}

func (f *permitFlags) check() error {
	switch limited, rw := f.limit.value > 0, f.shared || f.exclusive; {
	case limited && rw, f.shared && f.exclusive:
		return exit.Usagef("use only one of --limit, --shared and --exclusive")
	case f.change && !limited:
		return exit.Usagef("--change-limit needs --limit")
	}
	return nil
}

// take acquires the kind of lock that the flags ask for.
func (f *permitFlags) take(ctx context.Context, c *simba.Client, name string, once bool) (*simba.Lock, error) {
	switch rw := c.RWLock(name); {
	case f.limit.value > 0:
		return f.takePermit(ctx, c.Semaphore(name, f.limit.value), once)
	case f.shared && once:
		return rw.TryRLock(ctx)
	case f.shared:
		return rw.RLock(ctx)
	case f.exclusive && once:
		return rw.TryLock(ctx)
	case f.exclusive:
		return rw.Lock(ctx)
	case once:
		return c.TryLock(ctx, name)
	}
	return c.Lock(ctx, name)
}

func (f *permitFlags) takePermit(ctx context.Context, s *simba.Semaphore, once bool) (*simba.Lock, error) {
	if f.change {
		s = s.ChangingLimit()
	}
	acquire := s.Acquire
	if once {
		acquire = s.TryAcquire
	}
	p, err := acquire(ctx)
	if e, ok := errors.AsType[*simba.LimitError](err); ok {
		return nil, exit.Usagef("%q is in use with --limit %d, not %d; to change that, add --change-limit", e.Name, e.Limit, e.Mine)
	}
	if err != nil {
		return nil, err
	}
	return p.Lock, nil
}

// environment returns the further variables of CMD.
func (f *permitFlags) environment(t *simba.Term) []string {
	if l, _ := permit.ParseName(t.Name()); f.limit.value > 0 {
		return []string{fmt.Sprint("SIMBA_SLOT=", l.Slot)}
	}
	return nil
}
