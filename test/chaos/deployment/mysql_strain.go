package deployment

import (
	"context"
	"errors"
	"fmt"
	"strings"
)

// limitedTablespace is the only limit of storage that InnoDB has. Tables are elsewhere by default.
const limitedTablespace = "--innodb-data-file-path=ibdata1:12M:autoextend:max:24M"

// whileFull moves the kept keys of the primary to the system tablespace, and fills that with
// further expired ones.
func (m *mySQLServers) whileFull(ctx context.Context, f func()) error {
	const table = namespace + ".simba_timed_note"
	const alter = "SET sql_log_bin = 0; ALTER TABLE " + table
	limit, lift := alter+" TABLESPACE innodb_system", alter+" TABLESPACE innodb_file_per_table"
	if m.mariaDB {
		limit = "SET GLOBAL innodb_file_per_table = OFF; " + alter + " FORCE, ALGORITHM = COPY"
		lift = "SET GLOBAL innodb_file_per_table = ON; " + alter + " FORCE, ALGORITHM = COPY"
	}
	err := m.admin().exec(ctx, limit)
	for i := 0; err == nil; i++ {
		if i == 1000 {
			return errors.New("the tablespace has no limit")
		}
		rows := make([]string, 100)
		for k := range rows {
			rows[k] = fmt.Sprintf("('expired-%03d-%02d', 1, REPEAT('x', 1000), 1)", i, k)
		}
		err = m.admin().exec(ctx, "INSERT INTO "+table+" VALUES "+strings.Join(rows, ","))
	}
	if !strings.Contains(err.Error(), "is full") {
		return err
	}
	f()
	return m.admin().exec(ctx, "DELETE FROM "+table+" WHERE name LIKE 'expired-%'", lift)
}

// duringBackup keeps a snapshot open, as mysqldump --single-transaction does for a large database.
func (m *mySQLServers) duringBackup(ctx context.Context, f func()) error {
	return m.admin().whileReading(ctx, namespace+".simba_session", func() error { return m.backUpBeside(ctx, f) })
}
