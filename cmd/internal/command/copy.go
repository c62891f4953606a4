package command

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"strings"
	"time"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/cmd/internal/doctor"
	"github.com/simba-go/simba/cmd/internal/exit"
	"github.com/simba-go/simba/cmd/internal/human"
	"github.com/simba-go/simba/cmd/internal/stores"
	"github.com/simba-go/simba/schedule/jobs"
	"github.com/spf13/cobra"
)

// These details of a copy are left out of the help:
//   - The mark of an unfinished copy is set at the first missing record, and any copy that verifies
//     its records removes it. A copy that was refused, or had not read a record, leaves none.
//   - A dry run can compare nothing with a database that has no tables yet.
//   - The tokens in job records count even with --last-token.
//   - --raise-tokens needs no further permission. Raised tokens only count, so if a failover loses
//     five terms of a name, its next five tokens are repetitions.
//   - The tokens of ZooKeeper are the time of simba migrate plus the id of a transaction. So such a
//     target does not catch up, and each election moves such a source 72 minutes further ahead.

const copyHelp = `Copy all job records from the store to a different one, of any kind: completed
keys with the rest of their lifetimes, checkpoints, ticks, waiting retries,
pauses, requests, sets, crontabs and the calls that rate limits have counted. A
new SQLite file as the target is a backup.

Stop all processes that use the store, and run simba migrate for the target
first. simba copy changes no record of the source, and reads the result back. It
is safe to interrupt and to repeat. A target that has only a part of the records
is marked: simba doctor and simba jobs say so, and a copy from it is refused.
Use --dry-run while the service still runs, to see all refusals.

Do not reuse an unfinished target for a different source. If the source is gone,
the clients' error says how to accept the target. Copy from a replica only if it
has caught up. A service with only elections and locks has no records; simba
copy then exits with 66, and says whether its tokens allow the move.

Fencing tokens must go on growing, so simba copy takes a lease in each store and
compares their tokens, even with --dry-run. It waits for up to two minutes if
the target is behind. With --raise-tokens, it raises those of a SQLite,
PostgreSQL or MySQL target instead. Until the clock has caught up, that target
can be slower, and a failover that loses commits can repeat tokens.

To keep the target's password out of the command line, set ` + targetVar + `
instead of --to, or add password_file to the URL.

--json prints an object with the fields from, to, dry_run, records, kept_keys,
missing (the records that the target lacked) and written, and with raised_to if
tokens are raised.

Exit codes: 64 if both stores are the same, the source is incomplete, or the
target has different records; 66 if the source has no records; 69 if a store
fails, lacks its migration or has lower tokens; 75 if a process holds a lease.`

// targetVar has the default of --to.
const targetVar = "SIMBA_COPY_TO"

type copyFlags struct {
	to           string
	dryRun, json bool
	lastToken    uint64
	raiseTokens  bool
}

func (a *app) copyCommand() *cobra.Command {
	f := new(copyFlags)
	cmd := &cobra.Command{
		Use:     "copy --to URL",
		Short:   "Copy the job records to a different store",
		Long:    copyHelp,
		Example: "  simba copy --store sqlite:leases.db --to postgres://app@db/app\n  simba copy --to sqlite:backup.db",
		GroupID: groupMore,
		Args:    noArgs,
		RunE:    runE(func(ctx context.Context, _ []string) error { return a.copyRecords(ctx, f) }),
	}
	cmd.Flags().StringVar(&f.to, "to", "", "the `URL` of the target (default $"+targetVar+")")
	cmd.Flags().BoolVar(&f.dryRun, "dry-run", false, "make all checks, and write no record")
	cmd.Flags().BoolVar(&f.json, "json", false, "print a JSON object")
	cmd.Flags().Uint64Var(&f.lastToken, "last-token", 0, "the greatest `TOKEN` that the source has granted; without it, simba takes a new one there")
	cmd.Flags().BoolVar(&f.raiseTokens, "raise-tokens", false, "raise the target's tokens if they are behind; this cannot be undone")
	return cmd
}

func (a *app) copyRecords(ctx context.Context, f *copyFlags) error {
	from, to, err := a.copyLocations(f)
	if err != nil {
		return err
	}
	opening, cancel := context.WithTimeoutCause(ctx, connectTimeout, errConnectTimeout)
	defer cancel()
	source, isReadOnly, err := from.OpenSource(opening)
	if err != nil {
		return exit.SignalOr(ctx, openError("source", err))
	}
	defer source.Close()
	if isReadOnly && f.lastToken == 0 && !f.dryRun {
		const text = "the source: the server is read-only, so it grants no lease to compare its token; "
		return exit.With(exit.Unavailable, errors.New(text+lastTokenAdvice(ctx, source)))
	}
	if isReadOnly {
		a.global.logger().Warn("simba: the source is read-only; if it is a replica that lags, the copy lacks the latest records")
	}
	openTarget := to.Open
	if f.dryRun {
		openTarget = to.OpenForDryRun
	}
	target, err := openTarget(opening)
	if err != nil {
		return exit.SignalOr(ctx, openError("target", err))
	}
	defer target.Close()

	lease := from.LimitLease(to.LimitLease(a.global.lease))
	result, err := jobs.Copy(ctx, source, target, jobs.CopyOptions{
		DryRun: f.dryRun, LastToken: f.lastToken, RaiseTokens: f.raiseTokens, Progress: newCopyPrinter().print,
		Client: append(a.global.options(), simba.WithLease(lease)),
	})
	if err != nil {
		return failedCopy{f, source, result}.explain(ctx, err)
	}
	return f.writeResult(from.Kind, to.Kind, result)
}

func (a *app) copyLocations(f *copyFlags) (from, to stores.Location, err error) {
	url := cmp.Or(f.to, os.Getenv(targetVar))
	if url == "" {
		return from, to, exit.Usagef("the target is missing; add --to URL, or set %s", targetVar)
	}
	if to, err = stores.Parse(url); err != nil {
		return from, to, openError("target", exit.With(exit.Usage, err))
	}
	if to.Warning != "" {
		a.global.logger().Warn(to.Warning)
	}
	if from, err = a.selectedStore(); err == nil && (from.Private() || to.Private()) {
		err = errPrivate
	}
	return from, to, err
}

// openError says which of the two stores cannot be opened.
func openError(store string, err error) error {
	code := exit.From(toUnavailable(err)).Code
	return exit.With(code, fmt.Errorf("the %s: %s", store, strings.TrimPrefix(err.Error(), "simba: ")))
}

// copyPrinter prints the progress of a copy: each wait, and the state of long work every two seconds.
type copyPrinter struct {
	printed time.Time
	step    jobs.CopyStep
}

func newCopyPrinter() *copyPrinter { return &copyPrinter{printed: time.Now()} }

func (c *copyPrinter) print(p jobs.CopyProgress) {
	waits := p.Step == jobs.CopyAwaitsLease || p.Step == jobs.CopyAwaitsTokens
	isNew := p.Step != c.step
	c.step = p.Step
	switch {
	case waits && isNew:
		fmt.Fprintf(os.Stderr, "simba: %s, for about %s\n", p.Step, human.Duration(max(p.Wait.Round(time.Second), time.Second)))
	case waits, p.Done == 0, time.Since(c.printed) < 2*time.Second:
		return
	case p.Total == 0:
		fmt.Fprintf(os.Stderr, "simba: %s: %d records\n", p.Step, p.Done)
	default:
		fmt.Fprintf(os.Stderr, "simba: %s: %d of %d records\n", p.Step, p.Done, p.Total)
	}
	c.printed = time.Now()
}

type copyJSON struct {
	From     string `json:"from"`
	To       string `json:"to"`
	DryRun   bool   `json:"dry_run"`
	Records  int    `json:"records"`
	KeptKeys int    `json:"kept_keys"`
	Missing  int    `json:"missing"`
	Written  int    `json:"written"`
	RaisedTo uint64 `json:"raised_to,omitempty"`
}

func (f *copyFlags) writeResult(from, to string, r jobs.CopyResult) error {
	if r.Records == 0 {
		fmt.Fprintln(os.Stderr, "simba: warning: the source has no job records; if it should have some, check its URL and its namespace")
	}
	if r.RaisedTo != 0 && to != "sqlite" { // a file has no failover
		fmt.Fprintf(os.Stderr, "simba: warning: with raised tokens, until %s, %s\n", timeOfToken(r.RaisedTo), doctor.RaisedTokensRisk)
	}
	if f.json {
		return json.NewEncoder(os.Stdout).Encode(copyJSON{from, to, f.dryRun, r.Records, r.KeptKeys, r.Missing, r.Written, r.RaisedTo})
	}
	verb := "copied and verified the job records"
	next := "set " + storeVar + " to the target for all processes, and then start them; none may use the source any more"
	if to == "sqlite" {
		next = "keep the file as a backup, or " + next
	}
	if f.dryRun {
		verb = "would copy the job records"
		next = "no record was written; remove --dry-run to copy"
	}
	if r.Records == 0 {
		verb = "only the tokens move"
	}
	_, err := fmt.Printf("%s from %s to %s\n  records: %d\n  kept keys among them: %d\n  already in the target: %d\n",
		verb, from, to, r.Records, r.KeptKeys, r.Records-r.Missing)
	if r.RaisedTo != 0 && err == nil {
		_, err = fmt.Printf("  tokens continue above: %d\n  they are ahead of the clock until: %s\n", r.RaisedTo, timeOfToken(r.RaisedTo))
	}
	fmt.Fprintln(os.Stderr, "simba: "+next)
	return err
}
