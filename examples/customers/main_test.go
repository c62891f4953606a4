package main

import (
	"database/sql"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/simba-go/simba/internal/testkit/testprocess"
)

// roleVariable makes the test program run the example.
const roleVariable = "SIMBA_EXAMPLE_CUSTOMERS"

func TestMain(m *testing.M) {
	if os.Getenv(roleVariable) != "" {
		main()
		return
	}
	m.Run()
}

func TestNewRowRunsBesideAnInvalidOne(t *testing.T) {
	cmd := testprocess.Self(roleVariable+"=1", "-reload", "50ms")
	cmd.Dir = t.TempDir()
	p := testprocess.Start(t, cmd)
	awaitReport := func(customer string) {
		t.Helper()
		for line, ok := p.Next(); !strings.HasPrefix(line, "report for "+customer); line, ok = p.Next() {
			if !ok {
				t.Fatalf("the process has ended without a report for %s", customer)
			}
		}
	}
	awaitReport("acme")

	db, err := sql.Open("sqlite", filepath.Join(cmd.Dir, "customers.db")+"?_pragma=busy_timeout(60000)")
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()
	_, err = db.Exec(`DELETE FROM report;
		INSERT INTO report VALUES ('hooli', 'often', 'UTC'), ('initech', '@every 1s', 'UTC')`)
	if err != nil {
		t.Fatal(err)
	}
	awaitReport("initech")
}
