package command

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strings"
	"time"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/cmd/internal/exit"
	"github.com/simba-go/simba/schedule/jobs"
)

// failedCopy turns the error of [jobs.Copy] into that of the command.
type failedCopy struct {
	*copyFlags
	source simba.Store
	result jobs.CopyResult
}

// explain adds the remedies to err. A dry run can have several refusals: explain then returns the
// last, prints the others, and takes the exit code from the first.
func (f failedCopy) explain(ctx context.Context, err error) error {
	if stopped, ok := errors.AsType[*exit.SignalError](context.Cause(ctx)); ok {
		if f.dryRun {
			return stopped
		}
		return exit.With(stopped.Code(), errors.New(f.incomplete()))
	}
	refusals := []error{err}
	if several, ok := errors.AsType[*jobs.DryRunError](err); ok {
		refusals = several.Refusals
	}
	last := len(refusals) - 1
	for _, refusal := range refusals[:last] {
		fmt.Fprintln(os.Stderr, "simba: "+oneLine(f.withRemedies(ctx, refusal)))
	}
	return exit.With(copyExitCode(refusals[0]), f.withRemedies(ctx, refusals[last]))
}

func (f failedCopy) withRemedies(ctx context.Context, err error) error {
	parts := append([]string{err.Error()}, f.remedies(ctx, err)...)
	return errors.New(strings.Join(parts, "; "))
}

func copyExitCode(err error) int {
	switch {
	case errors.Is(err, jobs.ErrNotFound):
		return exit.NotFound
	case errors.Is(err, jobs.ErrInvalid):
		return exit.Usage
	case errors.Is(err, jobs.ErrBusy):
		return exit.NotAcquired
	}
	return exit.Unavailable
}

// remedies returns what the text of err lacks for a user of the command.
func (f failedCopy) remedies(ctx context.Context, err error) []string {
	if behind, ok := errors.AsType[*jobs.TokenError](err); ok {
		return f.tokenRemedies(behind)
	}
	switch {
	case errors.Is(err, jobs.ErrNoSourceToken):
		return []string{"if the source is full or you may only read it, " + lastTokenAdvice(ctx, f.source)}
	case f.dryRun, !f.result.Unfinished:
		return nil
	case errors.Is(err, jobs.ErrCopyDiffers), errors.Is(err, jobs.ErrInvalid):
		return []string{"this target is incomplete, so do not use it"}
	case errors.Is(err, jobs.ErrBusy):
		return []string{"the copy is incomplete, so do not use the target yet; stop that process, and copy again: " +
			"to a new namespace or file if it has changed records"}
	}
	return []string{f.incomplete()}
}

func (f failedCopy) incomplete() string {
	var count string
	if f.result.Written > 0 {
		count = fmt.Sprintf(" (%d of %d records)", f.result.Written, f.result.Missing)
	}
	return "the copy is incomplete" + count + ", so do not use the target yet; the same command continues it"
}

func (f failedCopy) tokenRemedies(behind *jobs.TokenError) (lines []string) {
	if behind.CanRaise {
		lines = append(lines, "to move without waiting, add --raise-tokens (simba help copy says what that costs)")
	}
	condition := fmt.Sprintf("your resources have seen no token above %d", behind.Target)
	isTime := backend.TokensAreTimes(f.source) && !backend.GrantedAt(behind.Source, time.Now()).IsZero()
	if behind.StandsStill && isTime {
		condition = "the service had stopped before " + timeOfToken(behind.Target)
	}
	if !behind.Recorded {
		lines = append(lines, fmt.Sprintf("if %s, add --last-token %d", condition, behind.Target))
	}
	return lines
}

// lastTokenAdvice is for a source that grants no lease. A SQL store can show the value.
func lastTokenAdvice(ctx context.Context, source simba.Store) string {
	const advice = "stop the service, and add --last-token"
	if store, ok := source.(backend.TokenRaiser); ok {
		ctx, cancel := context.WithTimeout(ctx, time.Second)
		defer cancel()
		if token, err := store.GreatestToken(ctx); err == nil {
			return fmt.Sprintf("%s %d, which is its greatest token now", advice, max(token, 1))
		}
	}
	return advice + " with the greatest token that your resources have seen"
}

func timeOfToken(token uint64) string {
	return time.UnixMicro(int64(token)).Format("2006-01-02 15:04:05 MST")
}
