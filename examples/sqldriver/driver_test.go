package sqldriver

import (
	"database/sql"
	"testing"
	"testing/synctest"

	"github.com/simba-go/simba/simbatest"
)

func TestCommentedWriteBesideOpenRows(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		check := func(err error) {
			t.Helper()
			if err != nil {
				t.Fatal(err)
			}
		}
		db := Open(simbatest.New(t).Start("a"), "file:/orders?vfs=memdb")
		defer db.Close()
		_, err := db.Exec("CREATE TABLE orders (id); INSERT INTO orders VALUES (1), (2)")
		check(err)
		rows, err := db.Query("SELECT id FROM orders")
		check(err)
		defer rows.Close()

		tx, err := db.BeginTx(t.Context(), &sql.TxOptions{Isolation: sql.LevelSerializable})
		check(err)
		_, err = tx.Exec("-- name: DeleteOrders :exec\nDELETE FROM orders")
		check(err)
		check(tx.Commit())

		var left int
		check(db.QueryRow("SELECT count(*) FROM orders").Scan(&left))
		if left != 0 {
			t.Errorf("%d orders are left, want none", left)
		}
	})
}
