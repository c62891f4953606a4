package doctor

import (
	"context"
	"errors"
	"strings"

	"github.com/simba-go/simba/backend"
)

const (
	cannotTell       = "cannot tell whether the store is up to date: "
	askAdministrator = "run simba migrate --dry-run as an administrator"
)

// MigrateFunc migrates a store.
type MigrateFunc func(context.Context, backend.MigrateOptions) (backend.Migration, error)

// CheckMigration adds to the report whether simba migrate has anything to do. It changes nothing.
// examined is the result of [Examine].
func CheckMigration(ctx context.Context, migrate MigrateFunc, examined error, report *Report) {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	f := backend.Finding{Check: "migration", Status: backend.Warning}
	switch m, err := migrate(ctx, backend.MigrateOptions{DryRun: true}); {
	case err != nil:
		f.Text, f.Advice = cannotTell+err.Error(), askAdministrator
	case len(m.Steps) > 0 && errors.Is(examined, backend.ErrPermission):
		// MySQL and MariaDB hide the procedures that a user may not call, so these seem to be missing.
		f.Text, f.Advice = cannotTell+"this user lacks a privilege, and may not see all of it", askAdministrator
	case len(m.Steps) > 0:
		f.Text, f.Advice = "simba migrate would "+strings.Join(m.Steps, "; "), "see simba migrate --help, and run it"
	case len(m.Skipped) > 0:
		f.Text, f.Advice = "this user cannot "+strings.Join(m.Skipped, "; "), "run simba migrate as an administrator"
	default:
		f.Status, f.Text = backend.OK, "the store is up to date"
	}
	report.Add(f)
}
