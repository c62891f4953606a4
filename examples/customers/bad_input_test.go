package main

import (
	"context"
	"database/sql"
	"sync/atomic"
	"testing"
	"time"

	"github.com/simba-go/simba/examples/internal/badinput"
	"github.com/simba-go/simba/simbatest"
)

func TestBadReportBlocksNoOther(t *testing.T) {
	badinput.Test(t, func(t *testing.T, bad func() error) {
		db, err := sql.Open("sqlite", ":memory:")
		if err != nil {
			t.Fatal(err)
		}
		defer db.Close()
		db.SetMaxOpenConns(1)
		if _, err := db.Exec(schema + "; UPDATE report SET cron = '5-59/10 * * * *'"); err != nil {
			t.Fatal(err)
		}
		var sent, tried atomic.Int64
		send := func(_ context.Context, customer string) error {
			if customer == "acme" {
				tried.Add(1)
				return bad()
			}
			sent.Add(1)
			return nil
		}
		ctx, cancel := context.WithTimeout(t.Context(), 2*time.Hour)
		defer cancel()
		err = scheduleReports(ctx, simbatest.New(t).Start("a").Client, db, 7*time.Minute, send)
		if err != nil || sent.Load() != 12 || tried.Load() == 0 {
			t.Errorf("%d of 12 good reports were sent, beside %d attempts for the bad one: %v", sent.Load(), tried.Load(), err)
		}
	})
}
