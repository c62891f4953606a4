package main

import (
	"database/sql"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/simba-go/simba/internal/testkit/testprocess"
	"github.com/simba-go/simba/internal/testkit/testtier"
)

// roleVariable makes the test program run the example.
const roleVariable = "SIMBA_EXAMPLE_LEDGER"

func TestMain(m *testing.M) {
	if os.Getenv(roleVariable) != "" {
		main()
		return
	}
	m.Run()
}

// TestExactlyOnceUnderKill kills processes between the work and its record, until two payments have
// run again. The balance must not show that.
func TestExactlyOnceUnderKill(t *testing.T) {
	testtier.Long(t) // waits for leases to expire
	dir, repeated := t.TempDir(), 0
	// replica reports whether the process has finished. On a slow machine, it may lose a term and fail.
	replica := func() bool {
		cmd := testprocess.Self(roleVariable+"=1", "-lease", "1500ms")
		cmd.Dir = dir
		p := testprocess.Start(t, cmd)
		for line, ok := p.Next(); ok; line, ok = p.Next() {
			if strings.HasSuffix(line, "false") {
				repeated++
			} else if repeated < 2 {
				p.Kill()
			}
		}
		return p.Wait() == nil
	}
	for started := 0; !replica(); started++ {
		if started == payments {
			t.Fatal("no process finishes")
		}
	}
	db, err := sql.Open("sqlite", filepath.Join(dir, "ledger.db"))
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()
	var balance int
	if err := db.QueryRow("SELECT balance FROM account").Scan(&balance); err != nil || balance != 10*payments || repeated < 2 {
		t.Errorf("the balance is %d (%v) after %d repeated runs, want %d after at least 2", balance, err, repeated, 10*payments)
	}
}
