package main

import (
	"bufio"
	"errors"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats-server/v2/server"

	"github.com/simba-go/simba/internal/testkit/servers"
	"github.com/simba-go/simba/internal/testkit/testmachine"
	"github.com/simba-go/simba/internal/testkit/testprocess"
)

// asCommand is the variable that makes the test binary the command.
const asCommand = "SIMBA_TEST_COMMAND"

func TestMain(m *testing.M) {
	if os.Getenv(withoutNamesVariable) != "" {
		withoutNames()
	}
	if os.Getenv(asCommand) != "" {
		main()
	}
	testmachine.UsePlainSettings()
	os.Exit(m.Run())
}

// TestNATS: the commands work on a NATS server.
func TestNATS(t *testing.T) {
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
	checkCommands(t, s.ClientURL())
	checkFree(t, s.ClientURL())
}

// TestEtcd: the commands work on an etcd server.
func TestEtcd(t *testing.T) {
	program, err := servers.Build("../../backend/etcd/testserver", "testserver")
	servers.Check(t, err)
	s, err := servers.Etcd(program)
	servers.Check(t, err)
	defer s.Stop()
	checkCommands(t, s.URL)
}

// TestS3: the command knows the URLs of S3. The tests of the package use a server.
func TestS3(t *testing.T) {
	exe, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	cmd := exec.Command(exe, "status")
	cmd.Env = append(os.Environ(), asCommand+"=1", "SIMBA_STORE=s3://key:secret@bucket")
	out, _ := cmd.CombinedOutput()
	if code := cmd.ProcessState.ExitCode(); code != 64 || !strings.Contains(string(out), "set AWS_ACCESS_KEY_ID") || strings.Contains(string(out), "secret") {
		t.Errorf("simba status exits with %d and prints %q; want 64, and what to do without the secret", code, out)
	}
}

// checkCommands runs commands on the store at url.
func checkCommands(t *testing.T, url string) {
	t.Helper()
	exe := testmachine.Executable(t)
	for _, c := range []struct{ args, want string }{
		{"migrate --new", "simba: the store is ready"},
		{"lock job --timeout 0 -- " + exe + " status", "job "},
		{"migrate --dry-run --json", `"steps":[]`},
		{"doctor", "the store is up to date"},
		{"doctor --json", "the user may use sessions, leases and notes"},
		{"status", "No lease is held."},
	} {
		cmd := exec.Command(exe, strings.Fields(c.args)...)
		cmd.Env = append(os.Environ(), asCommand+"=1", "SIMBA_STORE="+url)
		if out, err := cmd.CombinedOutput(); err != nil || !strings.Contains(string(out), c.want) {
			t.Errorf("simba %s: %v, and it prints %q, want %q", c.args, err, out, c.want)
		}
	}
}

// TestMetrics: --http also serves metrics.
func TestMetrics(t *testing.T) {
	exe, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	cmd := exec.Command(exe, "run", "job", "--once", "--http", "0", "--log-level", "info", "--", "sh", "-c", "echo leading >&2; read line; exit 0")
	cmd.Env = append(os.Environ(), asCommand+"=1", "SIMBA_STORE=sqlite:"+filepath.Join(t.TempDir(), "leases.db"))
	stdin, err := cmd.StdinPipe() // CMD ends when it is closed
	if err != nil {
		t.Fatal(err)
	}
	stderr, err := cmd.StderrPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	defer cmd.Process.Kill() // fails if it has ended
	url := ""
	lines := bufio.NewScanner(stderr)
	for lines.Scan() && lines.Text() != "leading" {
		if _, after, found := strings.Cut(lines.Text(), "url="); found {
			url = after
		}
	}
	resp, err := http.Get(url + "metrics")
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	metrics, err := io.ReadAll(resp.Body)
	if err != nil || !strings.Contains(string(metrics), `leader_election_master_status{name="job"} 1`) {
		t.Errorf("%v, %s", err, metrics)
	}
	stdin.Close()
	io.Copy(io.Discard, stderr)
	if err := cmd.Wait(); err != nil {
		t.Error(err)
	}
}

// checkFree lets simba doctor notice a holder with a shorter lease, and simba free take its lease away.
func checkFree(t *testing.T, url string) {
	command := func(args string) *exec.Cmd {
		cmd := exec.CommandContext(t.Context(), os.Args[0], strings.Fields(args)...)
		cmd.Env = append(os.Environ(), asCommand+"=1", "SIMBA_STORE="+url)
		return cmd
	}
	holder := command("lock job --lease 5s -- sh -c")
	holder.Args = append(holder.Args, "echo held; exec sleep 600")
	stdout, err := holder.StdoutPipe()
	if err := errors.Join(err, holder.Start()); err != nil {
		t.Fatal(err)
	}
	bufio.NewScanner(stdout).Scan()
	for _, c := range []struct{ args, want string }{
		{"doctor --json", "set max_lease=15s"},
		{"free job --yes --store " + url + "?max_lease=5s", `has lost "job"`},
	} {
		if out, err := command(c.args).CombinedOutput(); err != nil || !strings.Contains(string(out), c.want) {
			t.Fatalf("simba %s: %v, and it prints %s, want %q", c.args, err, out, c.want)
		}
	}
	if err := holder.Wait(); holder.ProcessState.ExitCode() != 76 {
		t.Errorf("the holder ended with %v, want the exit code 76", err)
	}
}

func TestGuardInitializesNoStore(t *testing.T) { testprocess.CheckLightGuard(t, os.Args[0]) }
