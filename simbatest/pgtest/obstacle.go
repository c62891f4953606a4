package pgtest

import (
	"context"
	"slices"

	"github.com/jackc/pgx/v5"
)

// An obstacle is a part of the schema that is turned off while a table is rewritten, because it
// would write other rows, refuse the saved ones, or take too long.
type obstacle struct {
	tables  []uint32 // the ids or roots of those that it concerns; see [table]
	off, on string
}

// concerned selects, as "near", the table "id", and the roots of the tables whose rewriting can run
// a DELETE or an UPDATE on it. A cascade runs one even on a table that is empty.
const concerned = `LATERAL (SELECT array_agg(member) FROM (
		SELECT CASE relkind WHEN 'p' THEN pg_partition_root(id)::oid ELSE id END
		UNION SELECT coalesce(pg_partition_root(confrelid)::oid, confrelid) FROM pg_constraint
		WHERE conrelid = id AND contype = 'f' AND confdeltype NOT IN ('a', 'r')
	) members (member)) near (tables)`

// selectSwitches returns the obstacles other than constraints.
//
// Before PostgreSQL 15, the row triggers of a partition are internal, and follow those of its
// parent. A publication forbids deletions from a table that has no replica identity.
const selectSwitches = `SELECT tables, format('ALTER TABLE %s %s;', id::regclass, off), format('ALTER TABLE %s %s;', id::regclass, "on")
	FROM (
		SELECT tgrelid, format('DISABLE TRIGGER %I', tgname),
			format('ENABLE %s TRIGGER %I', CASE tgenabled WHEN 'A' THEN 'ALWAYS' END, tgname)
			FROM pg_trigger JOIN pg_class t ON t.oid = tgrelid WHERE NOT tgisinternal AND tgenabled IN ('O', 'A')
				AND (relkind = 'r' OR tgtype & 1 = 0 OR current_setting('server_version_num')::int < 150000)
		UNION ALL SELECT ev_class, format('DISABLE RULE %I', rulename),
			format('ENABLE %s RULE %I', CASE ev_enabled WHEN 'A' THEN 'ALWAYS' END, rulename)
			FROM pg_rewrite WHERE ev_type <> '1' AND ev_enabled IN ('O', 'A')
		UNION ALL SELECT t.oid, 'REPLICA IDENTITY FULL',
			'REPLICA IDENTITY ' || CASE relreplident WHEN 'n' THEN 'NOTHING' ELSE 'DEFAULT' END
			FROM pg_class t WHERE relkind = 'r' AND EXISTS (SELECT FROM pg_publication) AND (relreplident = 'n'
				OR relreplident = 'd' AND NOT EXISTS (SELECT FROM pg_index WHERE indrelid = t.oid AND indisprimary AND indimmediate))
	) switches (id, off, "on") JOIN pg_class c ON c.oid = id, ` + concerned + `
	WHERE id >= 16384 AND relkind IN ('r', 'p') AND pg_has_role(relowner, 'USAGE')
	ORDER BY id, off`

// selectConstraints returns the foreign keys, and the constraints that older rows may violate.
const selectConstraints = `SELECT coalesce(pg_partition_root(conrelid)::oid, conrelid),
		coalesce(pg_partition_root(confrelid)::oid, confrelid), convalidated,
		format('ALTER TABLE %s DROP CONSTRAINT %I;', conrelid::regclass, conname),
		format('ALTER TABLE %s ADD CONSTRAINT %I %s;', conrelid::regclass, conname, pg_get_constraintdef(oid))
	FROM pg_constraint WHERE conrelid >= 16384 AND conparentid = 0 AND coninhcount = 0 AND (contype = 'f' OR NOT convalidated)
	ORDER BY oid`

// manyRows is the size from which it is faster to add a foreign key again than to check it for each
// row. Without an index, those checks take quadratic time.
const manyRows = 500

// findObstacles also records the foreign keys that stay during a restoration. It needs the saved
// tables.
func (s *snapshot) findObstacles(ctx context.Context) (err error) {
	rows, _ := s.conn.Query(ctx, selectSwitches)
	s.obstacles, err = pgx.CollectRows(rows, func(row pgx.CollectableRow) (o obstacle, err error) {
		err = row.Scan(&o.tables, &o.off, &o.on)
		return o, err
	})
	if err != nil {
		return err
	}
	sizes := make(map[uint32]int64)
	for _, t := range s.tables {
		sizes[t.root] += t.rows
	}
	s.references = make(map[uint32][]uint32)
	var from, to uint32
	var isValid bool
	var drop, add string
	rows, _ = s.conn.Query(ctx, selectConstraints)
	_, err = pgx.ForEachRow(rows, []any{&from, &to, &isValid, &drop, &add}, func() error {
		_, isRestored := sizes[from]
		switch {
		case !isRestored: // it belongs to an extension
		case isValid && sizes[from]+sizes[to] < manyRows:
			s.references[from] = append(s.references[from], to)
		default:
			s.obstacles = append(s.obstacles, obstacle{[]uint32{from, to}, drop, add})
		}
		return nil
	})
	return err
}

// around returns the statements before and after the rewriting of these tables.
func (s *snapshot) around(tables []*table) (before, after string) {
	isRewritten := make(map[uint32]bool)
	for _, t := range tables {
		isRewritten[t.id], isRewritten[t.root] = true, true
	}
	for _, o := range s.obstacles {
		if slices.ContainsFunc(o.tables, func(id uint32) bool { return isRewritten[id] }) {
			before, after = before+o.off, after+o.on
		}
	}
	return before, after
}
