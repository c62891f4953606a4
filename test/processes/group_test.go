//go:build unix

package processes_test

import (
	"flag"
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/backend/registry"
	"github.com/simba-go/simba/internal/testkit/servers"
	"github.com/simba-go/simba/internal/testkit/testprocess"
)

var (
	members    = flag.Int("members", 4, "the number of processes of TestGroup")
	partitions = flag.Int("partitions", 64, "the number of partitions of TestGroup")
	groupStore = flag.String("group-store", "redis", "the store of TestGroup: redis or postgres")
	// The limits hold on a machine that has time for all processes.
	measure = flag.Bool("measure", false, "TestGroup also kills and suspends members, and fails if the group takes too long or moves too much")
)

// groupCluster is a cluster whose processes share partitions.
type groupCluster struct {
	*cluster
	url      string
	read     int         // lines of the journal
	runsAt   map[int]int // the process that runs the task of each partition
	last     map[int]int // the same, also after the end of the task
	moves    int         // how often a partition got another process
	overlaps int         // tasks that began while another process ran that of the same partition
}

// readJournal reads what the tasks have written since the last call.
func (c *groupCluster) readJournal() {
	c.t.Helper()
	text, err := os.ReadFile(partitionsPath(c.dir))
	if err != nil && !os.IsNotExist(err) {
		c.t.Fatal(err)
	}
	lines := strings.SplitAfter(string(text), "\n")
	for ; c.read < len(lines)-1; c.read++ {
		var what string
		var partition, pid int
		if _, err := fmt.Sscan(lines[c.read], &what, &partition, &pid); err != nil {
			c.t.Fatal(err)
		}
		if what == "end" {
			if c.runsAt[partition] == pid {
				delete(c.runsAt, partition)
			}
			continue
		}
		if other := c.runsAt[partition]; other != 0 {
			c.overlaps++
		}
		if last := c.last[partition]; last != 0 && last != pid {
			c.moves++
		}
		c.runsAt[partition], c.last[partition] = pid, pid
	}
}

// balanced reports whether all partitions run, and the numbers of two members differ by one at most.
func (c *groupCluster) balanced() bool {
	c.readJournal()
	shares := make(map[int]int)
	for _, pid := range c.runsAt {
		shares[pid]++
	}
	for _, p := range c.processes {
		if n := shares[p.Pid()]; n < *partitions/len(c.processes) || n > (*partitions+len(c.processes)-1)/len(c.processes) {
			return false
		}
	}
	return len(c.runsAt) == *partitions
}

// waitBalanced waits until the group is balanced, and logs how long that took since began. It returns the moves since
// the last call.
func (c *groupCluster) waitBalanced(what string, began time.Time, limit time.Duration) int {
	c.t.Helper()
	if !c.waitUpTo(testprocess.Timeout, c.balanced) {
		shares := make(map[int]int)
		for _, pid := range c.runsAt {
			shares[pid]++
		}
		c.t.Fatalf("%s: after %v, the members run %v partitions of %d", what, testprocess.Timeout, shares, *partitions)
	}
	took, moves := time.Since(began).Round(10*time.Millisecond), c.moves
	c.moves = 0
	c.t.Logf("%s: balanced after %v, %d moves", what, took, moves)
	if *measure && took > limit {
		c.t.Errorf("%s took %v, want at most %v", what, took, limit)
	}
	return moves
}

// join starts a member, and waits until it has a seat.
func (c *groupCluster) join() *process {
	c.t.Helper()
	c.start("member", c.url, strconv.Itoa(*partitions))
	p := c.processes[len(c.processes)-1]
	c.waitFor("a member to join", func() bool { return p.printed("joined") })
	return p
}

// TestGroup shares partitions among processes, and replaces all of them one after the other. The tasks of a partition never
// overlap.
//
//	go test -v ./test/processes -run TestGroup -members 16 -partitions 1024 -measure
func TestGroup(t *testing.T) {
	start, args := servers.Redis, []string(nil)
	if *groupStore == "postgres" {
		start, args = servers.Postgres, []string{"-c", "max_connections=200"} // a process has up to 7
	}
	server, err := start(args...)
	servers.Check(t, err)
	t.Cleanup(func() { server.Stop() })
	// Otherwise Redis grants no lease at first, because it may have been restarted.
	if _, err := registry.Migrate(t.Context(), server.URL, backend.MigrateOptions{New: true}); err != nil {
		t.Fatal(err)
	}
	lease := time.Minute // so that none expires on a busy machine
	if *measure {
		lease = 15 * time.Second
	}
	c := &groupCluster{cluster: newCluster(t, 0, lease), url: server.URL, runsAt: make(map[int]int), last: make(map[int]int)}
	began := time.Now()
	for range *members - 1 {
		c.start("member", c.url, strconv.Itoa(*partitions))
	}
	c.waitBalanced("the start", began, 2*lease)
	c.join()
	c.waitBalanced("a new member", time.Now(), 3*time.Second)

	moves := 0
	began = time.Now()
	for _, old := range slices.Clone(c.processes) {
		c.join()
		old.Stdin.Close()
		replaced := time.Now()
		c.waitExit(old, true)
		moves += c.waitBalanced("a replaced member", replaced, 5*time.Second)
	}
	t.Logf("the rolling restart took %v and %d moves of %d partitions", time.Since(began), moves, *partitions)
	if *measure && 10*moves > 12**partitions {
		t.Errorf("%d moves, want at most %d", moves, 12**partitions/10)
	}
	if *measure {
		c.measureCalls()
		c.killAndSuspend()
	}
	if c.overlaps > 0 {
		t.Errorf("%d tasks began before the previous one of their partition had ended", c.overlaps)
	}
}

// forget ignores the tasks of a process whose leases will expire.
func (c *groupCluster) forget(p *process) {
	c.readJournal()
	for partition, pid := range c.runsAt {
		if pid == p.Pid() {
			delete(c.runsAt, partition)
		}
	}
}

// usage returns how many calls a member has made so far, and logs its resources.
func (c *groupCluster) usage(p *process) (calls int) {
	c.t.Helper()
	lines := p.countLines("usage")
	p.Send("")
	c.waitFor("the usage of a member", func() bool { return p.countLines("usage") > lines })
	output := p.Collected()
	line := output[len(output)-1]
	if _, err := fmt.Sscanf(line, "usage %d calls", &calls); err != nil {
		c.t.Fatalf("%q: %v", line, err)
	}
	c.t.Log(line)
	return calls
}

// measureCalls counts the calls of a member while nothing changes: a renewal and a look at the owners in each interval, in
// batches of 1,000 names.
func (c *groupCluster) measureCalls() {
	c.t.Helper()
	const intervals = 4
	member := c.processes[0]
	time.Sleep(c.lease / 3) // until the members have seen the last change
	before := c.usage(member)
	time.Sleep(intervals * c.lease / 3)
	calls := c.usage(member) - before
	c.t.Logf("%d calls in %d intervals", calls, intervals)
	looks := (*partitions + 2*(2**members+8) + backend.MaxBatch - 1) / backend.MaxBatch
	if most := (intervals + 1) * (looks + 1); calls > most {
		c.t.Errorf("a member made %d calls in %d intervals, want at most %d", calls, intervals, most)
	}
}

func (c *groupCluster) killAndSuspend() {
	limit := c.lease + 4*time.Second
	killed, began := c.processes[0], time.Now()
	killed.Signal(syscall.SIGKILL)
	c.waitExit(killed, false)
	c.forget(killed)
	c.waitBalanced("a member was killed", began, limit)

	suspended, began := c.processes[0], time.Now()
	suspended.Signal(syscall.SIGSTOP)
	c.forget(suspended)
	c.processes = c.processes[1:]
	c.waitBalanced("a member was suspended", began, limit)
	suspended.Signal(syscall.SIGCONT)
	c.processes = append(c.processes, suspended)
	c.waitBalanced("the member continues", time.Now(), c.lease/3+4*time.Second)
}
