//go:build unix

package main

import (
	"context"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/simba-go/simba/backend/memory"
	"github.com/simba-go/simba/backend/registry"
	"github.com/simba-go/simba/internal/testkit/testprocess"
)

// roleVariable makes the test program run the example.
const roleVariable = "SIMBA_EXAMPLE_SERVICE"

func TestMain(m *testing.M) {
	if os.Getenv(roleVariable) != "" {
		registry.Register(registry.Scheme{Names: []string{"server"}, Usage: "server:PATH", Open: openServer})
		main()
		return
	}
	m.Run()
}

// openServer opens a store that is down until the path of its URL exists.
func openServer(_ context.Context, url string) (registry.Store, error) {
	if _, err := os.Stat(strings.TrimPrefix(url, "server:")); err != nil {
		return nil, syscall.ECONNREFUSED
	}
	return memory.New(), nil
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
	server := strings.TrimSpace(standby.SkipTo("serving at "))
	page := strings.TrimSpace(standby.SkipTo("status page at "))
	for url, want := range map[string]int{server + "/livez": 200, server + "/readyz": 200, server + "/leases": 404, page: 200} {
		answer, err := http.Get(url)
		if err != nil {
			t.Fatal(err)
		}
		answer.Body.Close()
		if answer.StatusCode != want {
			t.Errorf("%s of the standby: got %s, want %d", url, answer.Status, want)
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

// printedReadinessProbe returns the path that the manifest for Kubernetes probes in this program.
func printedReadinessProbe(t *testing.T) string {
	page, err := os.ReadFile("../deploy/shop.yaml")
	if err != nil {
		t.Fatal(err)
	}
	return string(regexp.MustCompile(`readinessProbe:\s+httpGet: \{path: (\S+),`).FindSubmatch(page)[1])
}

func TestServesBeforeItsStoreIsUp(t *testing.T) {
	up := filepath.Join(t.TempDir(), "up")
	t.Setenv("SIMBA_STORE", "server:"+up)
	p := testprocess.Start(t, testprocess.Self(roleVariable+"=1"))
	server := strings.TrimSpace(p.SkipTo("serving at "))
	statuses := map[string]int{"/": 200, "/livez": 200, "/readyz": 503}
	if path := printedReadinessProbe(t); statuses[path] != 200 {
		t.Errorf("with the manifest's probe of %s, an outage of the store takes all pods out of their Service", path)
	}
	for path, want := range statuses {
		answer, err := http.Get(server + path)
		if err != nil {
			t.Fatal(err)
		}
		answer.Body.Close()
		if answer.StatusCode != want {
			t.Errorf("%s: got %s, want %d", path, answer.Status, want)
		}
	}
	if err := os.WriteFile(up, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	p.SkipTo("active with token ")
}
