package command

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"time"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/cmd/internal/exit"
	"github.com/simba-go/simba/cmd/internal/human"
	"github.com/simba-go/simba/internal/ratelimit"
	"github.com/spf13/cobra"
)

const rateHelp = `Wait for a turn within the rate limit NAME, and exit with 0. Put your command
after it, with &&.

Each key may have --burst calls at the same time, and regains --calls of them
in the time --per. All machines share that limit, also with Go programs that
use the same NAME. A turn holds no lease, and counts even if your command fails.

--timeout limits the wait, and with 0 simba tries once. If the next turn is
later than that, simba exits as soon as it knows, and says when to retry.

--weight counts several calls, all or none. --show prints the calls that the
key has left, and --reset gives it its whole burst again. Both need the same
--calls, --per and --burst as the calls, because each --per is a separate limit.

ZooKeeper, etcd, Kubernetes, NATS and S3 may grant no turn for about one lease
duration while they are new. simba waits for that, even beyond --timeout.

--json prints an object with the fields remaining and reset_after_seconds.`

const rateExitCodes = `Exit codes:
  0      the call has its turn, or the key is shown or reset
  64     the command line is wrong, or no store is set
  69     the store is unavailable, or has not decided in time
  70     simba itself failed
  75     the key has no turn within --timeout
  128+N  simba was ended by signal N`

const rateExamples = `  simba rate vendor --calls 10 --per 1s --burst 5 && ./ask.sh
  simba rate mail --key "$SENDER" --calls 100 --per 1d --burst 20 --timeout 0
  simba rate mail --key "$SENDER" --calls 100 --per 1d --burst 20 --show`

type rateFlags struct {
	calls, burst      int
	per               duration
	key               string
	timeout           nonNegative
	bounded           bool // the user has set --timeout
	weight            int
	show, reset, json bool
}

func (a *app) rateCommand() *cobra.Command {
	f := &rateFlags{}
	cmd := &cobra.Command{
		Use:               "rate NAME --calls N --per DURATION --burst N",
		Short:             "Wait for a turn within a rate limit",
		Long:              rateHelp,
		Example:           rateExamples,
		GroupID:           groupMore,
		Annotations:       map[string]string{endOfHelp: rateExitCodes},
		Args:              rateArgs,
		ValidArgsFunction: cobra.NoFileCompletions,
	}
	flags := cmd.Flags()
	flags.SortFlags = false
	flags.IntVar(&f.calls, "calls", 0, "allow `N` calls in the time --per (required)")
	flags.Var(&f.per, "per", "the time for --calls (required)")
	flags.IntVar(&f.burst, "burst", 0, "allow `N` calls at the same time (required)")
	flags.StringVar(&f.key, "key", "", "any `TEXT`; each has its own limit")
	flags.Var(&f.timeout, "timeout", "how long to wait for the turn, 0 to try once (default no limit)")
	flags.IntVar(&f.weight, "weight", 1, "count `N` calls")
	flags.BoolVar(&f.show, "show", false, "print the calls that the key has left, and count none")
	flags.BoolVar(&f.reset, "reset", false, "give the key its whole burst again")
	flags.BoolVar(&f.json, "json", false, "print the result of --show as JSON")
	cmd.RunE = runE(func(ctx context.Context, args []string) error {
		if !flags.Changed("calls") || !flags.Changed("per") || !flags.Changed("burst") {
			return exit.Usagef("simba rate needs --calls, --per and --burst, such as --calls 10 --per 1s --burst 5")
		}
		if _, err := ratelimit.NewRate(f.calls, time.Duration(f.per), f.burst); err != nil {
			return exit.Usagef("a rate limit cannot have %w", err)
		}
		switch {
		case f.show && f.reset, (f.show || f.reset) && flags.Changed("weight"):
			return exit.Usagef("use only one of --weight, --show and --reset")
		case f.json && !f.show:
			return exit.Usagef("--json needs --show")
		case f.weight < 1 || f.weight > f.burst:
			return exit.Usagef("invalid --weight %d: want 1 to the burst of %d", f.weight, f.burst)
		}
		f.bounded = flags.Changed("timeout")
		return a.rate(ctx, args[0], f)
	})
	return cmd
}

func rateArgs(cmd *cobra.Command, args []string) error {
	if dash := cmd.ArgsLenAtDash(); dash > 0 && dash < len(args) {
		return exit.Usagef("simba rate runs no command; put it after && instead of --")
	}
	return oneName(cmd, args)
}

func (a *app) rate(ctx context.Context, name string, f *rateFlags) error {
	c, err := a.connect(ctx, connectOptions{startTimeout: time.Duration(f.timeout.duration)})
	if err != nil {
		return err
	}
	defer a.handOver(c, name)
	if c.location.Private() {
		return errPrivate
	}
	limiter := c.Limiter(name, f.calls, time.Duration(f.per), f.burst)
	switch err := outlastWithholding(ctx, func() error { return f.use(ctx, c, limiter, a.global.logger()) }); {
	case err == nil:
		return nil
	case errors.Is(err, simba.ErrRateLimited):
		return exit.With(exit.NotAcquired, err)
	case errors.As(err, new(*simba.NameError)): // only the client knows the reserved names
		return err
	default: // even a held key, because scripts take 75 to mean that the rate is used up
		return exit.SignalOr(ctx, exit.With(exit.Unavailable, err))
	}
}

// use does with the key what the flags ask for.
func (f *rateFlags) use(ctx context.Context, c *connection, limiter *simba.Limiter, log *slog.Logger) error {
	switch {
	case f.reset:
		return f.resetKey(ctx, limiter, log)
	case f.show:
		quota, err := limiter.AllowN(ctx, f.key, 0)
		if err != nil {
			return err
		}
		return f.print(quota)
	}
	return f.takeTurn(ctx, c, limiter)
}

// resetKey warns if there is nothing to reset, because a wrong name, key or period has no other sign.
func (f *rateFlags) resetKey(ctx context.Context, limiter *simba.Limiter, log *slog.Logger) error {
	if quota, err := limiter.AllowN(ctx, f.key, 0); err == nil && quota.ResetAfter == 0 {
		log.Warn("simba: the key has its whole burst already; if it is blocked, check the name, --key and --per")
	}
	return limiter.Reset(ctx, f.key)
}

type quotaJSON struct {
	Remaining  int     `json:"remaining"`
	ResetAfter float64 `json:"reset_after_seconds"`
}

func (f *rateFlags) print(q simba.Quota) error {
	if f.json {
		return json.NewEncoder(os.Stdout).Encode(quotaJSON{q.Remaining, q.ResetAfter.Seconds()})
	}
	text := fmt.Sprintf("%d of %d calls left", q.Remaining, f.burst)
	if q.ResetAfter > 0 {
		text += ", and all again in " + human.Duration(q.ResetAfter)
	}
	_, err := fmt.Println(text)
	return err
}

func (f *rateFlags) takeTurn(ctx context.Context, c *connection, limiter *simba.Limiter) error {
	if !f.bounded {
		return limiter.WaitN(ctx, f.key, f.weight)
	}
	waiting, cancel := context.WithTimeout(ctx, c.leftOf(time.Duration(f.timeout.duration)))
	defer cancel()
	if err := limiter.WaitN(waiting, f.key, f.weight); !errors.Is(err, context.DeadlineExceeded) {
		return err
	}
	// The time was too short for an answer, and only an answer tells a used rate from a failing store.
	_, err := limiter.AllowN(ctx, f.key, f.weight)
	return err
}
