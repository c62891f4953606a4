//go:build unix

package command

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/simba-go/simba/internal/testkit/testtier"
)

func TestLockExitCodes(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	for script, want := range map[string]int{
		"exit 0":        0,
		"exit 7":        7,
		"kill -USR2 $$": 128 + 12,
		"kill -9 $$":    128 + 9,
		"exec /dev/nul": 127, // from the shell, which exits with 127 too
	} {
		p := w.start("lock", "x", "--", "sh", "-c", script)
		p.expectExit(want)
	}
	if !w.vacant("x") {
		t.Error("the lock was not released")
	}
}

func TestCommandEnvironment(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	for _, command := range []string{"lock", "run"} {
		p := w.start(command, "the.name", "--", "sh", "-c", `echo $SIMBA_NAME; echo $SIMBA_TOKEN; echo $SIMBA_SESSION; read line; cat; echo "$1" >&2`, "sh", "an argument")
		p.expectLine("the.name")
		token, session := p.line(), p.line()
		h := w.status("the.name")
		if fmt.Sprint(h.Token) != token || h.Session != session || h.Holder == "" {
			t.Errorf("CMD has token %s and session %s, and the status is %+v", token, session, h)
		}
		p.writeLine("")
		p.writeLine("stdin")
		p.in.Close()
		if got := p.readRest(); got != "stdin\n" {
			t.Errorf("stdin and stdout: got %q", got)
		}
		p.expectExit(0)
		if got := p.stderr.String(); got != "an argument" {
			t.Errorf("stderr: got %q", got)
		}
	}
}

func TestLockNotAcquired(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	holder := w.start("lock", "x", "--id", "the holder", "--", "sh", "-c", exitsOnInput)
	holder.beginToken()
	lock := func(timeout time.Duration) (stderr string) {
		p := w.start("lock", "x", "--timeout", timeout.String(), "--", "sh", "-c", "echo ran")
		p.expectExit(75)
		if got := p.readRest(); got != "" {
			t.Errorf("CMD has run: %q", got)
		}
		return p.stderr.String()
	}
	for _, timeout := range []time.Duration{0, 300 * time.Millisecond} {
		stderr := lock(timeout)
		// The error cannot name the holder if the timeout ends before the first answer of the store.
		for 0 < timeout && timeout < 4*time.Second && strings.HasSuffix(stderr, "timed out after "+timeout.String()) {
			timeout *= 2
			stderr = lock(timeout)
		}
		if !strings.HasPrefix(stderr, "simba: ") || !strings.Contains(stderr, `held by "the holder"`) || strings.Contains(stderr, "\n") {
			t.Errorf("--timeout %s: got %q", timeout, stderr)
		}
	}
	other := w.start("lock", "y", "--timeout", "0", "--", "true")
	other.expectExit(0)
	holder.writeLine("0")
	holder.expectExit(0)
}

// TestLockTimeoutIsOverWhenAcquired: a timeout limits the wait, not CMD.
func TestLockTimeoutIsOverWhenAcquired(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	p := w.start("lock", "x", "--timeout", "30s", "--", "sh", "-c", exitsOnTerm)
	p.beginToken()
	p.signal(syscall.SIGTERM)
	p.expectLine("asked")
	p.expectExit(3)
}

func TestLockWaits(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	first := w.start("lock", "x", "--", "sh", "-c", exitsOnInput)
	token := first.beginToken()
	second := w.start("lock", "x", "--", "sh", "-c", `echo "begin $SIMBA_TOKEN"`)
	first.writeLine("4")
	first.expectExit(4)
	if next := second.beginToken(); next <= token {
		t.Errorf("token %d after %d", next, token)
	}
	second.expectExit(0)
}

// TestLockCounts: many processes increment a number in a file. No increment is lost, and each process gets its turns.
func TestLockCounts(t *testing.T) {
	testtier.Long(t)
	const processes, rounds = 16, 3
	const longest = "4m" // long enough for all turns on a busy machine
	w := newTestEnv(t)
	if err := os.WriteFile(w.path("counter"), []byte("0\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	// Reading and writing takes several processes, so that an overlap would lose increments.
	const script = `n=$(cat counter); sleep 0.002; echo $((n + 1)) >counter`
	var all sync.WaitGroup
	waits := make([]time.Duration, processes)
	for i := range processes {
		all.Go(func() {
			for range rounds {
				begin := time.Now()
				cmd := exec.Command(binary, "lock", "counter", "--timeout", longest, "--", "sh", "-c", script)
				cmd.Env, cmd.Dir = w.env, w.home
				if out, err := cmd.CombinedOutput(); err != nil {
					t.Errorf("process %d: %v: %s", i, err, out)
					return
				}
				waits[i] = max(waits[i], time.Since(begin))
			}
		})
	}
	all.Wait()
	text, err := os.ReadFile(filepath.Join(w.home, "counter"))
	if err != nil {
		t.Fatal(err)
	}
	if got := strings.TrimSpace(string(text)); got != strconv.Itoa(processes*rounds) {
		t.Errorf("the counter is %s, want %d", got, processes*rounds)
	}
	t.Logf("the longest waits: %v", waits)
}

// TestMissingCommandFailsAtStart: a standby process fails at its start if CMD does not exist, and not when it becomes the leader.
func TestMissingCommandFailsAtStart(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	holder := w.start("lock", "x", "--", "sh", "-c", exitsOnInput)
	holder.beginToken()
	for _, command := range []string{"lock", "run"} {
		standby := w.start(command, "x", "--", "no-such-command")
		standby.expectExit(127)
	}
	holder.writeLine("0")
	holder.expectExit(0)
}

// TestLockInMemory: a store that other processes cannot see works for trying a command out, with a warning.
func TestLockInMemory(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	for _, command := range []string{"lock", "run"} {
		code, stdout, stderr := w.run(command, "x", "--store", "memory:", "--", "echo", "ran")
		if code != 0 || stdout != "ran\n" || !strings.Contains(stderr, "memory: is private to this process") {
			t.Errorf("%s: exit code %d, stdout %q, stderr %q", command, code, stdout, stderr)
		}
	}
}
