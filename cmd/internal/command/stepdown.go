package command

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/cmd/internal/control"
	"github.com/simba-go/simba/cmd/internal/listing"
	"github.com/simba-go/simba/group"
	"github.com/spf13/cobra"
)

const stepDownHelp = `Tell the simba run, simba schedule or simba share process that leads NAME to step
down.

The leader stops its CMD, releases the lease, and contends again after the time
in --for. Another process that waits for the lease takes over at once. simba
stepdown returns when the lease has been released.

For a partition of simba share, NAME is GROUP:3. Its CMD starts again in a new
term, here or at another member, and --for is 0s by default. To hand over all
partitions of a process, send it SIGTERM.

It reaches only processes of your user on this machine. If a process on another
machine leads NAME, run simba stepdown there. A simba lock cannot step down:
send it SIGTERM. A Go program that leads must call Election.StepDown itself.
simba free takes the lease away from each of them.`

func (a *app) stepDownCommand() *cobra.Command {
	cooldown := nonNegative{duration(simba.DefaultLease)}
	cmd := &cobra.Command{
		Use:               "stepdown NAME",
		Short:             "Tell the leader on this machine to step down",
		Long:              stepDownHelp,
		Example:           "  simba stepdown mailer\n  simba stepdown mailer --for 10m",
		GroupID:           groupControl,
		Annotations:       map[string]string{endOfHelp: exitCodes},
		Args:              oneName,
		ValidArgsFunction: cobra.NoFileCompletions,
	}
	cmd.RunE = runE(func(ctx context.Context, args []string) error {
		return a.stepDown(ctx, args[0], time.Duration(cooldown.duration), cmd.Flags().Changed("for"))
	})
	cmd.Flags().Var(&cooldown, "for", "how long the leader waits before it contends again")
	return cmd
}

// stepDown tells the leader of name to step down. isChosen says that the user has chosen the cooldown.
func (a *app) stepDown(ctx context.Context, name string, cooldown time.Duration, isChosen bool) error {
	h, isPartition, err := a.holderOf(ctx, name)
	if err != nil {
		return err
	}
	if isPartition && !isChosen {
		cooldown = 0 // often no other member contends for it
	}
	token, err := control.StepDown(ctx, control.Folder(), name, h.Session, cooldown)
	if err != nil {
		return signalOr(ctx, stepDownError(err, h))
	}
	again := "at once"
	if cooldown > 0 {
		again = "after " + cooldown.String()
	}
	_, err = fmt.Printf("%s has stepped down from %q (token %d) and contends again %s.\n", listing.Printable(h.Label), name, token, again)
	return err
}

// holderOf returns the holder of name in the store, and whether name is a partition of a group. The session of the holder
// identifies the leader among all processes on this machine, which may use several stores.
func (a *app) holderOf(ctx context.Context, name string) (h simba.Holder, isPartition bool, err error) {
	c, err := a.connectReadOnly(ctx)
	if err != nil {
		return h, false, err
	}
	defer func() { err = errors.Join(err, c.disconnect(a.signals)) }()
	holders, err := queryHolders(ctx, c, []string{name})
	if err != nil {
		return h, false, signalOr(ctx, toUnavailable(err))
	}
	if h = holders[0]; !h.Held {
		return h, false, notHeld(ctx, c, name, "leads")
	}
	if l, ok := group.ParseName(name); ok && l.Role == group.RolePartition {
		g, err := groupOf(ctx, c, l.Group)
		if err != nil {
			return h, false, signalOr(ctx, toUnavailable(err))
		}
		isPartition = g != nil
	}
	return h, isPartition, nil
}

// notHeld returns the error for a name that no process holds. verb says what a holder does.
func notHeld(ctx context.Context, c *connection, name, verb string) error {
	if g, err := groupOf(ctx, c, name); err == nil && g != nil {
		return usagef("%q is a group; name one of its partitions, such as %s:0; to hand over all partitions of a process, send it SIGTERM", name, name)
	}
	return &exitError{exitNotLeading, fmt.Errorf("no process %s %q", verb, name)}
}

// stepDownError adds the holder to an error of control.StepDown.
func stepDownError(err error, h simba.Holder) error {
	var noResponse *control.NoResponseError
	holder := fmt.Sprintf("%q is held by %s (session %s)", h.Name, listing.Printable(h.Label), h.Session)
	switch {
	case errors.Is(err, control.ErrNotLeading):
		return &exitError{exitNotLeading, fmt.Errorf("%s, which is not a simba run, simba schedule or simba share of your user on this machine; if it runs on another machine, run simba stepdown there; end simba lock with SIGTERM; a Go program must call Election.StepDown itself; simba free takes the lease away from each of them", holder)}
	case errors.As(err, &noResponse):
		return &exitError{exitNotLeading, fmt.Errorf("%s; %w", holder, err)}
	}
	return fmt.Errorf("%s: %w", holder, err)
}
