package command

import (
	"context"
	"errors"
	"fmt"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/cmd/internal/exit"
	"github.com/simba-go/simba/cmd/internal/listing"
	"github.com/simba-go/simba/internal/job/cronnote"
	"github.com/simba-go/simba/schedule/jobs"
	"github.com/spf13/cobra"
)

const watchHelp = `Show who holds the lease NAME, now and after each change, until a signal stops
simba watch. The column BEFORE says how long the lease was held or free before
the change. At the end, a table sums up how long each holder had the lease.

This only reads from the store and never acquires a lease. It can miss a holder
that had the lease for less than half of --renew-interval.

For a semaphore or a read lock, each line has all holders. To find them, simba
watch lists the store's leases while no process holds NAME itself.

For a group of simba share, it shows how many partitions each member owns. For
one partition, write simba watch GROUP:3. A set of schedules or a crontab is like
a group of jobs. With cron --failover, it shows the active process. A task with
the name of a set or crontab is shown too. A group, set or crontab is recognised
only if it already has members.

--json prints one object per line, with the time at which simba watch has
noticed the change, and the fields of simba status --json, except next. For a
group, it is one object for each partition that has changed.`

func (a *app) watchCommand() *cobra.Command {
	var asJSON bool
	cmd := &cobra.Command{
		Use:               "watch NAME",
		Short:             "Show the holder of a lease, and each change",
		Long:              watchHelp,
		Example:           "  simba watch deploy\n  simba watch deploy --json | jq -r .holder",
		GroupID:           groupInspect,
		Args:              oneName,
		ValidArgsFunction: cobra.NoFileCompletions,
		RunE: runE(func(ctx context.Context, args []string) error {
			return a.watch(ctx, args[0], asJSON)
		}),
	}
	cmd.Flags().BoolVar(&asJSON, "json", false, "print one JSON object per line")
	return cmd
}

func oneName(cmd *cobra.Command, args []string) error {
	if len(args) != 1 {
		return exit.Usagef("%s takes one name, got %d", cmd.CommandPath(), len(args))
	}
	return checkName(args[0])
}

func (a *app) watch(ctx context.Context, name string, asJSON bool) (err error) {
	c, err := a.connectReadOnly(ctx)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, c.disconnect(a.signals)) }()
	all, err := queryHolders(ctx, c, nil)
	if err != nil {
		return exit.SignalOr(ctx, toUnavailable(err))
	}
	leases := listing.Arrange(all, restingSets(ctx, c, all, []string{name})...)
	kind := kindOf(ctx, c, leases, name)
	if kind == listing.KindGroup || kind == listing.KindSet {
		return a.watchMembers(ctx, c, name, kind, asJSON)
	}
	if kind != listing.KindPermits {
		printHint(kind, name)
	}
	own := watched{lease: name, format: c.format}
	active := watched{lease: cronnote.ActiveName(name), format: c.format}
	active.format.Crontabs = []string{name}
	switch {
	case kind == listing.KindCrontab:
		own.remark = "  (not the crontab)"
		return a.watchLeases(ctx, c, name, asJSON, active, own)
	case leases.HasCrontab(name) && asJSON: // scripts take each line for the holder of the task
		fmt.Fprintf(os.Stderr, "simba: %q is also a crontab; simba watch %s shows its active process\n", name, active.lease)
	case leases.HasCrontab(name):
		active.remark = "  (the crontab)"
		return a.watchLeases(ctx, c, name, asJSON, own, active)
	}
	return a.watchLeases(ctx, c, name, asJSON, own)
}

// watched is one of the leases that a name stands for.
type watched struct {
	lease  string
	format listing.Format
	remark string // marks its lines in the table
}

// watchLeases writes the holders of leases under one name, until ctx is done. The first line is about
// the first lease. A further one appears only once it has had a holder.
func (a *app) watchLeases(ctx context.Context, c *connection, name string, asJSON bool, leases ...watched) error {
	if !asJSON {
		if err := listing.NewHistory(os.Stdout, c.format).WriteHeader(); err != nil {
			return err
		}
	}
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	var observers sync.WaitGroup
	var first atomic.Pointer[simba.Holder] // the current holder of the first lease
	var histories []*listing.History
	for i, w := range leases {
		history := listing.NewHistory(os.Stdout, w.format)
		history.Remark = w.remark
		histories = append(histories, history)
		shown := i == 0
		firstAnswer, answered := context.WithCancel(ctx)
		write := func(at time.Time, h simba.Holder, permits ...simba.Holder) error {
			defer answered()
			h.Name = name
			if i == 0 {
				first.Store(&h)
			}
			switch shown = shown || h.Held; {
			case !shown:
				return nil
			case len(permits) > 0 && asJSON:
				return w.format.WriteEvent(os.Stdout, at, h, permits...)
			case len(permits) > 0:
				return history.AddPermits(at, permits)
			case asJSON && !h.Held && first.Load() != nil: // the name stands for the first lease again
				return leases[0].format.WriteEvent(os.Stdout, at, *first.Load())
			case asJSON:
				return w.format.WriteEvent(os.Stdout, at, h)
			}
			return history.Add(at, h)
		}
		observe := a.observe
		if i == 0 && w.lease == name {
			observe = a.observeWithPermits
		}
		observers.Go(func() { cancel(observe(ctx, c, w.lease, write, history.Interrupt)) })
		<-firstAnswer.Done()
	}
	observers.Wait()
	err := context.Cause(ctx)
	for _, history := range histories { // they are empty with JSON
		err = errors.Join(err, history.WriteSummary(time.Now()))
	}
	return err
}

// kindOf returns what a name stands for.
func kindOf(ctx context.Context, c *connection, leases listing.Leases, name string) listing.Kind {
	if kind := leases.Resolve(name); kind != listing.KindLease {
		return kind
	}
	// Between its runs, Once holds no lease. Only a hint depends on this, so an error is ignored.
	if found, err := jobs.Lookup(ctx, c.Client, name); err == nil && found[0].Kind == jobs.KindOnce {
		return listing.KindOnce
	}
	return listing.KindLease
}

// onChange receives the holder of a lease. If that is free, permits has the holders of the
// semaphore or read lock with its name.
type onChange func(at time.Time, h simba.Holder, permits ...simba.Holder) error

// observe calls changed for each change of the holder, and failed when the store does not answer, until ctx is done.
func (a *app) observe(ctx context.Context, c *connection, name string, changed onChange, failed func(time.Time)) error {
	for h, err := range c.Observe(ctx, name) {
		switch {
		case errors.Is(err, simba.ErrClosed):
			return err
		case err != nil:
			a.logReadError(name, err)
			failed(time.Now())
		default:
			if err := changed(time.Now(), h); err != nil {
				return err
			}
		}
	}
	return context.Cause(ctx)
}

func (a *app) logReadError(name string, err error) {
	a.global.logger().Warn("simba: reading from the store failed; retrying", "name", name, "err", err)
}
