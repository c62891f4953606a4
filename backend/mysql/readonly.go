package mysql

import (
	"context"
	"errors"

	"github.com/go-sql-driver/mysql"

	"github.com/simba-go/simba/backend"
)

// These are the queries of simba_notes_read and simba_notes_list, for the source of a copy. The
// procedures refuse a read-only server, and such a server cannot get new ones.
const (
	readNotesSQL = `SELECT n.name, {{note_columns}} FROM JSON_TABLE(?, {{name_list}}) n {{join_notes}}`
	listNotesSQL = `SELECT n.name, {{note_columns}} FROM (
	(SELECT name FROM simba_note WHERE name > ? AND name >= ? AND name < ? ORDER BY name LIMIT ?)
	UNION (SELECT name FROM simba_timed_note FORCE INDEX (PRIMARY)
		WHERE NOT ? AND name > ? AND name >= ? AND name < ? ORDER BY name LIMIT ?)
	ORDER BY name LIMIT ?
) n {{join_notes}}`
)

// readNotes scans the rows of simba_notes_read.
func (s *Store) readNotes(ctx context.Context, names []string, scan scanFunc) error {
	query := "CALL simba_notes_read(?)"
	if s.allowsReadOnly {
		query = placeholders.Replace(readNotesSQL)
	}
	return s.query(ctx, s.mainPool, scan, query, jsonNames(names))
}

// listNotes scans the rows of simba_notes_list.
func (s *Store) listNotes(ctx context.Context, q backend.NoteQuery, limit int, scan scanFunc) error {
	if !s.allowsReadOnly {
		return s.query(ctx, s.mainPool, scan, "CALL simba_notes_list(?, ?, ?, ?)", q.Prefix, q.Cursor, q.Permanent, limit)
	}
	end := q.Prefix + "~" // comes after all names
	return s.query(ctx, s.mainPool, scan, placeholders.Replace(listNotesSQL),
		q.Cursor, q.Prefix, end, limit,
		q.Permanent, q.Cursor, q.Prefix, end, limit,
		limit)
}

// lookAtPrimarySQL calls simba_look, which also serves observers and so accepts a read-only server.
// On such a server, the argument fails with an overflow of the greatest integer. That needs neither
// a migration nor a second statement, and a proxy still sees a CALL, which it sends to the primary.
const lookAtPrimarySQL = "CALL simba_look(IF(~0 + (NOT " + isWritable + "), ?, NULL))"

// lookAtPrimary scans the rows of simba_look, unless the server is read-only. The answer may admit
// a writer or a permit, and that of a replica may be old.
func (s *Store) lookAtPrimary(ctx context.Context, names []string, scan scanFunc) error {
	return s.call(ctx, s.mainPool, func(ctx context.Context) (answered bool, err error) {
		answered, err = queryOnce(ctx, s.mainPool, scan, lookAtPrimarySQL, jsonNames(names))
		if e, ok := errors.AsType[*mysql.MySQLError](err); ok && e.Number == outOfRange {
			err = ErrReadOnly
		}
		return answered, err
	})
}
