//go:build unix

package command

import (
	"os/exec"
	"strings"
	"syscall"
	"testing"

	"github.com/simba-go/simba/internal/testkit/servers"
	"github.com/simba-go/simba/internal/testkit/testtier"
)

func TestSignalsStopCommand(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	for _, command := range []string{"lock", "run"} {
		for _, sig := range []syscall.Signal{syscall.SIGTERM, syscall.SIGINT, syscall.SIGHUP, syscall.SIGQUIT} {
			p := w.start(command, "x", "--", "sh", "-c", exitsOnTerm)
			p.beginToken()
			p.signal(sig)
			p.expectLine("asked")
			p.expectExit(3)
			if p.readRest() != "" || p.stderr.String() != "" {
				t.Errorf("%s, %v: stderr %q", command, sig, p.stderr)
			}
			if !w.vacant("x") {
				t.Errorf("%s, %v: the lease was not released", command, sig)
			}
		}
	}
}

// TestSignalFreesLease: on each store that is a server, a signal releases the lease, so that it need not expire.
func TestSignalFreesLease(t *testing.T) {
	t.Parallel()
	for name, start := range map[string]func(...string) (*servers.Server, error){
		"redis": servers.Redis, "postgres": servers.Postgres, "mysql": servers.MariaDB, "zookeeper": servers.ZooKeeper,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			server, err := start()
			servers.Check(t, err)
			defer server.Stop()
			url := server.URL
			switch name {
			case "postgres":
				url = "postgres://postgres@" + server.Addr + "/postgres?sslmode=disable"
			case "mysql":
				url = "mysql://root@" + server.Addr + "/simba"
			}
			w := newTestEnv(t)
			w.env = append(w.env, "SIMBA_STORE="+url)
			w.run("migrate", "--new")
			for _, command := range []string{"lock", "run"} {
				p := w.start(command, "x", "--lease", "10s", "--log-level", "error", "--", "sh", "-c", exitsOnTerm)
				p.beginToken()
				p.signal(syscall.SIGTERM)
				p.expectLine("asked")
				p.expectExit(3)
				if out := w.mustRun("status", "--log-level", "error"); out != "No lease is held.\n" {
					t.Errorf("%s: the lease was not released: %s", command, out)
				}
			}
		})
	}
}

func TestSignalWhileWaiting(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	holder := w.start("lock", "x", "--", "sh", "-c", exitsOnInput)
	holder.beginToken()
	for _, command := range []string{"lock", "run"} {
		for _, sig := range []syscall.Signal{syscall.SIGTERM, syscall.SIGINT} {
			p := w.start(command, "x", "--log-level", "debug", "--", "sh", "-c", "echo ran")
			w.waitFor("a session", func() bool { return strings.Contains(p.stderr.String(), "session opened") })
			p.signal(sig)
			p.expectExit(128 + int(sig))
			if got := p.readRest(); got != "" {
				t.Errorf("CMD has run: %q", got)
			}
		}
	}
	holder.writeLine("0")
	holder.expectExit(0)
}

func TestSecondSignalKills(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	for _, command := range []string{"lock", "run"} {
		p := w.start(command, "x", "--grace", "1h", "--lease", "1h", "--", "sh", "-c", `trap "echo asked" TERM; echo "begin $SIMBA_TOKEN"; while :; do sleep 0.01; done`)
		p.beginToken()
		p.signal(syscall.SIGTERM)
		p.expectLine("asked")
		p.signal(syscall.SIGINT) // a second SIGTERM would count only after a second
		p.expectExit(137)
		p.readRest()
		if !w.vacant("x") {
			t.Errorf("%s: the lease was not released", command)
		}
	}
}

func TestGraceEnds(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	p := w.start("lock", "x", "--grace", "50ms", "--lease", "1h", "--", "sh", "-c", ignoresTerm)
	p.beginToken()
	p.signal(syscall.SIGTERM)
	p.expectExit(137)
	p.readRest()
}

// TestGraceEndsWithTheTerm: however long the grace, CMD is killed before another process can have the lease. simba keeps renewing
// the lease meanwhile.
func TestGraceEndsWithTheTerm(t *testing.T) {
	testtier.Long(t)
	t.Parallel()
	w := newTestEnv(t)
	for _, command := range []string{"lock", "run"} {
		p := w.start(command, "x", "--grace", "1h", "--lease", shortLease, "--", "sh", "-c", ignoresTerm)
		p.beginToken()
		p.signal(syscall.SIGTERM)
		p.expectExit(137)
		p.readRest()
	}
}

func TestUserSignalsAreForwarded(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	for _, command := range []string{"lock", "run"} {
		p := w.start(command, "x", "--", "sh", "-c", readsAfterUSR1)
		p.beginToken()
		p.signal(syscall.SIGUSR1)
		p.expectLine("usr1")
		p.writeLine("0")
		p.expectExit(0)
	}
}

// TestIgnoredSignalsStayIgnored: nohup and background jobs of a shell ignore some signals.
func TestIgnoredSignalsStayIgnored(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	p := w.startCommand(exec.Command("sh", "-c", `trap "" HUP INT; exec "$0" lock x -- sh -c "$1"`, binary, readsAfterUSR1))
	p.beginToken()
	p.signal(syscall.SIGHUP)
	p.signal(syscall.SIGINT)
	p.signal(syscall.SIGUSR1)
	p.expectLine("usr1")
	p.writeLine("6")
	p.expectExit(6)
}

func TestCommandDiesWithSimba(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	for _, command := range []string{"lock", "run"} {
		p := w.start(command, "x"+command, "--", "sh", "-c", ignoresTerm)
		p.beginToken()
		p.signal(syscall.SIGKILL)
		p.readRest() // returns when all processes that hold the pipe are gone
	}
}

func TestLongGraceIsReported(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	for flags, lease := range map[string]string{"--drift=0.01": "31s", "--renew-interval=1s": "22s"} {
		code, _, stderr := w.run("run", "x", "--grace", "20s", flags, "--", "true")
		if code != 0 || !strings.Contains(stderr, "--grace 20s; use --lease "+lease) {
			t.Errorf("%s: exit code %d, stderr %q; want advice to use a lease of %s", flags, code, stderr, lease)
		}
		w.mustRun("lock", "x", "--grace", "20s", "--lease", lease, flags, "--", "true")
	}
}
