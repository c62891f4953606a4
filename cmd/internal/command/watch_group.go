package command

import (
	"context"
	"fmt"
	"os"
	"time"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/cmd/internal/listing"
)

// groupOf returns the group with this name, or nil if there is none or a process holds a lease with the name.
func groupOf(ctx context.Context, c *connection, name string) (*listing.Group, error) {
	holders, err := queryHolders(ctx, c, nil)
	if err != nil {
		return nil, err
	}
	return listing.FindGroup(holders, name), nil
}

// watchMembers polls the owners of a group's partitions or a set's jobs, and writes each change,
// until ctx is done.
func (a *app) watchMembers(ctx context.Context, c *connection, name string, kind listing.Kind, asJSON bool) error {
	const interval = time.Second
	parts := "PARTITIONS"
	var sets []string
	if kind == listing.KindSet {
		parts, sets = "JOBS", []string{name} // it stays a set while its replicas rest
	}
	if !asJSON {
		fmt.Printf("%-12s  %-5s  %s\n", "TIME", "OWNED", parts+" OF EACH MEMBER")
	}
	owners := make(map[string]simba.Holder)
	last, failing := "-", false
	for {
		holders, err := queryHolders(ctx, c, nil)
		leases := listing.Arrange(holders, sets...)
		g, task := leases.Members(name), leases.Plain(name)
		owned, members := g.Owners(), g.String()
		if kind == listing.KindSet && task.Held {
			owned = append(owned, task)
			members += fmt.Sprintf("; %s holds %s itself", listing.Printable(task.Label), name)
		}
		switch {
		case ctx.Err() != nil:
		case err != nil && !failing:
			a.logReadError(name, err)
		case err != nil:
		case asJSON:
			if kind == listing.KindSet {
				err = c.format.WriteChanges(os.Stdout, owners, owned)
			} else {
				err = c.format.WriteMoves(os.Stdout, name, owners, holders)
			}
			if err != nil {
				return err
			}
		default:
			if members != last {
				last = members
				if _, err := fmt.Printf("%-12s  %-5d  %s\n", time.Now().Format("15:04:05.000"), g.Owned(), members); err != nil {
					return err
				}
			}
		}
		failing = err != nil
		select {
		case <-ctx.Done():
			return context.Cause(ctx)
		case <-time.After(interval):
		}
	}
}
