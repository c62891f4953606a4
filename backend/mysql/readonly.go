package mysql

import (
	"context"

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
