package sqldriver

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"

	_ "github.com/simba-go/simba/internal/testkit/testseed/rapidseed"
	"github.com/simba-go/simba/simbatest"
)

// A check cannot fail without failing its test, so a child process runs it.
func TestCheckFails(t *testing.T) {
	const variable = "SQLDRIVER_INSERT"
	if insert := os.Getenv(variable); insert != "" {
		checkSales(t, insert)
		return
	}
	for insert, want := range map[string]string{
		"INSERT INTO tickets VALUES (1)":     "sold twice",
		"INSERT INTO tickets VALUES (now())": "no such function",
		"INSERT INTO tickets VALUES (1, 2)":  "SQLite cannot prepare",
	} {
		child := exec.Command(os.Args[0], "-test.run=^TestCheckFails$", "-rapid.nofailfile", "-rapid.shrinktime=0s")
		child.Env = append(os.Environ(), variable+"="+insert)
		if out, err := child.CombinedOutput(); err == nil || !strings.Contains(string(out), want) {
			t.Errorf("%s: want a failure with %q, got:\n%s", insert, want, out)
		}
	}
}

func TestErrorsOfTheDataReachTheService(t *testing.T) {
	db, err := sql.Open("sqlite", "file:/errors?vfs=memdb")
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()
	for _, statement := range []string{
		`CREATE TABLE payments (account);
		CREATE TRIGGER known BEFORE INSERT ON payments BEGIN SELECT RAISE(ABORT, 'no such account'); END;
		INSERT INTO payments VALUES (1)`,
		"CREATE TABLE payments (account)",
		"SELECT json('{')",
	} {
		if _, err := db.Exec(statement); err == nil || isInvalidSQL(err) {
			t.Errorf("%s: got %v, want an error for the service", statement, err)
		}
	}
}

func checkSales(t *testing.T, insert string) {
	cases := 0
	simbatest.Check(t, func(t *rapid.T) simbatest.Spec {
		cases++
		url := fmt.Sprintf("file:/sales%d?vfs=memdb", cases)
		db, err := sql.Open("sqlite", url)
		if err == nil {
			t.Cleanup(func() { db.Close() })
			_, err = db.Exec("CREATE TABLE tickets (seat)")
		}
		if err != nil {
			t.Fatal(err)
		}
		return simbatest.Spec{
			Start: func(ctx context.Context, p *simbatest.Process) error {
				pool := Open(p, url)
				t.Cleanup(func() { pool.Close() })
				sellWithTimeout(ctx, pool, insert)
				return nil
			},
			Always: func() error {
				if db.QueryRow("SELECT 1 FROM tickets LIMIT 1 OFFSET 1").Scan(new(int)) == nil {
					return errors.New("the seat was sold twice")
				}
				return nil
			},
		}
	})
}

// sellWithTimeout takes no lock, and ignores its errors.
func sellWithTimeout(ctx context.Context, db *sql.DB, insert string) {
	ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	tx, err := db.BeginTx(ctx, nil)
	if err != nil {
		return
	}
	defer tx.Rollback()
	if tx.QueryRow("SELECT seat FROM tickets").Scan(new(int)) == sql.ErrNoRows {
		tx.Exec(insert)
		tx.Commit()
	}
}
