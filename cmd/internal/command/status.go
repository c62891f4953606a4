package command

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/cmd/internal/exit"
	"github.com/simba-go/simba/cmd/internal/listing"
	"github.com/simba-go/simba/cmd/internal/tty"
	"github.com/spf13/cobra"
)

const statusHelp = `Show the holders of the given leases, or of all leases that are held.

This only reads from the store and never acquires a lease. SINCE is when the
holder has got the lease, by the clock of the store; not all stores know it.
REMAINING is how long the holder keeps the lease if it does not renew it.

A group of simba share has one line, which says how many partitions each member
owns. simba status GROUP:3 shows the holder of partition 3. A semaphore or
read-write lock has one line too, with its holders and the first waiter.
So has a set of schedules or a crontab. With cron --failover, the holder of a
crontab is its active process, and the line names the standbys.
In a pipe or file, each job of a set also has its own line.
The reserved names of a job, such as NAME:simba.runs, appear as that job. For a
name of simba once, it shows who runs keys.

--json prints an array of objects with the fields name, held, holder, token,
session, since and remaining_ms. For a lease that is free, held is false and the
other fields are empty or 0. The array has all leases of groups and jobs. If an
object describes the active process of a crontab, it also has "kind": "crontab".
If a task leads the name of a set or crontab, the object describes that task.
A semaphore or read-write lock in use also has the field holders: an array with
such an object for each holder, whose name is the lease, such as NAME:slot.2.
The field next has such an object for its first waiter, if there is one.`

func (a *app) statusCommand() *cobra.Command {
	var asJSON bool
	cmd := &cobra.Command{
		Use:               "status [NAME...]",
		Short:             "Show leases and their holders",
		Long:              statusHelp,
		Example:           "  simba status\n  simba status deploy --json",
		GroupID:           groupInspect,
		Args:              namesOnly,
		ValidArgsFunction: cobra.NoFileCompletions,
		RunE: runE(func(ctx context.Context, names []string) error {
			return a.status(ctx, names, asJSON)
		}),
	}
	cmd.Flags().BoolVar(&asJSON, "json", false, "print a JSON array")
	return cmd
}

func namesOnly(_ *cobra.Command, args []string) error {
	for _, name := range args {
		if err := checkName(name); err != nil {
			return err
		}
	}
	return nil
}

func (a *app) status(ctx context.Context, names []string, asJSON bool) (err error) {
	c, err := a.connectReadOnly(ctx)
	if err != nil {
		return err
	}
	holders, err := queryHolders(ctx, c, names)
	all := holders
	switch {
	case err != nil || len(names) == 0:
	case asJSON:
		all, err = withRelatedHolders(ctx, c, holders)
	default:
		all, err = queryHolders(ctx, c, nil) // to resolve the names
	}
	if err == nil {
		c.format.RestingSets = restingSets(ctx, c, all, names)
	}
	if err := errors.Join(err, c.disconnect(a.signals)); err != nil {
		return exit.SignalOr(ctx, toUnavailable(err))
	}
	if asJSON {
		c.format.Leases = listing.Arrange(all, c.format.RestingSets...)
		c.format.Crontabs = resolveVacant(holders, c.format.Leases)
		return c.format.WriteStatusJSON(os.Stdout, names, holders)
	}
	c.format.FoldSets = tty.IsTerminal(os.Stdout)
	return c.format.WriteStatus(os.Stdout, names, holders, all)
}

func isVacant(h simba.Holder) bool { return !h.Held }

// resolveVacant gives each crontab its active process, and each semaphore or read lock one of its
// holders. It explains other names that are in use without a holder, and returns those of crontabs.
func resolveVacant(holders []simba.Holder, leases listing.Leases) (crontabs []string) {
	for i, h := range holders {
		if h.Held {
			continue
		}
		kind := leases.Resolve(h.Name)
		if kind == listing.KindCrontab {
			holders[i] = leases.Active(h.Name)
			crontabs = append(crontabs, h.Name)
		} else if permits := leases.PermitHolders(h.Name); len(permits) > 0 {
			holders[i] = permits[0]
			holders[i].Name = h.Name
			continue
		}
		printHint(kind, h.Name)
	}
	return crontabs
}

func printHint(kind listing.Kind, name string) {
	if hint := kind.Hint(name); hint != "" {
		fmt.Fprintln(os.Stderr, "simba:", hint)
	}
}

// queryHolders returns the holders of names, or of all leases that are held if there are no names.
func queryHolders(ctx context.Context, c *connection, names []string) ([]simba.Holder, error) {
	const batchSize = 1000
	ctx, cancel := context.WithTimeoutCause(ctx, connectTimeout, errConnectTimeout)
	defer cancel()
	if len(names) == 0 {
		return c.Holders(ctx)
	}
	var holders []simba.Holder
	for batch := range slices.Chunk(names, batchSize) {
		more, err := c.Holders(ctx, batch...)
		if err != nil {
			return nil, err
		}
		holders = append(holders, more...)
	}
	return holders, nil
}
