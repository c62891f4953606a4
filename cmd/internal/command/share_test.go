//go:build unix

package command

import (
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/simba-go/simba/cmd/internal/exit"
	"github.com/simba-go/simba/internal/testkit/testtier"
)

// reportsPartition is a CMD that reports its partition, and runs until it gets SIGTERM. First it reads its input, which must be
// empty: if a CMD had the terminal, ^C would not reach simba.
const reportsPartition = `cat; trap "echo end $SIMBA_PARTITION; exit 3" TERM; trap "echo usr1 $SIMBA_PARTITION" USR1
echo "begin $SIMBA_PARTITION of $SIMBA_PARTITIONS $SIMBA_NAME $SIMBA_TOKEN"; while :; do sleep 0.01; done`

// share starts a member of the group g.
func (w *testEnv) share(id string, partitions int, script string, flags ...string) *process {
	w.t.Helper()
	args := []string{"share", "g", "--id", id, "--lease", shortLease, "--partitions", strconv.Itoa(partitions)}
	return w.start(slices.Concat(args, flags, []string{"--", "sh", "-c", script})...)
}

// expectPartitions reads a line for each of n partitions, in any order, and returns their numbers in order.
func (p *process) expectPartitions(n int, format string) (partitions []int) {
	p.t.Helper()
	for range n {
		line, number := p.line(), 0
		if _, err := fmt.Sscanf(line, format, &number); err != nil {
			p.t.Fatalf("got the line %q, want %q; stderr: %s", line, format, p.stderr)
		}
		partitions = append(partitions, number)
	}
	slices.Sort(partitions)
	return partitions
}

// TestShare: two processes share four partitions. One of them gets those of the other when that leaves or is killed.
func TestShare(t *testing.T) {
	testtier.Race(t)
	testtier.Long(t)
	t.Parallel()
	w := newTestEnv(t)
	all := []int{0, 1, 2, 3}
	first := w.share("first", 4, reportsPartition)
	if got := first.expectPartitions(4, "begin %d of 4"); !slices.Equal(got, all) {
		t.Errorf("the first member has the partitions %v", got)
	}
	first.signal(syscall.SIGUSR1)
	if got := first.expectPartitions(4, "usr1 %d"); !slices.Equal(got, all) {
		t.Errorf("the partitions %v got the signal", got)
	}
	for _, end := range []syscall.Signal{syscall.SIGTERM, syscall.SIGINT, syscall.SIGKILL} {
		second := w.share("second", 4, reportsPartition)
		moved := first.expectPartitions(2, "end %d")
		if got := second.expectPartitions(2, "begin %d of 4"); !slices.Equal(got, moved) {
			t.Errorf("the partitions %v moved, and the second member has %v", moved, got)
		}
		w.checkGroupStatus(moved[0])
		second.signal(end)
		if end != syscall.SIGKILL {
			second.expectPartitions(2, "end %d")
			second.expectExit(0)
		}
		if got := second.readRest(); got != "" { // returns when all CMDs are gone
			t.Errorf("after %v, the output is %q", end, got)
		}
		if got := first.expectPartitions(2, "begin %d of 4"); !slices.Equal(got, moved) {
			t.Errorf("after %v, the first member gets the partitions %v, want %v", end, got, moved)
		}
	}
	first.signal(syscall.SIGTERM)
	first.expectPartitions(4, "end %d")
	first.expectExit(0)
	if got := w.mustRun("status"); got != "No lease is held.\n" {
		t.Errorf("at the end: %s", got)
	}
}

// checkGroupStatus checks what simba status shows while each member has two of four partitions.
func (w *testEnv) checkGroupStatus(ofSecond int) {
	w.t.Helper()
	const want = "GROUP  OWNED  PARTITIONS OF EACH MEMBER\ng      4      first: 2, second: 2\n"
	for _, args := range [][]string{{"status"}, {"status", "g"}} {
		if got := w.mustRun(args...); got != want {
			w.t.Errorf("%q: got\n%swant\n%s", args, got, want)
		}
	}
	partition := fmt.Sprintf("g:%d", ofSecond)
	if got := w.mustRun("status", "x", partition); !regexp.MustCompile(`^NAME .*\nx +\(vacant\) .*\n` + partition + ` +second .*\n$`).MatchString(got) {
		w.t.Errorf("one partition: %s", got)
	}
	// A new owner also holds the partition's summary for a moment.
	w.waitFor("status --json lists exactly four partitions and two seats", func() bool {
		return strings.Count(w.mustRun("status", "--json"), `"name"`) == 6
	})
}

// TestWatchGroup: simba watch shows how many partitions each member owns, and with --json the owner of each partition.
func TestWatchGroup(t *testing.T) {
	testtier.Race(t)
	testtier.Long(t)
	t.Parallel()
	w := newTestEnv(t)
	first := w.share("first", 4, reportsPartition)
	first.expectPartitions(4, "begin %d of 4")
	table, asJSON := w.start("watch", "g"), w.start("watch", "g", "--json")
	expect := func(pattern string) {
		t.Helper()
		for line := table.line(); !regexp.MustCompile(pattern).MatchString(line); line = table.line() {
			if !regexp.MustCompile(`^[\d:.]+ +\d `).MatchString(line) { // a state in between
				t.Fatalf("got the line %q, want %s", line, pattern)
			}
		}
	}
	expect(`^TIME +OWNED +PARTITIONS OF EACH MEMBER$`)
	expect(`^[\d:.]+ +4 +first: 4$`)
	for range 4 {
		if line := asJSON.line(); !strings.Contains(line, `"holder":"first"`) {
			t.Errorf("got %s", line)
		}
	}
	second := w.share("second", 4, reportsPartition)
	expect(`^[\d:.]+ +4 +first: 2, second: 2$`)
	for moved := 0; moved < 2; {
		if line := asJSON.line(); strings.Contains(line, `"holder":"second"`) {
			moved++
		} else if !strings.Contains(line, `"held":false`) {
			t.Errorf("got %s", line)
		}
	}
	second.signal(syscall.SIGTERM)
	second.expectExit(0)
	expect(`^[\d:.]+ +4 +first: 4$`)
	table.signal(syscall.SIGINT)
	table.expectExit(130)
	asJSON.signal(syscall.SIGTERM)
	asJSON.expectExit(143)
	first.signal(syscall.SIGTERM)
	first.expectExit(0)
}

// TestShareKills: a second signal kills all CMDs at once, and the other member gets their partitions.
func TestShareKills(t *testing.T) {
	testtier.Long(t)
	t.Parallel()
	w := newTestEnv(t)
	other := w.share("other", 4, reportsPartition)
	other.expectPartitions(4, "begin %d of 4")
	p := w.share("killed", 4, `trap "" TERM INT; echo "begin $SIMBA_PARTITION"; while :; do sleep 0.01; done`, "--grace", "1h")
	moved := other.expectPartitions(2, "end %d")
	p.expectPartitions(2, "begin %d")
	p.signal(syscall.SIGTERM)
	p.signal(syscall.SIGINT)
	if code := p.wait(); code != 143 && code != 130 { // the signals may arrive in any order
		t.Errorf("the exit code is %d", code)
	}
	if p.readRest() != "" || strings.Contains(p.stderr.String(), "\n") || !strings.Contains(p.stderr.String(), "--grace 1h") {
		t.Errorf("stderr: %q, want only the warning about the grace period", p.stderr)
	}
	if got := w.status(fmt.Sprintf("g:%d", moved[0])); got.Held && got.Holder != "other" {
		t.Errorf("after the end, a partition is held: %+v", got)
	}
	if got := other.expectPartitions(2, "begin %d of 4"); !slices.Equal(got, moved) {
		t.Errorf("the other member gets the partitions %v, want %v", got, moved)
	}
	other.signal(syscall.SIGTERM)
	other.expectExit(0)
}

// TestShareSize: a process with another number of partitions is refused, or waits.
func TestShareSize(t *testing.T) {
	testtier.Long(t)
	t.Parallel()
	w := newTestEnv(t)
	first := w.share("first", 2, reportsPartition)
	first.expectPartitions(2, "begin %d of 2")
	refused := w.share("refused", 3, reportsPartition)
	refused.expectExit(exit.Usage)
	const want = `simba: group "g" has 2 partitions, and this process wants 3; all members must use the same number; ` +
		`to change it, start all processes with the new number and --await-resize`
	if got := refused.stderr.String(); got != want {
		t.Errorf("got  %s\nwant %s", got, want)
	}
	waits := w.share("waits", 3, reportsPartition, "--await-resize")
	w.waitFor("the reason for waiting", func() bool { return strings.Contains(waits.stderr.String(), "waiting to join the group") })
	first.signal(syscall.SIGTERM)
	first.expectExit(0)
	waits.expectPartitions(3, "begin %d of 3")
	waits.signal(syscall.SIGTERM)
	waits.expectExit(0)
}

// TestSharePolicies checks what simba does after CMD has ended.
func TestSharePolicies(t *testing.T) {
	testtier.Long(t)
	t.Parallel()
	const script = `echo "begin $SIMBA_TOKEN"; exit `
	for _, c := range []struct {
		code, flags string
		sameTerm    bool
	}{
		{"0", "", true}, {"9", "", false}, {"0", "--policy stepdown", false}, {"9", "--policy restart", true},
		{"9", "--hold-after-success", false}, {"9", "--hold-after-success --policy restart", true},
	} {
		t.Run(c.flags+" after "+c.code, func(t *testing.T) {
			t.Parallel()
			w := newTestEnv(t)
			p := w.share("a", 1, script+c.code, strings.Fields(c.flags)...)
			if first, second := p.beginToken(), p.beginToken(); second < first || (second == first) != c.sameTerm {
				t.Errorf("the tokens are %d and %d", first, second)
			}
			p.signal(syscall.SIGTERM)
			p.expectExit(0)
		})
	}
	for _, flags := range []string{"--hold-after-success", "--hold-after-success --policy restart", "--policy hold"} {
		t.Run(flags+" after 0", func(t *testing.T) {
			t.Parallel()
			w := newTestEnv(t)
			p := w.share("a", 1, script+"0", strings.Fields(flags+" --log-level info")...)
			p.beginToken()
			w.waitFor("simba to hold the partition", func() bool { return strings.Contains(p.stderr.String(), "holding the lease without CMD") })
			time.Sleep(1500 * time.Millisecond) // longer than the first back-off of a restart
			p.signal(syscall.SIGTERM)
			p.expectExit(0)
			if got := p.readRest(); got != "" {
				t.Errorf("CMD ran again: %q", got)
			}
		})
	}
}
