package main

import (
	"context"
	"database/sql"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/simbatest"
)

func TestBadPaymentBlocksNoOther(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		client, db := openLedger(t)
		execute(t, db, `CREATE TRIGGER refuse BEFORE INSERT ON booked WHEN new.key = 'payment-0'
			BEGIN SELECT raise(ABORT, 'refused'); END`)
		wantFirstPaymentToFail(t, client, db)

		execute(t, db, "DROP TRIGGER refuse")
		if err := bookAll(t.Context(), client, db); err != nil {
			t.Fatal(err)
		}
		wantBooked(t, db, payments)
	})
}

func TestHangingPaymentBlocksNoOther(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		client, db := openLedger(t)
		onlyConn, err := db.Conn(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		time.AfterFunc(90*time.Second, func() { onlyConn.Close() })
		wantFirstPaymentToFail(t, client, db)
	})
}

func TestCancellationIsReportedOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		client, db := openLedger(t)
		ctx, cancel := context.WithCancel(t.Context())
		cancel()
		if err := bookAll(ctx, client, db); err == nil || strings.Contains(err.Error(), "\n") {
			t.Errorf("got %v, want one error", err)
		}
	})
}

func openLedger(t *testing.T) (*simba.Client, *sql.DB) {
	t.Helper()
	db, err := sql.Open("sqlite", ":memory:")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { db.Close() })
	db.SetMaxOpenConns(1)
	execute(t, db, schema)
	return simbatest.New(t).Start("a", simba.WithLogger(slog.New(slog.DiscardHandler))).Client, db
}

func execute(t *testing.T, db *sql.DB, statement string) {
	t.Helper()
	if _, err := db.Exec(statement); err != nil {
		t.Fatal(err)
	}
}

func wantFirstPaymentToFail(t *testing.T, client *simba.Client, db *sql.DB) {
	t.Helper()
	if err := bookAll(t.Context(), client, db); err == nil || !strings.Contains(err.Error(), "payment-0") {
		t.Errorf("got %v, want an error that names payment-0", err)
	}
	wantBooked(t, db, payments-1)
}

func wantBooked(t *testing.T, db *sql.DB, count int) {
	t.Helper()
	var balance int
	if err := db.QueryRow("SELECT balance FROM account").Scan(&balance); err != nil || balance != 10*count {
		t.Errorf("the balance is %d (%v), want %d", balance, err, 10*count)
	}
}
