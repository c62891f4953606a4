package command

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/group"
)

// groupOf returns the group with this name, or nil if there is none or a process holds a lease with the name.
func groupOf(ctx context.Context, c *connection, name string) (*groupStatus, error) {
	holders, err := queryHolders(ctx, c, nil)
	if err != nil {
		return nil, err
	}
	return findGroup(holders, name), nil
}

func findGroup(holders []simba.Holder, name string) *groupStatus {
	groups, others := findGroups(holders)
	for _, h := range others {
		if h.Name == name {
			return nil
		}
	}
	for _, g := range groups {
		if g.name == name {
			return g
		}
	}
	return nil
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
			err = c.scheme.writeMoves(name, owners, holders)
			if err != nil {
				return err
			}
		default:
			g := findGroup(holders, name)
			if g == nil {
				g = &groupStatus{name: name}
			}
			if members := g.String(); members != last {
				last = members
				if _, err := fmt.Printf("%-12s  %-5d  %s\n", time.Now().Format("15:04:05.000"), g.owned, members); err != nil {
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

// writeMoves writes the partitions whose owners have changed, and updates owners.
func (s Scheme) writeMoves(groupName string, owners map[string]simba.Holder, holders []simba.Holder) error {
	now := time.Now()
	held := make(map[string]bool)
	for _, h := range holders {
		if l, ok := group.ParseName(h.Name); !ok || l.Group != groupName || l.Role != group.RolePartition {
			continue
		}
		held[h.Name] = true
		if last := owners[h.Name]; last.Session == h.Session && last.Token == h.Token {
			continue
		}
		owners[h.Name] = h
		if err := s.writeEvent(now, h); err != nil {
			return err
		}
	}
	for _, name := range slices.Sorted(maps.Keys(owners)) {
		if owners[name].Held && !held[name] {
			owners[name] = simba.Holder{Name: name}
			if err := s.writeEvent(now, owners[name]); err != nil {
				return err
			}
		}
	}
	return nil
}
