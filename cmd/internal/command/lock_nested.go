package command

import (
	"context"
	"errors"
	"os"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/permit"
)

// parentLease returns the lease under which a simba has started this process, if that is the lock
// name or one of its slots. Otherwise the result is empty.
func parentLease(name string) string {
	lease := os.Getenv("SIMBA_NAME")
	if slot, ok := permit.ParseName(lease); lease == name || ok && slot.Name == permit.Stem(name) {
		return lease
	}
	return ""
}

// warnIfNested warns if a try has failed with err because name is held, and the simba that has
// started this process is a holder.
func (a *app) warnIfNested(ctx context.Context, c *connection, name string, err error) {
	lease := parentLease(name)
	if _, held := errors.AsType[*simba.HeldError](err); !held || lease == "" {
		return
	}
	// The variables may have outlasted the lease, or belong to a different store.
	if h, err := c.Holders(ctx, lease); err == nil && h[0].Held && h[0].Session == os.Getenv("SIMBA_SESSION") {
		a.global.logger().Warn("simba: the simba that has started this command holds the lock, and keeps it until its CMD exits",
			"name", name, "advice", "lock only once; a script finds the lease that it runs under in SIMBA_NAME")
	}
}
