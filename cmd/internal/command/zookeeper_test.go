//go:build unix

package command

import (
	"strings"
	"syscall"
	"testing"

	"github.com/simba-go/simba/internal/testkit/servers"
)

// TestZooKeeperGrantsLess: the servers grant less than the lease that is requested. The command reports that once, and works: one
// process takes over after a crash, which happens sooner than the lease says, and another after an orderly end.
func TestZooKeeperGrantsLess(t *testing.T) {
	t.Parallel()
	server, err := servers.ZooKeeper("maxSessionTimeout=18000")
	servers.Check(t, err)
	defer server.Stop()
	w := newTestEnv(t)
	w.env = append(w.env, "SIMBA_STORE="+server.URL)
	w.run("migrate", "--new")
	node := func(label string) *process {
		return w.start("run", "job", "--lease", "1m", "--id", label, "--", "sh", "-c", "echo "+label+"; exec cat")
	}
	a := node("a")
	a.expectLine("a")
	b := node("b")
	w.waitFor("b waits", func() bool { return strings.Contains(b.stderr.String(), "grants less") })
	a.signal(syscall.SIGKILL)
	b.expectLine("b")
	c := node("c")
	w.waitFor("c waits", func() bool { return strings.Contains(c.stderr.String(), "grants less") })
	b.signal(syscall.SIGTERM)
	c.expectLine("c")
	b.expectExit(143)
	c.signal(syscall.SIGTERM)
	c.expectExit(143)
	for _, p := range []*process{b, c} {
		output := p.stderr.String()
		if strings.Count(output, "\n") > 0 || !strings.Contains(output, "asked=1m0s granted=7.5s") {
			t.Errorf("got %s", output)
		}
	}
	w.expectStderr("A=", 0, "the store grants only 7.5s of --lease 1m0s", "lock", "job", "--lease", "1m", "--grace", "20s", "--", "true")
	// simba status requests no lease, so it does not warn.
	if output := w.mustRun("status"); output != "No lease is held.\n" {
		t.Errorf("status prints %q", output)
	}
}

// TestZooKeeperDemo runs the demo on a real server.
func TestZooKeeperDemo(t *testing.T) {
	t.Parallel()
	server, err := servers.ZooKeeper()
	servers.Check(t, err)
	defer server.Stop()
	w := newTestEnv(t)
	w.run("migrate", "--new", "--store", server.URL)
	if output := w.mustRun("demo", "--log-level", "error", "--store", server.URL); !strings.Contains(output, "never two leaders at once") {
		t.Errorf("got %s", output)
	}
}
