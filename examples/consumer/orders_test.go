package main

import (
	"context"
	"database/sql"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/simbatest"
)

func TestHangingDatabaseFailsAfterAMinute(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		db, term := openShop(t)
		onlyConn, err := db.Conn(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		ctx, cancel := context.WithTimeout(t.Context(), time.Hour)
		defer cancel()
		began := time.Now()
		err = consumeNext(ctx, db, 1, term)
		if took := time.Since(began); !errors.Is(err, context.DeadlineExceeded) || took != time.Minute {
			t.Errorf("got %v after %v, want a timeout after a minute", err, took)
		}
		onlyConn.Close()
		wantFirstOrderNext(t, db, term)
	})
}

func TestBadOrderIsNotSkipped(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		db, term := openShop(t)
		execute(t, db, "UPDATE orders SET amount = 'ten' WHERE id = 1")
		if err := consumeNext(t.Context(), db, 1, term); err == nil {
			t.Error("the bad order causes no error")
		}
		execute(t, db, "UPDATE orders SET amount = 10 WHERE id = 1")
		wantFirstOrderNext(t, db, term)
	})
}

// openShop returns a database with one connection, and a term of partition 1.
func openShop(t *testing.T) (*sql.DB, *simba.Term) {
	t.Helper()
	db, err := sql.Open("sqlite", ":memory:")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { db.Close() })
	db.SetMaxOpenConns(1)
	execute(t, db, schema)
	if err := guard.Create(t.Context(), db); err != nil {
		t.Fatal(err)
	}
	lock, err := simbatest.New(t).Start("a").Lock(t.Context(), "orders:1")
	if err != nil {
		t.Fatal(err)
	}
	return db, lock.Term
}

func execute(t *testing.T, db *sql.DB, statement string) {
	t.Helper()
	if _, err := db.Exec(statement); err != nil {
		t.Fatal(err)
	}
}

func wantFirstOrderNext(t *testing.T, db *sql.DB, term *simba.Term) {
	t.Helper()
	if err := consumeNext(t.Context(), db, 1, term); err != nil {
		t.Fatal(err)
	}
	var total, last int
	err := db.QueryRow("SELECT total, last FROM revenue, offsets WHERE part = 1").Scan(&total, &last)
	if err != nil || total != 10 || last != 1 {
		t.Errorf("the total is %d at offset %d (%v), want 10 at offset 1", total, last, err)
	}
}
