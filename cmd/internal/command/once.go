package command

import (
	"context"
	"fmt"
	"time"

	"github.com/simba-go/simba"
	"github.com/spf13/cobra"
)

const onceHelp = `Run CMD unless it has succeeded for this key, on any machine. Callers that come
during a run wait for it. If the key is complete, simba exits with 0, or with
--skipped-code, without running CMD. If CMD fails, or simba has to stop it, the
key stays open for the next caller. Give exactly one of:

  --key KEY  any text, such as the id of a batch
  --per 24h  the current period, for the same crontab line on many machines

Periods start at midnight UTC, or in --tz, and weeks on Monday. For clocks that
are behind, the last 30s of a period (at most a quarter) count as the next one.

A crash between the end of CMD and its record runs CMD again: use SIMBA_KEY as
its idempotency key. simba exits with 69 or 76 if it cannot confirm the record.
The last 5,000 keys of NAME are kept, for at least a year.

` + stopHelp

const onceExamples = `  simba once billing --key 2027-01 -- ./settle.sh
  simba once backup --per 24h --tz Europe/Berlin -- ./backup.sh`

type onceFlags struct {
	key, zone    string
	per, timeout duration
	skippedCode  int
	grace        nonNegative
	given        func(flag string) bool
}

func (a *app) onceCommand() *cobra.Command {
	f := &onceFlags{grace: defaultGrace}
	cmd := &cobra.Command{
		Use:               "once NAME [flags] -- CMD ARG...",
		Short:             "Run CMD unless it has succeeded for a key or period",
		Long:              onceHelp,
		Example:           onceExamples,
		GroupID:           groupRun,
		Annotations:       cmdAnnotations,
		Args:              nameAndCommand,
		ValidArgsFunction: completeCommand,
		RunE: runE(func(ctx context.Context, args []string) error {
			return a.once(ctx, args[0], args[1:], f)
		}),
	}
	f.given = cmd.Flags().Changed
	cmd.Flags().SortFlags = false
	cmd.Flags().StringVar(&f.key, "key", "", "the `KEY` of the work")
	cmd.Flags().Var(&f.per, "per", "derive the key from a period of this length")
	cmd.Flags().StringVar(&f.zone, "tz", "", "time `ZONE` of a period of whole days (default UTC)")
	cmd.Flags().Var(&f.timeout, "timeout", "how long to wait for other callers (default no limit)")
	cmd.Flags().IntVar(&f.skippedCode, "skipped-code", 0, "exit with `N` if the key was already complete")
	cmd.Flags().Var(&f.grace, "grace", graceUsage)
	return cmd
}

// keyAt returns the key that the flags describe, or a usage error.
func (f *onceFlags) keyAt(now time.Time) (string, error) {
	per := time.Duration(f.per)
	switch {
	case f.given("key") == f.given("per"):
		return "", usagef("give exactly one of --key and --per")
	case f.given("timeout") && f.timeout <= 0:
		return "", usagef("--timeout: want more than zero")
	case f.skippedCode < 0 || f.skippedCode > 255:
		return "", usagef("--skipped-code: invalid value %d: want 0 to 255", f.skippedCode)
	case f.given("tz") && (per == 0 || per%(24*time.Hour) != 0):
		return "", usagef("--tz applies to --per with whole days only, such as 24h; remove it")
	case f.given("key") && (f.key == "" || len(f.key) > simba.MaxKey):
		return "", usagef("--key has %d bytes; want 1 to %d", len(f.key), simba.MaxKey)
	case f.given("key"):
		return f.key, nil
	case per < time.Second:
		return "", usagef("--per: invalid value %v: want at least 1s", per)
	}
	zone, err := time.LoadLocation(f.zone)
	if err != nil || zone == time.Local || f.zone == "localtime" {
		return "", usagef("--tz: invalid time zone %.64q: want a name such as Europe/Berlin or UTC", f.zone)
	}
	return periodKey(now.In(zone), per), nil
}

// periodKey names the period of now by its local start. Jobs start on the boundary of a period, so
// the key changes a little earlier, in the middle of a minute, when cron starts nothing.
func periodKey(now time.Time, period time.Duration) string {
	now = now.Add(min(30*time.Second, period/4))
	_, offset := now.Zone()
	start := now.UTC().Add(time.Duration(offset) * time.Second).Truncate(period)
	return start.Format("2006-01-02T15:04:05") + "_" + period.String()
}

func (a *app) once(ctx context.Context, name string, cmd []string, f *onceFlags) error {
	key, err := f.keyAt(time.Now())
	if err != nil {
		return err
	}
	c, err := a.connectToRun(ctx, cmd)
	if err != nil {
		return err
	}
	r := newCmdRunner(cmd, time.Duration(f.grace.duration), a.signals, c)
	waiting, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	stopTimer := func() bool { return true }
	if timeout := time.Duration(f.timeout); timeout > 0 {
		stopTimer = time.AfterFunc(timeout, func() { cancel(fmt.Errorf("timed out after %v", timeout)) }).Stop
	}
	log := a.global.logger().With("name", name, "key", key)
	progress := time.AfterFunc(2*time.Second, func() { log.Info("simba: waiting for another caller, or for the store") })
	ran, err := c.Once(waiting, name, key, func(ctx context.Context, t *simba.Term) error {
		stopTimer()
		progress.Stop()
		return unfinished(ctx, r.run(ctx, t, "SIMBA_KEY="+key))
	})
	progress.Stop()
	if closing := c.disconnect(a.signals); closing != nil {
		log.Warn("simba: the session was not closed, and its leases remain held until it expires", "err", closing)
	}
	switch {
	case err != nil:
		return asStoreError(err)
	case ran:
		return nil
	}
	log.Info("simba: the key is complete, so CMD does not run")
	return &exitError{f.skippedCode, nil}
}

// unfinished returns nil only if CMD has done its work. Many programs exit with 0 after SIGTERM,
// so that code does not count if simba has stopped CMD.
func unfinished(ctx context.Context, o outcome) error {
	if o.handover {
		return fmt.Errorf("CMD was stopped: %w", context.Cause(ctx))
	}
	return o.error()
}
