package services_test

import (
	"context"
	"database/sql"
	"errors"
	"flag"
	"os"
	"os/exec"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/fence/fencesql"
	"github.com/simba-go/simba/simbatest"
)

var unfenced = flag.Bool("unfenced", false, "plant a bug in TestLastSeat")

var tokens = fencesql.Table{Dialect: fencesql.SQLite}

// sellLastSeat counts and then inserts, which is safe only behind the fence.
func sellLastSeat(ctx context.Context, db *sql.DB, term *simba.Term) error {
	sell := func(tx *sql.Tx) error {
		var sold int
		if err := tx.QueryRowContext(ctx, `SELECT count(*) FROM tickets`).Scan(&sold); err != nil || sold > 0 {
			return err
		}
		_, err := tx.ExecContext(ctx, `INSERT INTO tickets VALUES (1)`)
		return err
	}
	if *unfenced {
		return inTransaction(ctx, db, sell)
	}
	return tokens.Do(ctx, db, term.Name(), term.Token(), sell)
}

func TestLastSeat(t *testing.T) {
	simbatest.Check(t, func(t *rapid.T) simbatest.Spec {
		data := newDatabase(t, `CREATE TABLE tickets(seat)`)
		if err := tokens.Create(t.Context(), data.DB); err != nil {
			t.Fatal(err)
		}
		return simbatest.Spec{
			Start: func(ctx context.Context, p *simbatest.Process) error {
				return p.WithLock(ctx, "concert", func(ctx context.Context, term *simba.Term) error {
					return sellLastSeat(ctx, data.open(p), term)
				})
			},
			Always: func() error {
				// The query fails while a transaction writes. It is repeated after the commit.
				if data.want(`SELECT count(*) > 1 FROM tickets`, 1) == nil {
					return errors.New("the last seat was sold twice")
				}
				return nil
			},
			Eventually: func() error { return data.want(`SELECT count(*) FROM tickets`, 1) },
		}
	})
}

func TestMissingFenceIsFound(t *testing.T) {
	out, err := exec.CommandContext(t.Context(), os.Args[0],
		"-test.run=^TestLastSeat$", "-test.timeout=5m", "-unfenced", "-thorough", "-rapid.nofailfile").CombinedOutput()
	if err == nil || !strings.Contains(string(out), "sold twice") {
		t.Errorf("got %v, want a story in which the seat is sold twice:\n%s", err, out)
	}
}
