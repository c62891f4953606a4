package fencesql_test

import (
	"errors"
	"testing"

	"github.com/go-sql-driver/mysql"

	"github.com/simba-go/simba/fence"
	"github.com/simba-go/simba/fence/fencesql"
)

func wantRefusal(t *testing.T, err error, number uint16) {
	t.Helper()
	e, ok := errors.AsType[*mysql.MySQLError](err)
	if !ok || e.Number != number || errors.Is(err, fence.ErrUnknown) {
		t.Errorf("got %v, want the error %d with a known outcome", err, number)
	}
}

func TestLockTimeoutOfMySQLIsARefusal(t *testing.T) {
	d := openDB(t, fencesql.MySQL, "mysql", mariadb.For(t).URL+"?innodb_lock_wait_timeout=0")
	d.resetTables(t)
	if _, err := d.begin(t).Exec("UPDATE account SET balance = 0"); err != nil {
		t.Fatal(err)
	}
	wantRefusal(t, accounts(d).Update(t.Context(), d.db, 1, 1, "balance = 110"), 1205)
}

// hasSnapshotIsolation reports whether MariaDB refuses to write rows that are newer than a snapshot.
func (d testDB) hasSnapshotIsolation() (on bool) {
	return d.dialect == fencesql.MySQL && d.db.QueryRow("SELECT @@innodb_snapshot_isolation").Scan(&on) == nil && on
}
