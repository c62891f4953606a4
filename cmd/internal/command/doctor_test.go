//go:build unix

package command

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/cmd/internal/exit"
	"github.com/simba-go/simba/internal/testkit/servers"
)

// doctor runs simba doctor, and returns its findings by check.
func (w *testEnv) doctor(wantCode int, args ...string) map[string]backend.Finding {
	w.t.Helper()
	code, stdout, stderr := w.run(append([]string{"doctor", "--json"}, args...)...)
	var array []backend.Finding // its fields have the same names as in JSON, in another case
	if err := json.Unmarshal([]byte(stdout), &array); err != nil || code != wantCode || stderr != "" {
		w.t.Fatalf("exit code %d, want %d; %v; stdout %s, stderr %s", code, wantCode, err, stdout, stderr)
	}
	findings := make(map[string]backend.Finding)
	for _, f := range array {
		findings[f.Check] = f
		if (f.Status == backend.OK) != (f.Advice == "") && f.Check != "store" {
			w.t.Errorf("%+v: want an advice if and only if the status is not ok", f)
		}
	}
	return findings
}

// expectStatus checks the status of some findings.
func expectStatus(t *testing.T, findings map[string]backend.Finding, want backend.Status, checks ...string) {
	t.Helper()
	for _, check := range checks {
		if f := findings[check]; f.Status != want {
			t.Errorf("%s: got %+v, want the status %s", check, f, want)
		}
	}
}

// TestDoctor runs simba doctor on each kind of server. It must leave no lease and no session.
func TestDoctor(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		start func() (*servers.Server, error)
		url   string   // with %s for HOST:PORT
		ok    []string // checks whose status is ok
	}{
		"PostgreSQL": {
			func() (*servers.Server, error) { return servers.Postgres("-c", "fsync=on") }, "postgres://postgres@%s/postgres?sslmode=disable",
			[]string{"server", "notifications", "crash", "failover", "connections", "wall clock", "clock rate"},
		},
		"MariaDB": {
			func() (*servers.Server, error) { return servers.MariaDB("--innodb-flush-log-at-trx-commit=1") }, "mysql://root@%s/simba",
			[]string{"server", "notifications", "crash", "connections", "wall clock", "clock rate"},
		},
		"Redis": {
			func() (*servers.Server, error) {
				return servers.Redis("--appendonly", "yes", "--appendfsync", "always")
			}, "redis://%s",
			[]string{"server", "eviction", "memory", "crash", "failover", "wall clock", "clock rate"},
		},
		"ZooKeeper": {func() (*servers.Server, error) { return servers.ZooKeeper() }, "zookeeper://%s/simba", nil},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			server, err := test.start()
			servers.Check(t, err)
			defer server.Stop()
			w := newTestEnv(t)
			w.env = append(w.env, "SIMBA_STORE="+fmt.Sprintf(test.url, server.Addr))
			w.run("migrate", "--new")
			findings := w.doctor(0)
			expectStatus(t, findings, backend.OK, append(test.ok, "connection", "calls", "rights", "handover")...)
			if out := w.mustRun("status"); out != "No lease is held.\n" {
				t.Errorf("it has left a lease: %s", out)
			}
			t.Log("\n" + w.mustRun("doctor"))
			server.Kill()
			if f := w.doctor(exit.Unavailable)["store"]; f.Status != backend.Problem || !strings.Contains(f.Text, "refused") {
				t.Errorf("without the server: got %+v", f)
			}
		})
	}
}

// TestDoctorFindsMistakes: simba doctor names what is wrong with the configuration of a server.
func TestDoctorFindsMistakes(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	redis, err := servers.Redis("--maxmemory-policy", "allkeys-lru")
	servers.Check(t, err)
	defer redis.Stop()
	if f := w.doctor(exit.Unavailable, "--store", "redis://"+redis.Addr)["store"]; !strings.Contains(f.Text, "set maxmemory-policy to noeviction") {
		t.Errorf("eviction: got %+v", f)
	}

	postgres, err := servers.Postgres("-c", "fsync=off")
	servers.Check(t, err)
	defer postgres.Stop()
	pooler, err := servers.PgBouncer(postgres)
	servers.Check(t, err)
	defer pooler.Stop()
	const url = "postgres://postgres@%s/postgres?sslmode=disable"
	w.mustMigrate(fmt.Sprintf(url, postgres.Addr))
	findings := w.doctor(exit.Unavailable, "--store", fmt.Sprintf(url, pooler.Addr))
	expectStatus(t, findings, backend.Problem, "crash")
	expectStatus(t, findings, backend.Warning, "notifications")

	w.store()
	expectStatus(t, w.doctor(0, "--lease", "1s"), backend.Warning, "lease")
	expectStatus(t, w.doctor(0), backend.OK, "file", "journal", "handover", "lease")
	if f := w.doctor(exit.Unavailable, "--store", "sqlite:"+w.path("typo.db"))["store"]; !strings.Contains(f.Text, "there is no lease file yet") {
		t.Errorf("no file: got %+v", f)
	}
	expectStatus(t, w.doctor(0, "--store", "memory:"), backend.Warning, "store")
}

func (w *testEnv) mustMigrate(url string) {
	w.t.Helper()
	if code, _, stderr := w.run("migrate", "--new", "--store", url); code != 0 {
		w.t.Fatalf("simba migrate: exit code %d, %s", code, stderr)
	}
}
