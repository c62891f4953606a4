//go:build unix

package processes_test

import (
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/simba-go/simba/fence/fencefile"
	"github.com/simba-go/simba/internal/testkit/testprocess"
)

// cluster runs several processes that share a folder.
type cluster struct {
	t         *testing.T
	dir       string
	lease     time.Duration
	processes []*process
	exited    []*process // processes that have ended
}

func newCluster(t *testing.T, size int, lease time.Duration) *cluster {
	t.Helper()
	c := &cluster{t: t, dir: t.TempDir(), lease: lease}
	for range size {
		c.start()
	}
	return c
}

// process is one process of a cluster.
type process struct{ *testprocess.Process }

// start starts a process, which is killed at the end of the test if it still runs. The process runs
// [runContender], or [runHolder] if the name of one of leaseHolders is given, or [runMember] for "member", the URL of a
// store and a number of partitions.
func (c *cluster) start(args ...any) {
	c.t.Helper()
	p := &process{testprocess.Start(c.t, testprocess.Self(dirVariable+"="+c.dir, append([]any{c.lease}, args...)...))}
	p.Collect()
	c.processes = append(c.processes, p)
}

func (p *process) printed(line string) bool { return slices.Contains(p.Collected(), line) }

// countLines returns the number of output lines that begin with a text.
func (p *process) countLines(begin string) (n int) {
	for _, line := range p.Collected() {
		if strings.HasPrefix(line, begin) {
			n++
		}
	}
	return n
}

func (c *cluster) countLines(begin string) (n int) {
	for _, p := range append(slices.Clone(c.processes), c.exited...) {
		n += p.countLines(begin)
	}
	return n
}

// waitExit waits until a process has ended.
func (c *cluster) waitExit(p *process, wantSuccess bool) {
	c.t.Helper()
	if err := p.Wait(); (err == nil) != wantSuccess {
		c.t.Fatalf("process %d ended with %v, want success: %v", p.Pid(), err, wantSuccess)
	}
	c.exited = append(c.exited, p)
	c.processes = slices.DeleteFunc(c.processes, func(other *process) bool { return other == p })
}

// waitFor waits for a condition, and fails the test after the timeout.
func (c *cluster) waitFor(what string, ok func() bool) {
	c.t.Helper()
	testprocess.Eventually(c.t, what, ok)
}

func (c *cluster) waitUpTo(d time.Duration, ok func() bool) bool {
	for end := time.Now().Add(d); !ok(); time.Sleep(time.Millisecond) {
		if time.Now().After(end) {
			return false
		}
	}
	return true
}

// writer says which process has written a line of the fenced file, and under which token.
type writer struct {
	token uint64
	pid   int
}

// lastWriter returns the writer of the last line of the fenced file.
func (c *cluster) lastWriter() (w writer) {
	c.t.Helper()
	const most = 100 // longer than two lines
	f, err := os.Open(fencedPath(c.dir))
	if os.IsNotExist(err) {
		return writer{}
	}
	if err != nil {
		c.t.Fatal(err)
	}
	defer f.Close()
	end, err := f.Seek(0, io.SeekEnd)
	if err != nil {
		c.t.Fatal(err)
	}
	tail, err := io.ReadAll(io.NewSectionReader(f, max(0, end-most), most))
	if err != nil {
		c.t.Fatal(err)
	}
	lines := strings.Split(string(tail), "\n") // the last element is empty, or an incomplete line
	if len(lines) < 2 {
		return writer{}
	}
	if _, err := fmt.Sscan(lines[len(lines)-2], &w.token, &w.pid); err != nil {
		c.t.Fatalf("the last line is %q: %v", lines[len(lines)-2], err)
	}
	return w
}

// nextLeader waits until a process has written under a higher token, and returns that process. It ignores processes that have
// ended: on a busy machine, a leader can lose its term and win another one before the test ends it.
func (c *cluster) nextLeader(last writer) (writer, *process) {
	c.t.Helper()
	var w writer
	c.waitFor(fmt.Sprintf("a new leader after %+v", last), func() bool {
		w = c.lastWriter()
		return w.token > last.token && c.processOf(w) != nil
	})
	return w, c.processOf(w)
}

// processOf returns the process of a writer, or nil if it has ended.
func (c *cluster) processOf(w writer) *process {
	i := slices.IndexFunc(c.processes, func(p *process) bool { return p.Pid() == w.pid })
	if i < 0 {
		return nil
	}
	return c.processes[i]
}

// stopAndCheck stops all processes, and checks the files that they have written.
func (c *cluster) stopAndCheck() journalCounts {
	c.t.Helper()
	for _, p := range slices.Clone(c.processes) {
		p.Stdin.Close()
		c.waitExit(p, true)
	}
	v, err := checkJournal(c.read(journalPath(c.dir)))
	if err != nil {
		c.t.Errorf("the journal: %v", err)
	}
	lines, last, err := checkFencedFile(c.read(fencedPath(c.dir)))
	if err != nil {
		c.t.Errorf("the fenced file: %v", err)
	}
	if highest, err := fencefile.New(fencedPath(c.dir)).Highest(); err != nil || highest != last {
		c.t.Errorf("the last token in the fenced file is %d, but the guard has %d, %v", last, highest, err)
	}
	c.t.Logf("%d terms, of which %d ended in time; %d fenced writes in token order, %d refused",
		v.begins, v.inTime, lines, c.countLines("refused"))
	for _, wrong := range []string{"valid but refused", "failed"} {
		if n := c.countLines(wrong); n > 0 {
			c.t.Errorf("%d lines of output begin with %q", n, wrong)
		}
	}
	return v
}

func (c *cluster) read(path string) string {
	c.t.Helper()
	text, err := os.ReadFile(path)
	if err != nil {
		c.t.Fatal(err)
	}
	return string(text)
}
