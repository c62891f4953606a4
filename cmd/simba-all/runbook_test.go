//go:build unix

package main

import (
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/simba-go/simba/internal/testkit/servers"
	"github.com/simba-go/simba/schedule/jobs"
)

// TestRunbook performs the entries about jobs in docs/runbook.md, on a SQL store and on one with
// compare-and-swap.
func TestRunbook(t *testing.T) {
	t.Parallel()
	t.Run("PostgreSQL", func(t *testing.T) {
		t.Parallel()
		s, err := servers.Postgres()
		servers.Check(t, err)
		defer s.Stop()
		performRunbook(t, s.URL)
	})
	t.Run("NATS", func(t *testing.T) {
		t.Parallel()
		s, err := server.NewServer(&server.Options{Host: "127.0.0.1", Port: server.RANDOM_PORT, JetStream: true, StoreDir: t.TempDir(), NoSigs: true, NoLog: true})
		if err != nil {
			t.Fatal(err)
		}
		s.Start()
		defer s.WaitForShutdown()
		defer s.Shutdown()
		if !s.ReadyForConnections(time.Minute) {
			t.Fatal("the server does not accept connections")
		}
		performRunbook(t, s.ClientURL())
	})
}

func performRunbook(t *testing.T, url string) {
	newShell(t, url).want(0, "ready", "migrate", "--new")
	var entries sync.WaitGroup // they mostly wait, so they need not count as parallel tests
	for name, perform := range map[string]func(*shell){
		"a job failed, run it again": failedAndRunAgain,
		"run a key again":            runKeyAgain,
		"stop it during an incident": pauseAndResume,
		"rewind a consumer":          rewind,
		"we deleted a job":           forgetJob,
	} {
		entries.Go(func() { t.Run(name, func(t *testing.T) { perform(newShell(t, url)) }) })
	}
	entries.Wait()
}

func failedAndRunAgain(s *shell) {
	s.start("schedule", "report", "--rate", "24h", "--durable", "--id", "web-1", "--", "sh", "-c", `echo $SIMBA_TICK >>ticks; test -e fixed || exit 7`)
	s.await("the failure", func() bool { return s.job("report").State == jobs.Failed })
	s.want(1, "report: last failure on web-1, tick ", "jobs", "report")
	s.want(1, "Z: exit code 7", "jobs", "report")
	s.want(1, "web-1", "jobs")
	s.want(7, "has failed", "jobs", "run", "report", "--tick", "last", "--wait")
	if err := os.WriteFile(filepath.Join(s.dir, "fixed"), nil, 0o600); err != nil {
		s.t.Fatal(err)
	}
	s.want(0, `"state": "succeeded"`, "jobs", "run", "report", "--tick", "last", "--wait", "--json")
	s.want(0, " ok ", "jobs", "report")
	if ticks := s.lines("ticks"); len(ticks) != 3 || len(slices.Compact(ticks)) != 1 {
		s.t.Errorf("the runs had the ticks %q, want the same one three times", s.lines("ticks"))
	}
}

func runKeyAgain(s *shell) {
	once := []string{"once", "billing", "--key", "2027-01", "--skipped-code", "9", "--", "true"}
	s.want(0, "", once...)
	s.want(9, "", once...)
	s.want(64, "add --yes", "jobs", "forget", "billing", "--key", "2027-01")
	s.want(0, "forgotten", "jobs", "forget", "billing", "--key", "2027-01", "--yes")
	s.want(0, "", "jobs", "pause", "billing")
	s.want(75, "was paused by", once...)
	s.want(0, `"was_paused": true`, "jobs", "resume", "billing", "--json")
	s.want(0, "", once...)
}

func pauseAndResume(s *shell) {
	schedule := []string{"schedule", "mailer", "--rate", "100ms", "--durable", "--", "sh", "-c", "echo run >>runs"}
	stop := s.start(schedule...)
	s.await("a run", func() bool { return len(s.lines("runs")) > 0 })
	s.want(0, `paused by "alice"`, "jobs", "pause", "mailer", "--reason", "wrong prices", "--id", "alice")
	s.await("the end of the last run", func() bool { return !s.job("mailer").Running })
	runs := len(s.lines("runs"))
	s.want(0, "has stepped down", "stepdown", "mailer", "--for", "0s")
	stop()
	s.start(schedule...)
	s.await("the next leader", func() bool { j := s.job("mailer"); return j.Leader != "" && j.State == jobs.Paused })
	s.want(0, `"wrong prices"`, "jobs", "mailer")
	s.want(75, "was paused by", "jobs", "run", "mailer")
	if now := len(s.lines("runs")); now != runs {
		s.t.Errorf("%d runs have started during the pause", now-runs)
	}
	s.want(0, "resumed", "jobs", "resume", "mailer")
	s.await("a run after the pause", func() bool { return len(s.lines("runs")) > runs })
}

func rewind(s *shell) {
	const consumer = `trap '"$0" checkpoint save 900; exit 0' TERM; echo "from-$("$0" checkpoint load)" >>starts
		"$0" checkpoint save 500; sleep 600 & wait`
	for range 2 {
		s.start("run", "outbox", "--", "sh", "-c", consumer, s.exe)
	}
	s.await("the checkpoint", func() bool { _, out := s.run("checkpoint", "load", "--name", "outbox"); return out == "500" })
	s.want(0, "saved", "checkpoint", "save", "--name", "outbox", "-1")
	s.await("the restart", func() bool { return len(s.lines("starts")) > 1 })
	if starts := s.lines("starts"); !slices.Equal(starts, []string{"from-", "from--1"}) {
		s.t.Errorf("the consumer has started %q", starts)
	}
}

func forgetJob(s *shell) {
	stop := s.start("schedule", "cleanup", "--rate", "200ms", "--durable", "--", "true")
	s.await("a run", func() bool { return !s.job("cleanup").LastSuccess.IsZero() })
	s.want(75, "is in use by", "jobs", "forget", "cleanup", "--yes")
	stop()
	s.await("the missed tick", func() bool { return s.job("cleanup").State == jobs.Overdue })
	s.want(1, "overdue", "jobs", "cleanup")
	s.want(68, "no process leads", "jobs", "run", "cleanup")
	s.want(0, `"name": "cleanup"`, "jobs", "forget", "cleanup", "--yes", "--json")
	s.want(66, "no job", "jobs", "cleanup")
}

// shell runs simba in a folder.
type shell struct {
	t             *testing.T
	exe, url, dir string
}

func newShell(t *testing.T, url string) *shell {
	exe, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	return &shell{t, exe, url, t.TempDir()}
}

func (s *shell) command(args []string) *exec.Cmd {
	cmd := exec.Command(s.exe, args...)
	cmd.Dir = s.dir
	cmd.Env = append(os.Environ(), asCommand+"=1", "SIMBA_STORE="+s.url, "GORACE=atexit_sleep_ms=0")
	return cmd
}

// start starts a service that notices requests quickly.
func (s *shell) start(args ...string) (stop func()) {
	cmd := s.command(append([]string{"--renew-interval", "1s"}, args...))
	if err := cmd.Start(); err != nil {
		s.t.Fatal(err)
	}
	stop = sync.OnceFunc(func() {
		_ = cmd.Process.Signal(syscall.SIGTERM) // fails if it has ended
		_ = cmd.Wait()
	})
	s.t.Cleanup(stop)
	return stop
}

func (s *shell) run(args ...string) (code int, output string) {
	cmd := s.command(args)
	out, _ := cmd.CombinedOutput()
	return cmd.ProcessState.ExitCode(), string(out)
}

func (s *shell) want(code int, text string, args ...string) {
	s.t.Helper()
	if got, out := s.run(args...); got != code || !strings.Contains(out, text) {
		s.t.Fatalf("simba %q exits with %d and prints %q; want %d and %q", args, got, out, code, text)
	}
}

// job returns the job of a name, or the zero Job if the store has none.
func (s *shell) job(name string) jobs.Job {
	out, _ := s.command([]string{"jobs", name, "--json"}).Output()
	var all []jobs.Job
	if json.Unmarshal(out, &all) != nil {
		return jobs.Job{}
	}
	return all[0]
}

func (s *shell) lines(file string) []string {
	data, _ := os.ReadFile(filepath.Join(s.dir, file)) // it may not exist yet
	return strings.Fields(string(data))
}

func (s *shell) await(what string, ok func() bool) {
	s.t.Helper()
	for end := time.Now().Add(time.Minute); !ok(); time.Sleep(100 * time.Millisecond) {
		if time.Now().After(end) {
			s.t.Fatalf("timed out waiting for %s", what)
		}
	}
}
