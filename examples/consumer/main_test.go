package main

import (
	"database/sql"
	"os"
	"path/filepath"
	"testing"

	"github.com/simba-go/simba/internal/testkit/testprocess"
)

// roleVariable makes the test program run the example.
const roleVariable = "SIMBA_EXAMPLE_CONSUMER"

func TestMain(m *testing.M) {
	if os.Getenv(roleVariable) != "" {
		main()
		return
	}
	m.Run()
}

func TestEachOrderCountsOnceDespiteACrash(t *testing.T) {
	dir := t.TempDir()
	t.Setenv("SIMBA_STORE", "sqlite:"+filepath.Join(dir, "leases.db"))
	t.Setenv("SIMBA_LEASE", "1s")
	start := func(delay string) *testprocess.Process {
		cmd := testprocess.Self(roleVariable+"=1", "-delay", delay)
		cmd.Dir = dir
		return testprocess.Start(t, cmd)
	}
	first := start("100ms")
	first.SkipTo("orders:1 counted order 5")
	start("1ms").Collect()
	first.Signal(os.Kill)

	db, err := sql.Open("sqlite", filepath.Join(dir, database))
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()
	var total, slowest int
	testprocess.Eventually(t, "all orders are consumed", func() bool {
		err := db.QueryRow("SELECT total, (SELECT min(last) FROM offsets) FROM revenue").Scan(&total, &slowest)
		return err == nil && slowest == 397
	})
	if total != 4000 {
		t.Errorf("the total is %d, want 4000", total)
	}
}
