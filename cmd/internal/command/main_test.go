package command

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"runtime/debug"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"go.uber.org/goleak"

	"github.com/simba-go/simba/cmd/internal/child"
	"github.com/simba-go/simba/cmd/internal/runner"
	"github.com/simba-go/simba/internal/testkit/testmachine"
	"github.com/simba-go/simba/internal/testkit/testprocess"
)

// testTimeout is how long a test waits for an expected event. No test depends on it being short.
const testTimeout = testprocess.Timeout

// binary is the path of the command, built with the race detector if the tests are.
var binary string

func TestMain(m *testing.M) {
	child.RunGuard()
	if delay, err := time.ParseDuration(os.Getenv(patientVar)); err == nil {
		os.Exit(patientMain(delay))
	}
	os.Exit(testMain(m))
}

// patientVar makes the test binary run patientMain with this delay.
const patientVar = "PATIENT_SIMBA"

// patientMain is simba with more time for a signal to reach all processes. After a signal, it begins
// to close its client only after delay, as on a busy machine.
func patientMain(delay time.Duration) int {
	a := &app{args: os.Args[1:], signals: runner.HandleSignals(), settle: 2 * time.Second, spread: testTimeout}
	ctx, cancel := context.WithCancelCause(context.Background())
	context.AfterFunc(a.signals.StopRequested, func() {
		time.Sleep(delay)
		cancel(context.Cause(a.signals.StopRequested))
	})
	err := a.root().ExecuteContext(ctx)
	a.global.flushLogs()
	return report(os.Stderr, err, a.args...)
}

func testMain(m *testing.M) int {
	testmachine.UsePlainSettings()
	folder, err := os.MkdirTemp("", "simba-test-")
	if err != nil {
		panic(err)
	}
	defer os.RemoveAll(folder)
	binary = filepath.Join(folder, "simba.exe")
	info, _ := debug.ReadBuildInfo()
	race := slices.Contains(info.Settings, debug.BuildSetting{Key: "-race", Value: "true"})
	if out, err := exec.Command("go", "build", fmt.Sprint("-race=", race), "-buildvcs=false", "-o", binary, "../../simba").CombinedOutput(); err != nil {
		fmt.Fprintf(os.Stderr, "%v\n%s", err, out)
		return 1
	}
	catchIgnoredSignals()
	code := m.Run()
	if err := goleak.Find(); err != nil && code == 0 {
		fmt.Fprintln(os.Stderr, err)
		return 1
	}
	return code
}

// catchIgnoredSignals makes the processes of the tests start with signals that end them. nohup and background jobs of a shell
// ignore some, and child processes inherit that.
func catchIgnoredSignals() {
	for _, sig := range []os.Signal{syscall.SIGHUP, syscall.SIGINT} {
		if signal.Ignored(sig) {
			signal.Notify(make(chan os.Signal, 1), sig)
		}
	}
}

// testEnv is the environment of the processes of one test.
type testEnv struct {
	t    *testing.T
	home string // the home folder
	env  []string
}

func newTestEnv(t *testing.T) *testEnv {
	t.Helper()
	home := t.TempDir()
	w := &testEnv{t: t, home: home}
	// The guard of a killed simba may open the store, and so create files, while the folder is removed.
	t.Cleanup(func() { w.waitFor("the removal of the home folder", func() bool { return os.RemoveAll(home) == nil }) })
	for _, v := range os.Environ() {
		if !strings.HasPrefix(v, "SIMBA_") && !strings.HasPrefix(v, "XDG_") {
			w.env = append(w.env, v)
		}
	}
	w.env = append(w.env, "HOME="+home, "LocalAppData="+home, "TMPDIR="+home,
		"SIMBA_STORE=sqlite:"+w.path("leases.db"),
		// Exit with 66 after a race, and without the second that the detector waits by default.
		"GORACE=atexit_sleep_ms=0 halt_on_error=1")
	return w
}

func (w *testEnv) path(name string) string { return filepath.Join(w.home, name) }

// process is a running simba.
type process struct {
	*testprocess.Process
	t      *testing.T
	cmd    *exec.Cmd
	in     io.WriteCloser
	out    *os.File // the output of simba and of all processes that it has started
	lines  *bufio.Reader
	stderr testprocess.Log
}

// start starts simba with args.
func (w *testEnv) start(args ...string) *process {
	w.t.Helper()
	return w.startCommand(exec.Command(binary, args...))
}

// startCommand starts a command that becomes simba.
func (w *testEnv) startCommand(cmd *exec.Cmd) *process {
	w.t.Helper()
	cmd.Env, cmd.Dir = w.env, w.home
	p := testprocess.Start(w.t, cmd)
	return &process{p, w.t, cmd, p.Stdin, p.Stdout, p.Reader, p.Stderr}
}

func (p *process) line() string           { p.t.Helper(); return p.Line() }
func (p *process) expectLine(want string) { p.t.Helper(); p.Expect(want) }
func (p *process) readRest() string       { p.t.Helper(); return p.Rest() }
func (p *process) signal(s os.Signal)     { p.t.Helper(); p.Signal(s) }
func (p *process) writeLine(line string)  { p.t.Helper(); p.Send(line) }

// wait returns the exit code of simba.
func (p *process) wait() int {
	p.t.Helper()
	p.Wait() // how it ended is in ProcessState
	if status := p.cmd.ProcessState.Sys().(syscall.WaitStatus); status.Signaled() && status.Signal() == syscall.SIGINT {
		return 130 // the tests run at a terminal; see child.PassInterruptOn
	}
	return p.cmd.ProcessState.ExitCode()
}

// expectExit waits until simba has ended, and checks its exit code.
func (p *process) expectExit(want int) {
	p.t.Helper()
	if got := p.wait(); got != want {
		p.t.Errorf("%q ended with %d, want %d; stderr: %s", p.cmd.Args[1:], got, want, p.stderr)
	}
}

// run runs simba until it ends.
func (w *testEnv) run(args ...string) (code int, stdout, stderr string) {
	w.t.Helper()
	p := w.start(args...)
	p.in.Close()
	stdout = p.readRest()
	return p.wait(), stdout, p.stderr.String()
}

// mustRun runs simba and fails the test unless simba exits with 0 and an empty stderr.
func (w *testEnv) mustRun(args ...string) (stdout string) {
	w.t.Helper()
	code, stdout, stderr := w.run(args...)
	if code != 0 || stderr != "" {
		w.t.Fatalf("%q: exit code %d, stderr %q", args, code, stderr)
	}
	return stdout
}

// waitFor waits until ok returns true.
func (w *testEnv) waitFor(what string, ok func() bool) {
	w.t.Helper()
	testprocess.Eventually(w.t, what, ok)
}

func TestGuardInitializesNoStore(t *testing.T) { testprocess.CheckLightGuard(t, binary) }
