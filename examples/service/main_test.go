//go:build unix

package main

import (
	"errors"
	"net/http"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/simba-go/simba/internal/testkit/testprocess"
)

// roleVariable makes the test program run the example.
const roleVariable = "SIMBA_EXAMPLE_SERVICE"

func TestMain(m *testing.M) {
	if os.Getenv(roleVariable) != "" {
		main()
		return
	}
	m.Run()
}

func TestStandbyIsReadyAndTakesOver(t *testing.T) {
	t.Setenv("SIMBA_STORE", "sqlite:"+filepath.Join(t.TempDir(), "leases.db"))
	awaitToken := func(p *testprocess.Process) uint64 {
		t.Helper()
		token, err := strconv.ParseUint(strings.TrimSpace(p.SkipTo("active with token ")), 10, 64)
		if err != nil {
			t.Fatal(err)
		}
		return token
	}
	active := testprocess.Start(t, testprocess.Self(roleVariable+"=1"))
	first := awaitToken(active)

	standby := testprocess.Start(t, testprocess.Self(roleVariable+"=1"))
	server := strings.TrimSuffix(strings.TrimSpace(standby.SkipTo("status page at ")), "/leases")
	for _, path := range []string{"/livez", "/readyz", "/leases"} {
		answer, err := http.Get(server + path)
		if err != nil {
			t.Fatal(err)
		}
		answer.Body.Close()
		if answer.StatusCode != http.StatusOK {
			t.Errorf("%s of the standby: %s", path, answer.Status)
		}
	}

	active.Signal(syscall.SIGTERM)
	active.SkipTo("no longer active")
	if err := active.Wait(); err != nil {
		t.Error(err)
	}
	if second := awaitToken(standby); second <= first {
		t.Errorf("the token %d follows %d", second, first)
	}
}

func TestServesBeforeItsStoreIsUp(t *testing.T) {
	volume := filepath.Join(t.TempDir(), "volume")
	if err := os.WriteFile(volume, nil, 0o600); err != nil { // no folder can have this name yet
		t.Fatal(err)
	}
	t.Setenv("SIMBA_STORE", "sqlite:"+filepath.Join(volume, "leases.db"))
	p := testprocess.Start(t, testprocess.Self(roleVariable+"=1"))
	server := strings.TrimSpace(p.SkipTo("serving at "))
	for path, want := range map[string]int{"/": 200, "/livez": 200, "/readyz": 503} {
		answer, err := http.Get(server + path)
		if err != nil {
			t.Fatal(err)
		}
		answer.Body.Close()
		if answer.StatusCode != want {
			t.Errorf("%s: got %s, want %d", path, answer.Status, want)
		}
	}
	if err := errors.Join(os.Remove(volume), os.MkdirAll(volume, 0o700)); err != nil {
		t.Fatal(err)
	}
	p.SkipTo("active with token ")
}
