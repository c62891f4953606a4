package fencesql_test

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/go-sql-driver/mysql"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/simba-go/simba/fence/fencesql"
)

// retryConflicts repeats write while the database refuses it because of a different transaction.
// write must be a whole transaction, because a deadlock also undoes the earlier statements.
func retryConflicts(ctx context.Context, write func() error) error {
	for {
		err := write()
		if !isConflict(err) {
			return err
		}
		select {
		case <-time.After(rand.N(100 * time.Millisecond)):
		case <-ctx.Done():
			return errors.Join(err, context.Cause(ctx))
		}
	}
}

// isConflict reports whether err is a deadlock, a lock timeout or a conflict with a snapshot.
func isConflict(err error) bool {
	if e, ok := errors.AsType[*mysql.MySQLError](err); ok {
		return e.Number == 1213 || e.Number == 1205 || e.Number == 1020
	}
	e, ok := errors.AsType[*pgconn.PgError](err)
	return ok && (e.Code == "40P01" || e.Code == "55P03" || e.Code == "40001")
}

// A deadlock or a lock timeout has written nothing, so its error does not match fence.ErrUnknown.
// It is safe to repeat the write, even one that adds to a balance.
func Example_retryConflicts() {
	ctx := context.Background()
	db := example(`CREATE TABLE account (id, balance, token); INSERT INTO account VALUES (7, 100, 0)`)
	defer db.Close()
	accounts := fencesql.Column{Dialect: fencesql.SQLite, Table: "account", Key: "id", Token: "token"}
	fmt.Println(retryConflicts(ctx, func() error {
		return accounts.Update(ctx, db, 42, 7, "balance = balance + 20")
	}))
	// Output: <nil>
}
