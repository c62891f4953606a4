package pgtest_test

import (
	"context"
	"fmt"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/simbatest"
	"github.com/simba-go/simba/simbatest/pgtest"
)

const dateVariable = "SIMBATEST_DATE"

// The setup reads the time before it calls Reset.
func TestCasesBeginAtTheNextMidnight(t *testing.T) {
	t.Setenv(dateVariable, "")
	before := time.Now()
	server := newServer(t, "")
	latest := time.Now().Add(24 * time.Hour)
	setCases(t, 2)
	simbatest.Check(t, func(t *rapid.T) simbatest.Spec {
		began := time.Now()
		db := server.Reset(t)
		if began.Before(before) || began.After(latest) || !began.Equal(began.Truncate(24*time.Hour)) {
			t.Fatalf("the case begins at %v, want the midnight after %v", began, before)
		}
		return simbatest.Spec{
			Start:  execute(db, "SELECT 1"),
			Faults: []simbatest.Fault{simbatest.Drift},
			Always: db.NoRows("SELECT now() WHERE now() NOT BETWEEN $1 AND $2", began, began.Add(time.Hour)),
		}
	})
}

// Only one day has the bug, in a job that a late start reaches.
func TestReplayRepeatsTheDate(t *testing.T) {
	check := func(t *testing.T) {
		checkBriefly(t, newServer(t, "CREATE TABLE log (at timestamptz DEFAULT now())"), func(db *pgtest.Database) simbatest.Spec {
			return simbatest.Spec{
				Start: func(_ context.Context, p *simbatest.Process) error {
					_, err := p.Schedule("log", simba.Cron("0 3 * * *", "UTC"), func(ctx context.Context, _ *simba.Term) error {
						return execute(db, "INSERT INTO log DEFAULT VALUES")(ctx, p)
					})
					return err
				},
				Always: db.NoRows("SELECT FROM log WHERE date_trunc('hour', at, 'UTC') = '2032-02-29 03:00Z'"),
			}
		})
	}
	for date, isBug := range map[string]bool{"2032-02-29": true, "2032-03-01": false, "2000-01-01": false} {
		t.Run(date, func(t *testing.T) {
			t.Setenv(dateVariable, date)
			if isBug {
				wantFailure(t, 1, check, "Always is violated", "Replay: SIMBATEST_DATE="+date+" go test -run")
			} else {
				check(t)
			}
		})
	}
}

func TestInvalidDateIsRefused(t *testing.T) {
	for _, date := range []string{"today", "1999-12-31", "2100-01-01"} {
		t.Run(date, func(t *testing.T) {
			t.Setenv(dateVariable, date)
			wantFailure(t, 1, func(t *testing.T) { newServer(t, "") }, fmt.Sprintf("invalid SIMBATEST_DATE %q", date))
		})
	}
}
