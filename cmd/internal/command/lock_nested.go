package command

import (
	"context"
	"errors"
	"os"
	"sync"
	"time"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/internal/slots"
)

// parentLease returns the lease under which a simba has started this process, if that is the lock
// name or one of its slots. Otherwise the result is empty.
func parentLease(name string) string {
	lease := os.Getenv("SIMBA_NAME")
	if slot, ok := slots.ParseName(lease); lease == name || ok && slot.Name == slots.Stem(name) {
		return lease
	}
	return ""
}

// sharedWait is how long a command waits within a permit or a read lock before it warns. Two of
// those may nest, and then need not wait.
const sharedWait = 10 * time.Second

// acquireOrWarn is [app.acquire] with one warning if the simba that has started this process is a
// holder of name, and that keeps this process waiting.
func (a *app) acquireOrWarn(ctx context.Context, c *connection, name string, f *lockFlags) (*simba.Lock, error) {
	lease := parentLease(name)
	if lease == "" {
		return a.acquire(ctx, c, name, f)
	}
	warn := sync.OnceFunc(func() { a.warnIfParentHolds(ctx, c, name, lease) })
	delay := sharedWait
	if lease == name {
		delay = 0
	}
	defer time.AfterFunc(delay, warn).Stop()
	lock, err := a.acquire(ctx, c, name, f)
	if _, held := errors.AsType[*simba.HeldError](err); held {
		// If the store has just stopped answering, this read delays the exit until it times out.
		warn()
	}
	return lock, err
}

func (a *app) warnIfParentHolds(ctx context.Context, c *connection, name, lease string) {
	// The variables may have outlasted the lease, or belong to a different store.
	if h, err := c.Holders(ctx, lease); err == nil && h[0].Held && h[0].Session == os.Getenv("SIMBA_SESSION") {
		a.global.logger().Warn("simba: the simba that has started this command holds the lock, and keeps it until its CMD exits",
			"name", name, "advice", "lock only once; a script finds the lease that it runs under in SIMBA_NAME")
	}
}
