package command

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"time"

	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/cmd/internal/doctor"
	"github.com/simba-go/simba/cmd/internal/exit"
	"github.com/simba-go/simba/cmd/internal/human"
	"github.com/simba-go/simba/cmd/internal/stores"
	"github.com/spf13/cobra"
)

const doctorHelp = `Check the store: its configuration, the rights of the user, how long calls take,
how fast waiting clients learn of a release, the clocks, and whether --lease
suits all that. Each check is ok, a warning, or a problem with what to do.

A problem means that the store is unusable or unsafe, and a warning that a fault
has worse effects than necessary. The check lease recommends the shortest
--lease that survives a lost renewal and a freeze of one second. For longer
freezes, add three times their length.

It is safe in production: it makes some 200 short calls within a few seconds, and
uses only a lease and a job record of its own, named simba-doctor-N in the
namespace of the URL, which it removes. Like any client, it removes expired keys.

--json prints an array of objects with the fields check, status, text and advice.
If there is a problem, simba exits with 69.`

func (a *app) doctorCommand() *cobra.Command {
	var asJSON bool
	cmd := &cobra.Command{
		Use:               "doctor",
		Short:             "Check the store, and recommend a lease duration",
		Long:              doctorHelp,
		Example:           "  simba doctor --store redis://db\n  simba doctor --lease 5s",
		GroupID:           groupInspect,
		Args:              noArgs,
		ValidArgsFunction: cobra.NoFileCompletions,
		RunE: runE(func(ctx context.Context, _ []string) error {
			return a.doctor(ctx, asJSON)
		}),
	}
	cmd.Flags().BoolVar(&asJSON, "json", false, "print a JSON array")
	return cmd
}

func (a *app) doctor(ctx context.Context, asJSON bool) error {
	l, err := a.selectedStore()
	if err != nil {
		return err
	}
	slog.SetDefault(slog.New(slog.DiscardHandler)) // the report has what a store would log
	r := &doctor.Report{}
	if !asJSON {
		r.Output = os.Stdout
	}
	if err := a.examineStore(ctx, l, r); err != nil {
		if ctx.Err() != nil {
			return exit.SignalOr(ctx, err)
		}
		if errors.Is(err, backend.ErrURL) {
			return exit.With(exit.Usage, err)
		}
		r.Add(backend.Finding{Check: "store", Status: backend.Problem, Text: oneLine(l.OpeningError(err))})
	}
	if asJSON {
		if err := r.WriteJSON(os.Stdout); err != nil {
			return err
		}
	}
	if r.Problems > 0 {
		return exit.With(exit.Unavailable, nil)
	}
	return nil
}

// examineStore opens the store and adds the result of each check to the report. An error means that the other checks cannot be made.
func (a *app) examineStore(ctx context.Context, l stores.Location, r *doctor.Report) (err error) {
	openCtx, cancel := context.WithTimeoutCause(ctx, connectTimeout, errConnectTimeout)
	defer cancel()
	begun := time.Now()
	store, err := l.OpenExisting(openCtx)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, store.Close()) }()
	r.OK("connection", "opened in %s", human.Duration(time.Since(begun)))
	driver, ok := store.(backend.Driver)
	if !ok {
		return fmt.Errorf("the store %T cannot be checked", store)
	}
	if l.Private() {
		r.Add(backend.Finding{Check: "store", Status: backend.Warning, Text: "memory: exists in this process only", Advice: "use sqlite:PATH"})
	}
	err = doctor.Examine(ctx, driver, a.global.params(), r)
	doctor.CheckMigration(ctx, l.Migrate, err, r)
	return err
}
