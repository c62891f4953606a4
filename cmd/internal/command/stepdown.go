package command

import (
	"context"
	"errors"
	"fmt"
	"os"
	"sync"
	"time"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/cmd/internal/exit"
	"github.com/simba-go/simba/cmd/internal/listing"
	"github.com/simba-go/simba/internal/group"
	"github.com/simba-go/simba/internal/job/cronnote"
	"github.com/simba-go/simba/schedule/jobs"
	"github.com/spf13/cobra"
)

const stepDownHelp = `Tell the process that leads NAME to step down: a simba run, simba schedule,
simba cron or simba share, or a Go program, on any machine.

The leader stops its CMD, releases the lease, and contends again after the time
in --for. Another process that waits for the lease takes over at once. simba
stepdown returns when the lease has been released. A Go function that hangs
loses the lease within a lease duration, but its process does not contend before
the function has returned. The status page of that process shows this.

A scheduled run may first finish within its drain, which is 24h by default for
simba cron. --now cancels the run, even if its drain is already under way. A job
with further attempts then repeats that run, so pause it first.

For a partition of simba share, NAME is GROUP:3. Its CMD starts again in a new
term, here or at another member, and --for is 0s by default. The partition
usually has no owner for that time, because the other members have their shares.
To hand over all partitions of a process, send it SIGTERM.

This also ends the wait of --crash-backoff; for a task of simba run, add --for
0s. To end all waits of a group, pause and resume it.

For simba cron --failover, NAME is the crontab or one of its jobs. The whole
crontab moves, and its runs go on. --now cancels those of the named job, but
only on the active machine.

The request goes through the store, and the leader obeys within its renew
interval. A lock cannot step down: simba then exits with 68, after about one
lease duration. Send it SIGTERM, or take the lease away with simba free.`

// unownedPartition is the warning about a cooldown. It takes the partition's name and that time.
const unownedPartition = "simba: %q will probably have no owner for %v, because the other members have their shares; " +
	"to end that sooner, restart the member that has stepped down\n"

// stepDownCommand returns simba stepdown. Interrupting it does not stop a handover that has begun.
func (a *app) stepDownCommand() *cobra.Command {
	cooldown := nonNegative{duration(simba.DefaultLease)}
	var asJSON, now bool
	cmd := &cobra.Command{
		Use:               "stepdown NAME",
		Short:             "Tell a leader to step down",
		Long:              stepDownHelp,
		Example:           "  simba stepdown mailer\n  simba stepdown mailer --for 10m\n  simba stepdown report --now",
		GroupID:           groupControl,
		Annotations:       map[string]string{endOfHelp: exitCodes},
		Args:              oneName,
		ValidArgsFunction: cobra.NoFileCompletions,
	}
	cmd.RunE = runE(func(ctx context.Context, args []string) error {
		opts := jobs.StepDownOptions{Cooldown: time.Duration(cooldown.duration), Now: now}
		return a.stepDown(ctx, args[0], opts, cmd.Flags().Changed("for"), asJSON)
	})
	cmd.Flags().Var(&cooldown, "for", "how long the leader waits before it contends again")
	cmd.Flags().BoolVar(&now, "now", false, "cancel a run without its drain")
	cmd.Flags().BoolVar(&asJSON, "json", false, "print JSON")
	return cmd
}

// stepDown tells the leader of name to step down. isChosen says that the user has chosen the cooldown.
func (a *app) stepDown(ctx context.Context, name string, opts jobs.StepDownOptions, isChosen, asJSON bool) (err error) {
	c, err := a.connectReadOnly(ctx)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, c.disconnect(a.signals)) }()
	h, isPartition, err := holderOf(ctx, c, name)
	if active, isLine := activeProcessOf(ctx, c, name, err); active.Held {
		if opts.Now && !isLine {
			return exit.Usagef("--now cancels the runs of one line; name a job of the crontab %q", name)
		}
		h, err = active, nil
	}
	if err != nil {
		return err
	}
	if isPartition && !isChosen {
		opts.Cooldown = 0 // often no other member contends for it
	}
	if h, err = requestStepDown(ctx, a.operator(c), h, opts); err != nil {
		return err
	}
	if isPartition && opts.Cooldown >= time.Second { // a shorter gap is like that of a restart
		fmt.Fprintf(os.Stderr, unownedPartition, name, opts.Cooldown)
	}
	again := "immediately"
	if opts.Cooldown > 0 {
		again = "after " + opts.Cooldown.String()
	}
	return printResult(asJSON, struct {
		Name     string `json:"name"`
		Holder   string `json:"holder"`
		Token    uint64 `json:"token"`
		Cooldown int64  `json:"cooldown_ms"`
	}{name, h.Label, h.Token, opts.Cooldown.Milliseconds()},
		"%s has stepped down from %q (token %d) and contends again %s.", listing.Printable(h.Label), name, h.Token, again)
}

// requestStepDown makes h step down, and returns the leader that has done so.
func requestStepDown(
	ctx context.Context, op *jobs.Operator, h simba.Holder, opts jobs.StepDownOptions,
) (simba.Holder, error) {
	if !opts.Now {
		waiting, stop := context.WithCancel(ctx)
		var reporter sync.WaitGroup
		reporter.Go(func() { reportRun(waiting, op, h.Name) })
		defer reporter.Wait()
		defer stop()
	}
	former, err := op.StepDown(ctx, h.Name, opts)
	if err != nil {
		return h, stepDownError(operatorError(ctx, err), h)
	}
	return former, nil
}

// reportRun says once that name has a run under way, unless ctx ends first. It looks several times,
// because the record of a schedule that is not durable may be behind.
func reportRun(ctx context.Context, op *jobs.Operator, name string) {
	for pause := 2 * time.Second; pause < time.Minute; pause *= 2 {
		select {
		case <-ctx.Done():
			return
		case <-time.After(pause):
		}
		if found, err := op.List(ctx, name); err == nil && found[0].Running {
			const format = "simba: waiting for the run of %q, which may finish within its drain; " +
				"simba stepdown %s --now cancels it\n"
			fmt.Fprintf(os.Stderr, format, name, name)
			return
		}
	}
}

// holderOf returns the holder of name in the store, and whether name is a partition of a group.
func holderOf(ctx context.Context, c *connection, name string) (h simba.Holder, isPartition bool, err error) {
	holders, err := queryHolders(ctx, c, []string{name})
	if err != nil {
		return h, false, exit.SignalOr(ctx, toUnavailable(err))
	}
	if h = holders[0]; !h.Held {
		return h, false, notHeld(ctx, c, name, "leads")
	}
	if l, ok := group.ParseName(name); ok && l.Role == group.RolePartition {
		g, err := groupOf(ctx, c, l.Group)
		if err != nil {
			return h, false, exit.SignalOr(ctx, toUnavailable(err))
		}
		isPartition = g != nil
	}
	return h, isPartition, nil
}

// activeProcessOf returns the active process if name is a crontab with --failover or one of its
// lines, and otherwise a holder that is not held. lookup is the error of holderOf.
func activeProcessOf(ctx context.Context, c *connection, name string, lookup error) (h simba.Holder, isLine bool) {
	if coded, ok := lookup.(*exit.Error); !ok || coded.Code != exit.NotLeading {
		return h, false // package jobs recognizes the run of an exclusive line
	}
	ctx, cancel := context.WithTimeout(ctx, connectTimeout)
	defer cancel()
	crontab := name
	if found, err := jobs.Lookup(ctx, c.Client, name); err == nil && found[0].Set != "" && found[0].Leader != "" {
		crontab, isLine = found[0].Set, true
	}
	if holders, err := c.Holders(ctx, cronnote.ActiveName(crontab)); err == nil {
		h = holders[0]
	}
	if isLine {
		h.Name = name
	}
	return h, isLine
}

// notHeld returns the error for a name that no process holds. verb says what a holder does.
func notHeld(ctx context.Context, c *connection, name, verb string) error {
	if g, err := groupOf(ctx, c, name); err == nil && g != nil {
		return exit.Usagef("%q is a group; name one of its partitions, such as %s:0; to hand over all partitions of a process, send it SIGTERM", name, name)
	}
	return exit.With(exit.NotLeading, fmt.Errorf("no process %s %q", verb, name))
}

// stepDownError adds the holder to the error of a request.
func stepDownError(err error, h simba.Holder) error {
	const advice = "end it with SIGTERM, or take the lease away with simba free"
	var notConfirmed *jobs.NotConfirmedError
	holder := fmt.Sprintf("%q is held by %s (session %s)", h.Name, listing.Printable(h.Label), h.Session)
	switch {
	case errors.As(err, &notConfirmed) && !errors.Is(err, simba.ErrUnknownOutcome):
		return exit.With(exit.NotLeading, fmt.Errorf("%s, which has not confirmed the request: it is frozen, or a lock; %s", holder, advice))
	case errors.Is(err, backend.ErrNoExtendedNotes), errors.Is(err, backend.ErrPermission):
		return exit.With(exit.NotLeading, fmt.Errorf("%s, which cannot be reached through the store: %w; %s", holder, withoutPrefix{err}, advice))
	}
	if coded, ok := err.(*exit.Error); ok {
		return exit.With(coded.Code, fmt.Errorf("%s: %w", holder, withoutPrefix{err}))
	}
	return fmt.Errorf("%s: %w", holder, withoutPrefix{err})
}
