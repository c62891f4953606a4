package postgres

import (
	"context"
	"errors"
	"fmt"

	"github.com/simba-go/simba/backend/internal/sqlstore"
)

// selectOtherOwner returns the owner of the tables in the schema $1, or no row if the user has that
// role's privileges. It needs no privilege on the schema.
const selectOtherOwner = `SELECT pg_catalog.pg_get_userbyid(relowner)::text
	FROM pg_catalog.pg_class JOIN pg_catalog.pg_namespace s ON s.oid = relnamespace
	WHERE nspname = $1 AND relname = 'version' AND NOT pg_catalog.pg_has_role(relowner, 'USAGE')`

// withOwner adds the owner of the tables to an error about a privilege. With a migration at each
// start, the owner is the first login, which the operator may not expect.
func withOwner(err error, owner string) error {
	if owner == "" || !errors.Is(explain(err), ErrPrivilege) {
		return err
	}
	return fmt.Errorf("%w; the tables belong to %q; if your logins change, "+
		"give the tables to a role that they share, and add role=NAME to the URL; "+
		"for the steps, and for PgBouncer, see docs/backends/postgres.md", err, owner)
}

// lookUpOwner is [withOwner] for a caller that has not read the catalog.
func (s *Store) lookUpOwner(ctx context.Context, err error) error {
	if !errors.Is(explain(err), ErrPrivilege) {
		return err
	}
	var owner string
	scan := func(row sqlstore.Row) error { return row.Scan(&owner) }
	_ = s.mainPool.query(ctx, false, scan, selectOtherOwner, s.options.schema()) // err matters more
	return withOwner(err, owner)
}
