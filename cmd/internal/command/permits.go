package command

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"text/tabwriter"

	"github.com/simba-go/simba"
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

func (f *permitFlags) check(name string) error {
	switch limited, rw := f.limit.value > 0, f.shared || f.exclusive; {
	case limited && rw, f.shared && f.exclusive:
		return usagef("use only one of --limit, --shared and --exclusive")
	case f.change && !limited:
		return usagef("--change-limit needs --limit")
	case (limited || rw) && len(name) > permit.MaxName:
		return usagef("the name has %d characters; want at most %d with --limit, --shared or --exclusive", len(name), permit.MaxName)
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
		return nil, usagef("%q is in use with --limit %d, not %d; to change that, add --change-limit", e.Name, e.Limit, e.Mine)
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

// permitStatus says who holds a semaphore or a read-write lock.
type permitStatus struct {
	name    string
	kind    permit.Kind
	holders []simba.Holder
	next    simba.Holder // the first waiter
}

// findPermits separates the leases of semaphores and read-write locks from the others. A plain lock
// of the same name stays among the others.
func findPermits(holders []simba.Holder) (found []*permitStatus, others []simba.Holder) {
	byName := make(map[permit.Lease]*permitStatus)
	for _, h := range holders {
		l, ok := permit.ParseName(h.Name)
		if !ok || !h.Held {
			others = append(others, h)
			continue
		}
		key := permit.Lease{Name: l.Name, Kind: l.Kind}
		if byName[key] == nil {
			byName[key] = &permitStatus{name: l.Name, kind: l.Kind}
			found = append(found, byName[key])
		}
		if p := byName[key]; l.Slot < 0 {
			p.next = h
		} else {
			p.holders = append(p.holders, h)
		}
	}
	return found, slices.DeleteFunc(others, func(h simba.Holder) bool {
		return byName[permit.Lease{Name: h.Name, Kind: permit.Slot}].claim(h) || byName[permit.Lease{Name: h.Name, Kind: permit.Read}].claim(h)
	})
}

// claim reports whether h, the holder of the name itself, is one of the holders of p.
func (p *permitStatus) claim(h simba.Holder) bool {
	switch {
	case p == nil:
		return false
	case p.kind == permit.Read && len(p.holders) == 0 && p.next.Session == h.Session:
		p.kind, p.holders, p.next = permit.Write, []simba.Holder{h}, simba.Holder{}
	case !slices.ContainsFunc(p.holders, func(o simba.Holder) bool { return o.Session == h.Session }):
		// The first waiter has taken its slot, and waits for a plain lock.
		p.holders = slices.DeleteFunc(p.holders, func(o simba.Holder) bool { return o.Session == p.next.Session })
		return false
	}
	return true
}

// writePermits writes a line for each semaphore and read-write lock.
func writePermits(w io.Writer, found []*permitStatus) error {
	const mostLabels = 8
	modes := map[permit.Kind]string{permit.Slot: "semaphore", permit.Read: "shared", permit.Write: "exclusive"}
	t := tabwriter.NewWriter(w, 0, 0, 2, ' ', 0)
	fmt.Fprintln(t, "LOCK\tMODE\tHELD\tHOLDERS\tNEXT")
	for _, p := range found {
		var labels []string
		for _, h := range p.holders {
			labels = append(labels, printable(h.Label))
		}
		if len(labels) > mostLabels {
			labels = append(labels[:mostLabels], "...")
		}
		fmt.Fprintf(t, "%s\t%s\t%d\t%s\t%s\n", p.name, modes[p.kind], len(p.holders), cmp.Or(strings.Join(labels, ", "), "-"), cmp.Or(printable(p.next.Label), "-"))
	}
	return t.Flush()
}
