package command

import (
	"context"
	"fmt"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/cmd/internal/exit"
	"github.com/simba-go/simba/internal/slots"
	"github.com/spf13/cobra"
)

// permitFlags make simba lock take a permit or a read lock instead of the write lock.
type permitFlags struct {
	limit             count
	shared, exclusive bool
}

func (f *permitFlags) add(cmd *cobra.Command) {
	f.limit.most = slots.MaxSlots
	cmd.Flags().Var(&f.limit, "limit", "let up to N commands run at the same time")
	cmd.Flags().BoolVar(&f.shared, "shared", false, "take a read lock")
	cmd.Flags().BoolVar(&f.exclusive, "exclusive", false, "take the write lock, which is the default")
}

func (f *permitFlags) check() error {
	if limited := f.limit.value > 0; limited && (f.shared || f.exclusive) || f.shared && f.exclusive {
		return exit.Usagef("use only one of --limit, --shared and --exclusive")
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
	case once:
		return rw.TryLock(ctx)
	default:
		return rw.Lock(ctx)
	}
}

func (f *permitFlags) takePermit(ctx context.Context, s *simba.Semaphore, once bool) (*simba.Lock, error) {
	acquire := s.Acquire
	if once {
		acquire = s.TryAcquire
	}
	p, err := acquire(ctx)
	if err != nil {
		return nil, err
	}
	return p.Lock, nil
}

// slotsInTheWay returns the first few slots whose holders can keep the lock waiting.
func (f *permitFlags) slotsInTheWay(name string) (names []string) {
	leases, count := slots.LeasesOf(name, slots.Read), slots.FirstSpan
	switch {
	case f.shared:
		return nil
	case f.limit.value > 0:
		leases, count = slots.LeasesOf(name, slots.Permit), min(f.limit.value, count)
	}
	for n := range count {
		names = append(names, leases.Slot(n))
	}
	return names
}

// environment returns the further variables of CMD.
func (f *permitFlags) environment(t *simba.Term) []string {
	if l, _ := slots.ParseName(t.Name()); f.limit.value > 0 {
		return []string{fmt.Sprint("SIMBA_SLOT=", l.Slot)}
	}
	return nil
}
