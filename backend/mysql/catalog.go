package mysql

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"log/slog"
	"strings"

	"github.com/simba-go/simba/backend/internal/sqlstore"
)

// catalog is what a database contains, as far as the user may see it.
type catalog struct {
	format    sqlstore.Format
	mariaDB   bool
	objects   map[string]bool   // by the names of [sqlstore.Object]
	bodies    map[string]string // by procedure; empty if the user may not read it
	revisions map[string]int    // by procedure
	// Grants on single objects. Those on the whole database cover new objects anyway.
	tableGrants [][2]string // the privileges on simba_lease, each with its account
	callers     []string    // the accounts that may execute one of the procedures
	// hidesGrants says that the user cannot read the grants that replacing a procedure would delete.
	hidesGrants bool
}

const (
	ownTables     = ` WHERE table_schema = DATABASE() AND LEFT(table_name, 6) = 'simba_'`
	selectObjects = `SELECT CAST(CONCAT('table ', table_name) AS CHAR) AS name FROM information_schema.tables` + ownTables + `
	UNION SELECT CAST(CONCAT('column ', table_name, '.', column_name) AS CHAR) FROM information_schema.columns` + ownTables + `
	UNION SELECT CAST(CONCAT('index ', table_name, '.', index_name) AS CHAR) FROM information_schema.statistics` + ownTables + `
	UNION SELECT CAST(CONCAT('constraint ', constraint_name) AS CHAR) FROM information_schema.check_constraints
		WHERE constraint_schema = DATABASE() AND constraint_name = 'simba_token'`
	selectBodies = `SELECT routine_name, COALESCE(routine_definition, ''), routine_comment FROM information_schema.routines
	WHERE routine_schema = DATABASE() AND routine_type = 'PROCEDURE' AND LEFT(routine_name, 6) = 'simba_'`
	// In MariaDB, an account without a host is a role.
	account           = `CONCAT(QUOTE(user), IF(host = '', '', CONCAT('@', QUOTE(host))))`
	selectTableGrants = `SELECT p.name, ` + account + ` FROM mysql.tables_priv
	JOIN (SELECT 'Select' AS name UNION SELECT 'Insert' UNION SELECT 'Update' UNION SELECT 'Delete') p
	WHERE db = DATABASE() AND table_name = 'simba_lease' AND FIND_IN_SET(p.name, CAST(table_priv AS CHAR))`
	selectCallers = `SELECT DISTINCT ` + account + ` AS account FROM mysql.procs_priv WHERE db = DATABASE()
	AND LEFT(routine_name, 6) = 'simba_' AND FIND_IN_SET('Execute', proc_priv) AND CONCAT(user, '@', host) <> CURRENT_USER()`
)

// forEachRow runs a query, and calls f after it has read a row into columns.
func forEachRow(ctx context.Context, conn *sql.Conn, query string, f func(), columns ...any) error {
	_, err := scanAll(ctx, conn, func(_ int, row sqlstore.Row) error {
		err := row.Scan(columns...)
		if err == nil {
			f()
		}
		return err
	}, query)
	return explain(err)
}

func readCatalog(ctx context.Context, conn *sql.Conn) (*catalog, error) {
	c := &catalog{objects: make(map[string]bool), bodies: make(map[string]string), revisions: make(map[string]int)}
	var a, b, comment string
	var n int
	for _, q := range []struct {
		query   string
		columns []any
		ignore  error
		row     func()
	}{
		{"SELECT VERSION()", []any{&a}, nil, func() { c.mariaDB = strings.Contains(a, "MariaDB") }},
		{selectObjects, []any{&a}, nil, func() { c.objects[a] = true }},
		// If a GRANT follows a body with a label, MySQL stores the semicolon between them too.
		{selectBodies, []any{&a, &b, &comment}, nil, func() { c.bodies[a], c.revisions[a] = strings.TrimSuffix(b, ";"), revisionOf(comment) }},
		{"SELECT version, " + selectComment + " FROM simba_version", []any{&n, &a}, ErrNoSchema, func() { c.format = sqlstore.ParseFormat(n, a) }},
		{"SELECT id FROM simba_floor", []any{&n}, ErrNoSchema, func() { c.objects["row of simba_floor"] = true }},
		{selectTableGrants, []any{&a, &b}, ErrPrivilege, func() { c.tableGrants = append(c.tableGrants, [2]string{a, b}) }},
	} {
		if err := forEachRow(ctx, conn, q.query, q.row, q.columns...); err != nil && !errors.Is(err, q.ignore) {
			return nil, err
		}
	}
	if c.objects["table simba_origin"] { // a user with grants on single tables may not see it
		err := forEachRow(ctx, conn, "SELECT id FROM simba_origin", func() { c.objects["row of simba_origin"] = true }, &n)
		if err != nil {
			return nil, err
		}
	}
	return c, c.readCallers(ctx, conn)
}

func (c *catalog) readCallers(ctx context.Context, conn *sql.Conn) error {
	var caller string
	err := forEachRow(ctx, conn, selectCallers, func() { c.callers = append(c.callers, caller) }, &caller)
	switch {
	case !errors.Is(err, ErrPrivilege):
		return err
	case c.mariaDB:
		return nil
	}
	// With this setting, which is the default, DROP PROCEDURE deletes the grants of all accounts.
	return conn.QueryRowContext(ctx, "SELECT @@automatic_sp_privileges").Scan(&c.hidesGrants)
}

// differs reports whether the database has a different procedure with the name of p.
func (c *catalog) differs(p procedure) bool {
	body, exists := c.bodies[p.name]
	if exists && body == "" {
		return c.format.Version != Version || c.format.Revision < revisionOf(p.sql)
	}
	return exists && !sqlstore.SameCode(body, p.body)
}

// keepsProcedures reports whether a migration leaves procedures that differ as they are. Those of
// the same version are usable, and running processes may depend on their grants.
func (c *catalog) keepsProcedures() bool { return c.hidesGrants && c.format.Version == Version }

// keeps reports whether the database has an outdated procedure that the plan does not replace.
func (c *catalog) keeps(p procedure) bool {
	if c.differs(p) {
		return c.keepsProcedures()
	}
	body, exists := c.bodies[p.name]
	return exists && body == "" && c.revisions[p.name] < revisionOf(p.sql)
}

// skipped describes the steps that the plan leaves out.
func (c *catalog) skipped() (steps []string) {
	for _, p := range procedures() {
		if c.keeps(p) {
			steps = append(steps, "replace the procedure "+p.name)
		}
	}
	return steps
}

// warnOfGrants logs what a migration cannot do, because it cannot read the grants or the code.
func (c *catalog) warnOfGrants(log *slog.Logger) {
	var names []string
	for _, p := range procedures() {
		if c.differs(p) || c.keeps(p) {
			names = append(names, p.name)
		}
	}
	switch {
	case len(names) == 0:
	case c.keepsProcedures():
		log.Warn("simba: mysql: some procedures are usable, but lack the latest corrections: replacing them would "+
			"delete their grants, which this user cannot read; run simba migrate as root, or, if all grants are "+
			"on the whole database, the SQL of simba migrate --print", "procedures", names)
	case c.hidesGrants:
		log.Warn("simba: mysql: replacing procedures deletes their grants, which this user cannot read; "+
			"if you have grants on single procedures, repeat them", "procedures", names)
	case len(c.skipped()) > 0:
		log.Warn("simba: mysql: some procedures are usable, but lack the latest corrections; run simba migrate as root", "procedures", names)
	}
}

// isNewer reports whether a newer program has migrated the tables.
func (c *catalog) isNewer() bool {
	return c.format.Excludes(format) || c.format.Revision > format.Revision
}

func (c *catalog) isOlderVersion() bool { return c.format.Version > 0 && c.format.Version < Version }

// plan returns the steps that bring the database to the format of this package. The format is
// recorded last, so the next migration completes one that was interrupted.
func (c *catalog) plan() (plan sqlstore.Plan) {
	if c.format.Version == 1 {
		plan.Add("keep programs of version 1 from starting", setVersion(2)...)
	}
	for _, object := range tables() {
		if !c.objects[object.Name] {
			plan.Add("create the "+object.Name, c.createObject(object)...)
		}
	}
	for _, p := range procedures() {
		switch _, exists := c.bodies[p.name]; {
		case !exists:
			plan.Add("create the procedure "+p.name, c.withGrants(p, p.sql)...)
		case c.differs(p) && !c.keepsProcedures():
			plan.Add("replace the procedure "+p.name, c.replaceProcedure(p)...)
		}
	}
	if _, exists := c.bodies[retiredProcedure]; exists {
		plan.Add(removeRetired, "DROP PROCEDURE "+retiredProcedure)
	}
	if c.format.Version != Version {
		plan.Add(fmt.Sprint("record version ", Version), setVersion(Version)...)
	}
	if c.format.Revision != format.Revision {
		plan.Add(fmt.Sprint("record revision ", format.Revision), waitBriefly, setRevision)
	}
	return plan
}

// waitBriefly precedes a change of a table that new sessions read. While the change waits behind a
// backup, they wait behind it, so it must give up before they do. MySQL allows no shorter time.
const waitBriefly = "SET lock_wait_timeout = 1"

// addMarker is the text of the step that lets clients notice each restore; see withhold.go.
const addMarker = "create the column simba_origin.marker"

// removeRetired is the text of the one step on which no client depends.
const removeRetired = "remove the procedure " + retiredProcedure

func (c *catalog) createObject(object sqlstore.Object) []string {
	if "create the "+object.Name == addMarker {
		return []string{waitBriefly, object.SQL, "SET lock_wait_timeout = " + seconds(lockTimeout)}
	}
	statements := []string{object.SQL}
	if table, ok := strings.CutPrefix(object.Name, "table "); ok {
		for _, grant := range c.tableGrants {
			statements = append(statements, fmt.Sprintf("GRANT %s ON %s TO %s", grant[0], table, grant[1]))
		}
	}
	return statements
}

// withGrants appends the grants on a procedure to the statements that create it. They give no
// account more power, because the procedures run with the privileges of the caller.
func (c *catalog) withGrants(p procedure, statements ...string) []string {
	for _, caller := range c.callers {
		statements = append(statements, "GRANT EXECUTE ON PROCEDURE "+p.name+" TO "+caller)
	}
	return statements
}

func (c *catalog) replaceProcedure(p procedure) []string {
	if c.mariaDB { // one step, which keeps the grants
		return []string{strings.Replace(p.sql, "CREATE", "CREATE OR REPLACE", 1)}
	}
	// A trial under another name shows that the user can restore what it drops.
	const dropTrial = "DROP PROCEDURE IF EXISTS simba_upgrade"
	trial := c.withGrants(procedure{name: "simba_upgrade"}, dropTrial, strings.Replace(p.sql, p.name, "simba_upgrade", 1))
	return c.withGrants(p, append(trial, dropTrial, "DROP PROCEDURE "+p.name, p.sql)...)
}
