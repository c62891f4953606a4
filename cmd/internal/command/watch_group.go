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

// watchGroup reads the owners of all partitions again and again, and writes each change, until ctx is done.
func (a *app) watchGroup(ctx context.Context, c *connection, name string, asJSON bool) error {
	const interval = time.Second
	if !asJSON {
		fmt.Printf("%-12s  %-5s  %s\n", "TIME", "OWNED", "PARTITIONS OF EACH MEMBER")
	}
	owners := make(map[string]simba.Holder) // of partitions
	last, failing := "-", false
	for {
		holders, err := queryHolders(ctx, c, nil)
		switch {
		case ctx.Err() != nil:
		case err != nil && !failing:
			a.logReadError(name, err)
		case err != nil:
		case asJSON:
			err = c.format.WriteMoves(os.Stdout, name, owners, holders)
			if err != nil {
				return err
			}
		default:
			g := listing.FindGroup(holders, name)
			if g == nil {
				g = &listing.Group{}
			}
			if members := g.String(); members != last {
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
