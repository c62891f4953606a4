package testprocess

import (
	"bufio"
	"bytes"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"
)

// Timeout limits each wait. No test depends on it being short.
const Timeout = time.Minute

// Process is a child of a test. Call its methods from the goroutine of the test.
type Process struct {
	*Child
	Stdin  io.WriteCloser // a pipe
	Stdout *os.File       // a pipe: the child blocks if it is full; see Collect
	Reader *bufio.Reader  // reads Stdout
	Stderr Log            // all that the child has written there

	tb        testing.TB
	collector sync.WaitGroup
	mu        sync.Mutex
	collected []string
}

// Log is the path of a file that a process writes.
type Log string

// String returns what the process has written so far, without space around it.
func (l Log) String() string {
	text, err := os.ReadFile(string(l))
	if err != nil {
		return err.Error()
	}
	return string(bytes.TrimSpace(text))
}

// Start starts a command, and sets its three standard streams. At the end of the test, it kills the
// process, and logs its stderr if the test has failed.
func Start(tb testing.TB, cmd *exec.Cmd) *Process {
	tb.Helper()
	p := &Process{tb: tb, Stderr: Log(filepath.Join(tb.TempDir(), "stderr"))}
	// The child gets files, so Cmd.Wait does not wait for the processes that inherit them.
	stderr, err := os.Create(string(p.Stderr))
	p.must(err)
	defer stderr.Close()
	out, outEnd, err := os.Pipe()
	p.must(err)
	defer outEnd.Close()
	p.Stdout, p.Reader = out, bufio.NewReader(out)
	cmd.Stdout, cmd.Stderr = outEnd, stderr
	p.Stdin, err = cmd.StdinPipe()
	p.must(err)
	p.Child, err = Launch(cmd)
	p.must(err)
	tb.Cleanup(func() {
		p.Kill()
		out.Close()
		p.collector.Wait()
		if tb.Failed() {
			tb.Logf("stderr of process %d, %q:\n%s", p.Pid(), cmd.Args[1:], p.Stderr)
		}
	})
	return p
}

func (p *Process) must(err error) {
	p.tb.Helper()
	if err != nil {
		p.tb.Fatal(err)
	}
}

// limitRead makes a read fail after Timeout. Pipes have no deadlines on Windows.
func (p *Process) limitRead() *time.Timer {
	p.Stdout.SetReadDeadline(time.Time{}) // the test may have set one for a read of its own
	return time.AfterFunc(Timeout, func() { p.Stdout.Close() })
}

// Next returns the next line of the output, or false at its end.
func (p *Process) Next() (line string, ok bool) {
	p.tb.Helper()
	defer p.limitRead().Stop()
	line, err := p.Reader.ReadString('\n')
	if err != nil && err != io.EOF {
		p.tb.Fatalf("process %d has printed no line within %v, only %q: %v", p.Pid(), Timeout, line, err)
	}
	return strings.TrimSuffix(line, "\n"), err == nil
}

// Line returns the next line of the output, and fails the test at its end.
func (p *Process) Line() string {
	p.tb.Helper()
	line, ok := p.Next()
	if !ok {
		p.tb.Fatalf("the output of process %d has ended with %q, want a line", p.Pid(), line)
	}
	return line
}

// Expect checks the next line of the output.
func (p *Process) Expect(want string) {
	p.tb.Helper()
	if got := p.Line(); got != want {
		p.tb.Fatalf("process %d has printed %q, want %q", p.Pid(), got, want)
	}
}

// SkipTo logs lines until one begins with prefix, and returns the rest of that line.
func (p *Process) SkipTo(prefix string) string {
	p.tb.Helper()
	for end := time.Now().Add(Timeout); time.Now().Before(end); {
		line := p.Line()
		p.tb.Logf("%d: %s", p.Pid(), line)
		if rest, ok := strings.CutPrefix(line, prefix); ok {
			return rest
		}
	}
	p.tb.Fatalf("process %d has not printed %q within %v", p.Pid(), prefix, Timeout)
	return ""
}

// Rest returns the output up to its end, when the process and all that it has started are gone.
func (p *Process) Rest() string {
	p.tb.Helper()
	defer p.limitRead().Stop()
	rest, err := io.ReadAll(p.Reader)
	if err != nil {
		p.tb.Fatalf("the output of process %d is still open after %v and %q: %v", p.Pid(), Timeout, rest, err)
	}
	return string(rest)
}

// Collect reads the output in the background from now on. Only Collected returns it.
func (p *Process) Collect() {
	p.collector.Go(func() {
		for lines := bufio.NewScanner(p.Reader); lines.Scan(); {
			p.mu.Lock()
			p.collected = append(p.collected, lines.Text())
			p.mu.Unlock()
		}
	})
}

// Collected returns the lines that Collect has read so far. After Wait, these are all.
func (p *Process) Collected() []string {
	p.mu.Lock()
	defer p.mu.Unlock()
	return slices.Clip(p.collected)
}

// Send writes a line to the input.
func (p *Process) Send(line string) {
	p.tb.Helper()
	_, err := io.WriteString(p.Stdin, line+"\n")
	p.must(err)
}

// Signal sends a signal, and fails the test if the process has ended.
func (p *Process) Signal(s os.Signal) {
	p.tb.Helper()
	p.must(p.Cmd.Process.Signal(s))
}

// Wait waits until the process has ended, and returns the result of Cmd.Wait.
func (p *Process) Wait() error {
	p.tb.Helper()
	select {
	case <-p.Ended:
	case <-time.After(Timeout):
		p.tb.Fatalf("process %d has not ended within %v", p.Pid(), Timeout)
	}
	defer p.limitRead().Stop()
	p.collector.Wait()
	return p.err
}

// Eventually waits until a condition holds, and fails the test after Timeout.
func Eventually(tb testing.TB, what string, condition func() bool) {
	tb.Helper()
	Within(tb, Timeout, what, condition)
}

// Within is like [Eventually], with a different limit.
func Within(tb testing.TB, limit time.Duration, what string, condition func() bool) {
	tb.Helper()
	// A long wait asks less often, and leaves the processors to other tests.
	for begun := time.Now(); !condition(); time.Sleep(time.Millisecond + min(time.Since(begun)/50, 4*time.Millisecond)) {
		if time.Since(begun) > limit {
			tb.Fatalf("did not happen within %v: %s", limit, what)
		}
	}
}
