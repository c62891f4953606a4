package processes_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/backend/memory"
	"github.com/simba-go/simba/backend/sqlite"
	"github.com/simba-go/simba/internal/testkit/testprocess"
)

// takeoverVariable makes TestFastTakeover the process that is killed. Its value is the shared folder.
const takeoverVariable = "SIMBA_TEST_TAKEOVER_DIR"

// openWithTakeover opens a client whose leases do not expire during a test.
func openWithTakeover(t *testing.T, dir, file string) *simba.Client {
	t.Helper()
	store, err := sqlite.Open(t.Context(), filepath.Join(dir, file))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { store.Close() })
	c, err := simba.Open(t.Context(), store, simba.WithLease(time.Hour), simba.WithFastTakeover(filepath.Join(dir, "run")))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { c.Close(context.Background()) })
	return c
}

// startVictim starts a process that holds the lock x.
func startVictim(t *testing.T, dir string) *testprocess.Process {
	t.Helper()
	p := testprocess.Start(t, testprocess.Self(takeoverVariable+"="+dir, "-test.run=^TestFastTakeover$"))
	p.Expect("locked")
	return p
}

func TestFastTakeover(t *testing.T) {
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	if dir := os.Getenv(takeoverVariable); dir != "" {
		if _, err := openWithTakeover(t, dir, "leases.db").Lock(ctx, "x"); err != nil {
			t.Fatal(err)
		}
		fmt.Println("locked")
		io.Copy(io.Discard, os.Stdin)
		return
	}
	t.Run("a standby", func(t *testing.T) {
		dir := t.TempDir()
		victim := startVictim(t, dir)
		standby := openWithTakeover(t, dir, "leases.db")
		victim.Kill()
		if _, err := standby.Lock(ctx, "x"); err != nil {
			t.Fatalf("after the death of process %d: %v", victim.Pid(), err)
		}
	})
	t.Run("a restart, after a client of a different store", func(t *testing.T) {
		dir := t.TempDir()
		startVictim(t, dir).Kill()
		openWithTakeover(t, dir, "other.db").Close(ctx)
		c := openWithTakeover(t, dir, "leases.db")
		if _, err := c.TryLock(ctx, "x"); err != nil {
			t.Fatal(err)
		}
		c.Close(ctx)
		if files, _ := os.ReadDir(filepath.Join(dir, "run")); len(files) != 1 {
			t.Errorf("the directory has %v, want only the file of the dead process", files)
		}
	})
	t.Run("a frozen process", func(t *testing.T) {
		dir := t.TempDir()
		startVictim(t, dir).Signal(syscall.SIGSTOP)
		if h, err := openWithTakeover(t, dir, "leases.db").Holders(ctx, "x"); err != nil || !h[0].Held {
			t.Fatalf("the holder is %+v, %v", h, err)
		}
	})
	t.Run("no directory", func(t *testing.T) {
		_, err := simba.Open(ctx, memory.New(), simba.WithFastTakeover(os.Args[0]))
		if _, ok := errors.AsType[*simba.ParamsError](err); !ok {
			t.Fatalf("got %v, want a ParamsError", err)
		}
	})
}
