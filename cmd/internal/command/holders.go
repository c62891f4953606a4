package command

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"os"
	"slices"
	"time"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/cmd/internal/listing"
	"github.com/simba-go/simba/cmd/internal/tty"
)

// quietWait is how long a wait stays out of the log, so that a free lock costs no further call.
const quietWait = time.Second

// reportHolders prints who holds the lease while this process waits, if stderr is a terminal. It stops when
// ctx is done or the client is closed.
func (a *app) reportHolders(ctx context.Context, c *connection, name string) {
	if tty.IsTerminal(os.Stderr) {
		go printHolders(ctx, os.Stderr, c, name)
	}
}

func printHolders(ctx context.Context, w io.Writer, c *connection, name string) {
	c.observeOthers(ctx, name, func(h simba.Holder) { printHolder(w, name, h) })
}

func printHolder(w io.Writer, name string, h simba.Holder) {
	fmt.Fprintf(w, "simba: waiting for %q, held by %s (token %d)\n", name, listing.Printable(h.Label), h.Token)
}

func logHolder(log *slog.Logger, name string, h simba.Holder) {
	log.Info("simba: waiting for the lock", "name", name, "holder", h.Label, "token", h.Token)
}

// logHolders is like reportHolders, for a log that is not a terminal.
func (a *app) logHolders(ctx context.Context, c *connection, name string) {
	log := a.global.logger()
	if tty.IsTerminal(os.Stderr) || !log.Enabled(ctx, slog.LevelInfo) {
		return
	}
	go func() {
		select {
		case <-ctx.Done():
			return
		case <-time.After(quietWait):
		}
		c.observeOthers(ctx, name, func(h simba.Holder) { logHolder(log, name, h) })
	}()
}

// reportSlotHolder prints or logs one holder of these slots of name, if ctx lasts for a while.
func (a *app) reportSlotHolder(ctx context.Context, c *connection, name string, slots []string) {
	log, isTerminal := a.global.logger(), tty.IsTerminal(os.Stderr)
	if len(slots) == 0 || !isTerminal && !log.Enabled(ctx, slog.LevelInfo) {
		return
	}
	timer := time.AfterFunc(quietWait, func() {
		holders, _ := c.Holders(ctx, slots...) // the wait itself reports a store that fails
		switch held := slices.DeleteFunc(holders, isVacant); {
		case len(held) == 0:
		case isTerminal:
			printHolder(os.Stderr, name, held[0])
		default:
			logHolder(log, name, held[0])
		}
	})
	context.AfterFunc(ctx, func() { timer.Stop() })
}

// observeOthers calls report for each holder of a lease other than this process, until ctx is done.
func (c *connection) observeOthers(ctx context.Context, name string, report func(simba.Holder)) {
	for h, err := range c.Observe(ctx, name) {
		if err == nil && h.Held && h.Session != c.SessionSnapshot().Session {
			report(h)
		}
	}
}
