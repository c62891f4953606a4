package command

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"os"
	"strings"
	"time"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/cmd/internal/exit"
	"github.com/simba-go/simba/cmd/internal/human"
	"github.com/simba-go/simba/cmd/internal/listing"
	"github.com/simba-go/simba/cmd/internal/stores"
	"github.com/simba-go/simba/cmd/internal/tty"
	"github.com/spf13/cobra"
)

const freeHelp = `Take the lease NAME away from its holder, and free it for the next process. This
works for each client, also for Go programs, and from each machine. It says
first what will happen, and asks for a confirmation.

The holder learns of it from its next renewal, and stops its work. A holder that
is frozen, or cut off from the store, relies on the lease until its deadline. So
simba keeps the lease until that time has passed, which takes at most as long as
the holder's lease. No process leads meanwhile, and two never do.

If the holder has certainly ended, because its machine is gone, --now frees the
lease at once.

Prefer simba stepdown: it lets CMD end first, and another process takes over at
once.`

// freeLabel is the label under which simba free holds a lease.
const freeLabel = "simba free"

type freeFlags struct{ yes, now bool }

func (a *app) freeCommand() *cobra.Command {
	f := &freeFlags{}
	cmd := &cobra.Command{
		Use:               "free NAME",
		Short:             "Take a lease away from its holder",
		Long:              freeHelp,
		Example:           "  simba free nightly-report\n  simba free nightly-report --yes",
		GroupID:           groupControl,
		Annotations:       map[string]string{endOfHelp: exitCodes},
		Args:              oneName,
		ValidArgsFunction: cobra.NoFileCompletions,
		RunE: runE(func(ctx context.Context, args []string) error {
			return a.free(ctx, args[0], f)
		}),
	}
	cmd.Flags().BoolVar(&f.yes, "yes", false, "do not ask for a confirmation")
	cmd.Flags().BoolVar(&f.now, "now", false, "do not wait until the holder has noticed, because it has certainly ended")
	return cmd
}

// takingStore is a store that can take leases away.
type takingStore interface {
	backend.Driver
	backend.Taker
}

func (a *app) free(ctx context.Context, name string, f *freeFlags) (err error) {
	if !f.yes && !tty.IsTerminal(os.Stdin) {
		return exit.Usagef("simba free asks for a confirmation, but the input is not a terminal; add --yes")
	}
	c, err := a.connectReadOnly(ctx)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, c.disconnect(a.signals)) }()
	store, ok := c.store.(takingStore)
	if !ok {
		return exit.Usagef("%s: this store cannot take a lease away from its holder; end the holder's process instead, or see docs/backends/%s.md", c.location.Kind, c.location.Kind)
	}
	holders, err := queryHolders(ctx, c, []string{name})
	if err != nil {
		return exit.SignalOr(ctx, toUnavailable(err))
	}
	h := holders[0]
	if !h.Held {
		return notHeld(ctx, c, name, "holds")
	}
	if h.Label == freeLabel && !f.now { // this one would only keep the lease for longer
		return exit.With(exit.NotLeading, fmt.Errorf("another simba free has taken %q away and will free it; if that one has ended, the lease expires in %v", name, human.Duration(h.Remaining)))
	}
	if !f.yes {
		fmt.Fprint(os.Stderr, freeWarning(h, c.format.GrantedAt(h), f.now))
		if ok, err := confirm(ctx, "Free the lease?"); err != nil || !ok {
			return err
		}
	}
	if err := a.takeAway(ctx, c.location, store, h, f.now); err != nil {
		return err
	}
	return reportFreed(ctx, c, h)
}

// freeWarning says what simba free will do.
func freeWarning(h simba.Holder, since time.Time, now bool) string {
	holder, held := listing.Printable(h.Label), ""
	if !since.IsZero() {
		held = ", since " + listing.Time(since)
	}
	next := fmt.Sprintf(`- %s learns of it from its next renewal, and stops its work. If it is frozen
  or cut off, it relies on the lease until its deadline, which is one lease after
  its last renewal.
- simba keeps the lease until that time has passed. No process leads meanwhile.
  Then the first process that waits gets the lease. That can be %[1]s again.
`, holder)
	if now {
		next = fmt.Sprintf(`- The first process that waits gets the lease at once.
- If %s is alive, BOTH LEAD until its next renewal. If it is frozen or cut off,
  it relies on the lease for another %v. Use --now only if it has ended.
`, holder, human.Duration(h.Remaining))
	}
	return fmt.Sprintf(`%q is held by %s with token %d%s.

If you free it:
%s- A write that %[2]s has sent before can still arrive. Only a resource that
  checks fencing tokens refuses it.

`, h.Name, holder, h.Token, held, next)
}

// confirm asks a question on the terminal, and returns whether the answer is yes.
func confirm(ctx context.Context, question string) (bool, error) {
	fmt.Fprint(os.Stderr, question+" [y/N] ")
	answers := make(chan string, 1)
	go func() { // ends with the process if there is no answer
		answer, _ := bufio.NewReader(os.Stdin).ReadString('\n')
		answers <- answer
	}()
	select {
	case <-ctx.Done():
		fmt.Fprintln(os.Stderr)
		return false, context.Cause(ctx)
	case answer := <-answers:
		switch strings.ToLower(strings.TrimSpace(answer)) {
		case "y", "yes":
			return true, nil
		}
		fmt.Fprintln(os.Stderr, "simba: nothing was changed")
		return false, nil
	}
}

// takeAway takes the lease away from h, and frees it once h does not rely on it any more, or at once if now is true.
//
// A session of its own keeps the lease in between. If this process ends early, that session expires, and its lease is at least as
// long as that of h: clients renew within half of their lease, and none exceeds max_lease.
func (a *app) takeAway(ctx context.Context, l stores.Location, store takingStore, h simba.Holder, now bool) error {
	fail := func(err error) error { return exit.SignalOr(ctx, toUnavailable(err)) }
	call := func(f func(ctx context.Context) error) error {
		ctx, cancel := context.WithTimeoutCause(ctx, connectTimeout, errConnectTimeout)
		defer cancel()
		return f(ctx)
	}
	var grant backend.Grant
	err := call(func(ctx context.Context) (err error) {
		// The last holder may have renewed its session while the question was open.
		current, err := store.Inspect(ctx, []string{h.Name})
		if err != nil {
			return err
		}
		h.Remaining = max(h.Remaining, current[0].Remaining)
		grant, err = store.Open(ctx, l.LimitLease(max(2*h.Remaining, a.global.lease)+time.Second), freeLabel)
		return err
	})
	if err != nil {
		return fail(err)
	}
	closeSession := func() error {
		return call(func(ctx context.Context) error { return store.CloseSession(ctx, grant.Session) })
	}
	var taken bool
	var remaining time.Duration
	err = call(func(ctx context.Context) (err error) {
		taken, remaining, err = store.Take(ctx, grant.Session, backend.Holder(h))
		return err
	})
	switch {
	case err != nil: // it may have been taken
		return fail(fmt.Errorf("%w; if simba free holds the lease now, it expires in %v", err, human.Duration(grant.Remaining)))
	case !taken:
		return errors.Join(exit.With(exit.NotLeading, fmt.Errorf("%s does not hold %q any more; nothing was changed", listing.Printable(h.Label), h.Name)), closeSession())
	}
	if !now {
		p := a.global.params()
		wait := remaining + time.Duration(p.Drift*float64(remaining)) + p.Margin
		fmt.Fprintf(os.Stderr, "simba: %s has lost the lease; waiting for %v, because it may not know yet\n", listing.Printable(h.Label), human.Duration(wait))
		err := keepSession(ctx, store, grant, wait)
		if errors.Is(err, backend.ErrExpired) { // for example because the store was restarted without its data
			return fail(fmt.Errorf("%w; simba free does not hold the lease any more, and another process may lead already", err))
		}
		if err != nil {
			return fail(fmt.Errorf("%w; simba free holds the lease until it expires, in at most %v", err, human.Duration(grant.Remaining)))
		}
	}
	if err := closeSession(); err != nil {
		return fail(fmt.Errorf("%w; the lease is free in at most %v", err, human.Duration(grant.Remaining)))
	}
	return nil
}

// keepSession renews a session for the duration d.
func keepSession(ctx context.Context, store backend.Driver, g backend.Grant, d time.Duration) error {
	over := time.After(d)
	renew := time.NewTicker(g.Remaining / 3)
	defer renew.Stop()
	for {
		select {
		case <-over:
			return nil
		case <-ctx.Done():
			return context.Cause(ctx)
		case <-renew.C:
			renewCtx, cancel := context.WithTimeout(ctx, g.Remaining/3)
			_, err := store.Renew(renewCtx, g.Session, 0, false)
			cancel()
			if errors.Is(err, backend.ErrExpired) {
				return err
			}
		}
	}
}

// reportFreed prints who has the lease now.
func reportFreed(ctx context.Context, c *connection, last simba.Holder) error {
	holders, err := queryHolders(ctx, c, []string{last.Name})
	if err != nil {
		return exit.SignalOr(ctx, toUnavailable(err))
	}
	next := "No process waits for it."
	if h := holders[0]; h.Held {
		next = fmt.Sprintf("%s holds it now, with token %d.", listing.Printable(h.Label), h.Token)
	}
	_, err = fmt.Printf("%s has lost %q (token %d). %s\n", listing.Printable(last.Label), last.Name, last.Token, next)
	return err
}
