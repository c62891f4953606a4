package sqlite

import (
	"context"
	"strings"

	"github.com/simba-go/simba/backend"
)

// dumpedVersion returns the version of Simba's tables in a database without an application id, and 0
// if it has different tables. The text of the shell's .dump omits the id and the version.
func (c *conn) dumpedVersion() (version int, err error) {
	columns := make(map[string]string)
	err = c.query(func(r row) { columns[r.text(0)] += r.text(1) + " " },
		`SELECT t.name, c.name FROM sqlite_schema t, pragma_table_info(t.name) c
		WHERE t.type = 'table' AND t.name IN ('sessions', 'leases', 'notes') ORDER BY c.cid`)
	switch {
	case err != nil, columns["sessions"] != "id label lease deadline revision ", !strings.HasPrefix(columns["notes"], "name version note "):
		return 0, err
	case columns["leases"] == "name session token ":
		return 2, nil
	case strings.HasPrefix(columns["leases"], "name session token waiting passed "):
		return schemaVersion, nil
	}
	return 0, nil
}

// lostRecords is the consequence of each restore.
const lostRecords = "job records that were written after the copy was made are missing, and their work can run again"

// detectRestore notices that the file was overwritten with an older copy of itself: its counter is
// then below a token that this store has given. The caller has the writer's turn.
func (s *Store) detectRestore(t *tx) error {
	return t.query(func(r row) {
		if last := uint64(r.number(0)); last < s.writer.lastToken {
			s.restored, s.writer.lastToken = "has gone back to an earlier state", last
		}
	}, selectTokens)
}

// warnIfRestored tells the client, once, that notes may be missing. The caller has the writer's turn.
//
// The first client warns after a restore from text, and so does one whose file is replaced while it
// runs. A new process cannot recognise a binary copy.
func (s *Store) warnIfRestored(ctx context.Context) {
	if s.restored != "" {
		backend.Warn(ctx, backend.StoreWarning{Cause: "data", Text: s.path + " " + s.restored + ": " + lostRecords})
		s.restored = ""
	}
}
