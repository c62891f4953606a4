package command

import (
	"context"
	"errors"
	"os"
	"time"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/cmd/internal/exit"
	"github.com/simba-go/simba/cmd/internal/listing"
	"github.com/simba-go/simba/internal/cronnote"
	"github.com/simba-go/simba/schedule/jobs"
	"github.com/spf13/cobra"
)

const watchHelp = `Show who holds the lease NAME, now and after each change, until a signal stops
simba watch. The column BEFORE says how long the lease was held or free before
the change. At the end, a table sums up how long each holder had the lease.

This only reads from the store and never acquires a lease. It can miss a holder
that had the lease very briefly.

For a group of simba share, it shows how many partitions each member owns. For
one partition, write simba watch GROUP:3. A set of schedules or a crontab is like
a group of jobs. With cron --failover, it shows the active process.

--json prints one object per line, with the time at which simba watch has
noticed the change, and the fields of simba status --json. For a group, it is
one object for each partition that has changed.`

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
	kind, err := kindOf(ctx, c, name)
	lease := name
	switch {
	case err != nil:
		return exit.SignalOr(ctx, toUnavailable(err))
	case kind == listing.KindGroup, kind == listing.KindSet:
		return a.watchMembers(ctx, c, name, kind, asJSON)
	case kind == listing.KindCrontab:
		lease = cronnote.ActiveName(name)
	}
	printHint(kind, name)
	if asJSON {
		write := func(at time.Time, h simba.Holder) error {
			h.Name = name
			return c.format.WriteEvent(os.Stdout, at, h)
		}
		return a.observe(ctx, c, lease, write, func(time.Time) {})
	}
	h := listing.NewHistory(os.Stdout, c.format)
	if err := h.WriteHeader(); err != nil {
		return err
	}
	err = a.observe(ctx, c, lease, h.Add, h.Interrupt)
	return errors.Join(err, h.WriteSummary(time.Now()))
}

// kindOf returns what a name stands for.
func kindOf(ctx context.Context, c *connection, name string) (listing.Kind, error) {
	all, err := queryHolders(ctx, c, nil)
	kind := listing.Arrange(all).Resolve(name)
	if err != nil || kind != listing.KindLease {
		return kind, err
	}
	// Between its runs, Once holds no lease. Only a hint depends on this, so an error is ignored.
	if found, err := jobs.Lookup(ctx, c.Client, name); err == nil && found[0].Kind == jobs.KindOnce {
		return listing.KindOnce, nil
	}
	return kind, nil
}

// observe calls changed for each change of the holder, and failed when the store does not answer, until ctx is done.
func (a *app) observe(ctx context.Context, c *connection, name string, changed func(time.Time, simba.Holder) error, failed func(time.Time)) error {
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
