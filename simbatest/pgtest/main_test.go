package pgtest_test

import (
	"context"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"
	"pgregory.net/rapid"

	"github.com/simba-go/simba/internal/testkit/servers"
	_ "github.com/simba-go/simba/internal/testkit/testseed/rapidseed"
	"github.com/simba-go/simba/simbatest"
	"github.com/simba-go/simba/simbatest/pgtest"
)

// childVariable has the URL of the server in a process that runs a check for its parent.
const childVariable = "PGTEST_CHILD_URL"

var (
	seeds    = flag.Int("seeds", 0, "find each bug with this number of seeds, and check the correct forms in full with three")
	isBrief  = flag.Bool("brief", false, "like -short for the check of a child, which -short would skip")
	postgres = servers.Share(servers.Postgres)
)

func TestMain(m *testing.M) { os.Exit(servers.StopAfter(m, postgres).Run()) }

func serverURL(t *testing.T) string {
	if url := os.Getenv(childVariable); url != "" {
		return url
	}
	return postgres.For(t).URL
}

func newServer(t *testing.T, schema string, opts ...pgtest.Option) *pgtest.Server {
	return pgtest.New(t, serverURL(t), script(schema), opts...)
}

// newServerWithURL also returns the URL that the migration has received.
func newServerWithURL(t *testing.T, schema string, opts ...pgtest.Option) (server *pgtest.Server, url string) {
	server = pgtest.New(t, serverURL(t), func(ctx context.Context, own string) error {
		url = own
		return script(schema)(ctx, own)
	}, opts...)
	return server, url
}

// setCases sets the number of rapid's cases until the end of the test.
func setCases(t *testing.T, n int) {
	usual := flag.Lookup("rapid.checks").Value.String()
	flag.Set("rapid.checks", fmt.Sprint(n))
	t.Cleanup(func() { flag.Set("rapid.checks", usual) })
}

// checkBriefly runs a spec on one process. By default, its only fault is the drift of the clock.
func checkBriefly(t *testing.T, server *pgtest.Server, setup func(*pgtest.Database) simbatest.Spec) {
	setCases(t, 2)
	simbatest.Check(t, func(t *rapid.T) simbatest.Spec {
		spec := setup(server.Reset(t))
		spec.Processes = max(spec.Processes, 1)
		if spec.Faults == nil {
			spec.Faults = []simbatest.Fault{simbatest.Drift}
		}
		if spec.Always == nil {
			spec.Always = func() error { return nil }
		}
		return spec
	})
}

// execute returns a function Start that runs each statement outside of a transaction.
func execute(db *pgtest.Database, statements ...string) func(context.Context, *simbatest.Process) error {
	return func(ctx context.Context, p *simbatest.Process) error {
		pool := db.Pool(p)
		for _, sql := range statements {
			if _, err := pool.Exec(ctx, sql); err != nil {
				return err
			}
		}
		return nil
	}
}

func script(sql string) func(context.Context, string) error {
	return func(ctx context.Context, url string) error {
		conn, err := pgx.Connect(ctx, url)
		if err != nil {
			return err
		}
		defer conn.Close(ctx)
		_, err = conn.Exec(ctx, sql)
		return err
	}
}

// inChild runs the test again in a new process, in which it calls check. A check cannot fail without
// failing its test.
func inChild(t *testing.T, seed int, check func(*testing.T), flags ...string) (output string, failed bool) {
	if os.Getenv(childVariable) != "" {
		flag.Set("test.short", fmt.Sprint(*isBrief))
		check(t)
		t.SkipNow() // the rest is for the parent
	}
	pattern := "^" + strings.ReplaceAll(regexp.QuoteMeta(t.Name()), "/", "$/^") + "$"
	flags = append(flags, "-test.v", "-test.run="+pattern, "-rapid.nofailfile", "-rapid.shrinktime=0s", fmt.Sprint("-rapid.seed=", seed))
	child := exec.Command(os.Args[0], flags...)
	child.Env = append(os.Environ(), childVariable+"="+serverURL(t))
	out, err := child.CombinedOutput()
	return string(out), err != nil
}

// wantFailure returns the output of a check, which must fail with all these texts.
func wantFailure(t *testing.T, seed int, check func(*testing.T), texts ...string) string {
	t.Helper()
	output, failed := inChild(t, seed, check)
	for _, text := range texts {
		if !failed || !strings.Contains(output, text) {
			t.Fatalf("seed %d: want a failure with %q, got:\n%s", seed, text, output)
		}
	}
	return output
}

// wantPass returns the output of a check, which must pass.
func wantPass(t *testing.T, seed int, check func(*testing.T), flags ...string) string {
	t.Helper()
	output, failed := inChild(t, seed, check, flags...)
	if failed || !strings.Contains(output, "OK, passed") {
		t.Fatalf("seed %d:\n%s", seed, output)
	}
	return output
}
