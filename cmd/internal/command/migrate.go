package command

import (
	"context"
	"fmt"
	"os"
	"strings"

	"github.com/simba-go/simba/internal/redact"
	"github.com/spf13/cobra"
)

const migrateHelp = `Prepare a store for simba. If the store is ready, this changes nothing. It is
safe to run several simba migrate at the same time.

PostgreSQL and MySQL: create the tables of simba, or update them to the version
of this program. This needs a user that may create tables; processes that use
leases need fewer privileges. --print prints the SQL without connecting to the
database, for administrators who run it themselves.

Other servers, such as Redis: declare the namespace new, so that the first lock
does not have to wait. When a store sees a namespace for the first time, it
grants no leases in it for the duration of a lease (Redis: 15s, ZooKeeper: 17s),
because clients may still hold leases from another server. Run simba migrate
only if no client has used the namespace during that time.`

// tablesReady is the message of simba migrate for a database.
const tablesReady = "the tables are ready, in the version of this program"

func (a *app) migrateCommand() *cobra.Command {
	var print bool
	cmd := &cobra.Command{
		Use:     "migrate",
		Short:   "Prepare a store on a server",
		Long:    migrateHelp,
		Example: "  simba migrate --store postgres://admin@db/app\n  simba migrate --store mysql://db/app --print | mysql app\n  simba migrate --store redis://db",
		GroupID: groupMore,
		Args:    noArgs,
		RunE:    runE(func(ctx context.Context, _ []string) error { return a.migrate(ctx, print) }),
	}
	cmd.Flags().BoolVar(&print, "print", false, "print the SQL without running it")
	return cmd
}

func (a *app) migrate(ctx context.Context, print bool) error {
	s, url, err := a.selectedStore()
	if err != nil {
		return err
	}
	if s.migrate == nil {
		return usagef("%s: needs no preparation; simba migrate supports %s", s.name, strings.Join(migratableStores(), ", "))
	}
	if print && s.script == nil {
		return usagef("%s: has no SQL to print; remove --print", s.name)
	}
	if print {
		script, err := s.script(url)
		if err != nil {
			return err
		}
		fmt.Print(script)
		return nil
	}
	ctx, cancel := context.WithTimeoutCause(ctx, connectTimeout, errConnectTimeout)
	defer cancel()
	if err := s.migrate(ctx, url); err != nil {
		return signalOr(ctx, toUnavailable(redact.Error(err, url)))
	}
	fmt.Fprintln(os.Stderr, "simba: "+s.ready)
	return nil
}

// migratableStores returns the URLs of the stores that simba migrate supports.
func migratableStores() (usages []string) {
	for _, s := range schemes {
		if s.migrate != nil {
			usages = append(usages, s.usage)
		}
	}
	return usages
}
