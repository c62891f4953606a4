package sqlite

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/backend/internal/sqlstore"
)

// MigrateURL compares the file at a URL with the format of this package, and creates what is
// missing, in one transaction. See [OpenURL] for the URL. Several processes may call it at the same
// time, while others hold leases.
//
// It leaves the file of a newer program as it is. The error matches [ErrVersion] if this program
// cannot use that file, or if processes that need an older format are running.
//
// A program may call it at each start.
func MigrateURL(ctx context.Context, url string, options backend.MigrateOptions) (backend.Migration, error) {
	path, err := parseURL(url)
	if err == nil {
		path, err = resolve(path)
	}
	if err != nil {
		return backend.Migration{}, err
	}
	env, err := realEnvironment()
	if err != nil {
		return backend.Migration{}, err
	}
	s := &Store{path: path, environment: env, lifetime: context.Background()}
	plan, err := s.migrateFile(ctx, options.DryRun)
	if err != nil {
		return backend.Migration{}, s.wrapErr(err)
	}
	return plan.Migration(), nil
}

func (s *Store) migrateFile(ctx context.Context, dryRun bool) (plan sqlstore.Plan, err error) {
	info, err := s.checkPath()
	switch {
	case err != nil:
		return nil, err
	case dryRun && info == nil:
		return planFor(fileFormat{}, nil), nil
	case dryRun:
		err = s.readOnce(ctx, func(c *conn) (err error) {
			plan, err = s.plan(c)
			return err
		})
		return plan, err
	}
	c, err := dial(s.path, "rwc")
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, c.close()) }()
	if _, err := s.adopt(ctx, c); err != nil {
		return nil, err
	}
	// Without the lock, a different migration can cause an error, so only an empty plan counts.
	if plan, err := s.plan(c); err == nil && len(plan) == 0 {
		return nil, nil
	}
	return s.migrate(ctx, c)
}

// migrate makes and runs the plan under the write lock. After an error, the caller closes the
// connection, which rolls the transaction back.
func (s *Store) migrate(ctx context.Context, c *conn) (sqlstore.Plan, error) {
	if err := s.retry(ctx, func() error { return c.run("BEGIN IMMEDIATE") }); err != nil {
		return nil, err
	}
	plan, err := s.upgrade(c)
	if err != nil {
		return nil, err
	}
	return plan, c.run("COMMIT")
}

// upgrade makes and runs the plan in the caller's transaction.
func (s *Store) upgrade(c *conn) (sqlstore.Plan, error) {
	plan, err := s.plan(c)
	if err != nil {
		return nil, err
	}
	for _, step := range plan {
		for _, statement := range step.SQL {
			if err := c.run(statement); err != nil {
				return nil, fmt.Errorf("%s: %w", step.Text, err)
			}
		}
	}
	return plan, nil
}

// plan returns the steps that the database needs.
func (s *Store) plan(c *conn) (sqlstore.Plan, error) {
	have, err := c.readFormat()
	if err != nil {
		return nil, err
	}
	if have.Revision > format.Revision {
		return headerStep(have), nil
	}
	objects := make(map[string]bool)
	add := func(r row) { objects[r.text(0)] = true }
	err = c.query(add, `SELECT type || ' ' || name FROM sqlite_schema`)
	for _, object := range schema {
		if table, ok := strings.CutPrefix(object.Name, "table "); ok && err == nil {
			err = c.query(add, fmt.Sprintf(`SELECT 'column %s.' || name FROM pragma_table_info('%[1]s')`, table))
		}
	}
	if err == nil {
		err = checkTables(have, objects)
	}
	if err == nil && objects["table tokens"] {
		err = c.query(add, `SELECT 'row of tokens' FROM tokens`)
	}
	if err == nil && isOlderVersion(have) {
		err = s.refuseOldProcesses(c)
	}
	return planFor(have, objects), err
}

// checkTables returns an error if an application has added a table whose name Simba needs.
func checkTables(have fileFormat, objects map[string]bool) error {
	err := sqlstore.CheckTables(schema, func(name string) bool {
		isReplaced := isOlderVersion(have) && name == "table leases"
		return objects[name] && !isReplaced
	})
	if err != nil {
		return fmt.Errorf("%w; Simba needs its name, so rename that table, or move it to a different file", err)
	}
	return nil
}

func isOlderVersion(f fileFormat) bool { return f.Version > 0 && f.Version < schemaVersion }

func planFor(have fileFormat, objects map[string]bool) (plan sqlstore.Plan) {
	// Formats 1 and 2 keep the last token of each name in its lease. An old process that still has the
	// file open cannot take a lease in the new table, whose additional columns have no defaults.
	if isOlderVersion(have) {
		plan.Add("rename the old table of leases", `ALTER TABLE leases RENAME TO old_leases`)
		delete(objects, "table leases")
	}
	for _, object := range schema {
		if !objects[object.Name] {
			plan.Add("create the "+object.Name, object.SQL)
		}
	}
	if isOlderVersion(have) {
		plan.Add("carry over the greatest token, and remove the expired leases",
			`UPDATE tokens SET (last, reserved) = (SELECT coalesce(max(token), 0), coalesce(max(token), 0) FROM old_leases)`,
			`DROP TABLE old_leases`, `DELETE FROM sessions`)
	}
	plan = append(plan, headerStep(have)...)
	if have.Revision != format.Revision {
		plan.Add(fmt.Sprint("record revision ", format.Revision),
			`DELETE FROM format`, fmt.Sprintf(`INSERT INTO format VALUES (%d, %d)`, format.Revision, format.OldestClient))
	}
	return plan
}

// headerStep returns the step that writes the id and the version to the header, if the file needs it.
func headerStep(have fileFormat) (plan sqlstore.Plan) {
	text := fmt.Sprint("record version ", schemaVersion)
	if have.dumped {
		text += " in a file that was restored from a dump: " + lostRecords
	}
	if have.dumped || have.Version != schemaVersion {
		plan.Add(text, fmt.Sprint(`PRAGMA application_id = `, applicationID), fmt.Sprint(`PRAGMA user_version = `, schemaVersion))
	}
	return plan
}

// refuseOldProcesses returns an error if a session is alive.
func (s *Store) refuseOldProcesses(c *conn) error {
	var labels []string
	err := c.query(func(r row) {
		if (session{lease: time.Duration(r.number(1)), deadline: actor.Instant(r.number(2))}).alive(s.clock.Now()) {
			labels = append(labels, r.text(0))
		}
	}, `SELECT label, lease, deadline FROM sessions ORDER BY label`)
	if err != nil {
		return err
	}
	return sqlstore.RefuseOldProcesses(labels, ErrVersion)
}
