//go:build unix

package sqlite

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/simba-go/simba/backend/internal/drivertest"
	"github.com/simba-go/simba/internal/testkit/testprocess"
	"github.com/simba-go/simba/internal/testkit/testseed"
	"github.com/simba-go/simba/internal/testkit/testtier"
)

// Processes compete for one lease while some of them are killed, and others are stopped for longer than the lease. By the clock
// that they share, no two of them rely on the lease at the same time, and tokens rise. After the faults, each process wins
// again.
func TestKilledAndStoppedProcesses(t *testing.T) {
	testtier.Long(t)
	const lease = 500 * time.Millisecond
	dir := t.TempDir()
	path, log := filepath.Join(dir, "leases.db"), filepath.Join(dir, "log")
	begin := func() *testprocess.Process { return start(t, "contend", path, log, lease) }
	processes := make([]*testprocess.Process, processCount)
	for i := range processes {
		processes[i] = begin()
	}
	for _, p := range processes {
		p.Expect("ready")
	}
	const rounds = 10
	random := testseed.New(t.Name())
	for range rounds {
		time.Sleep(random.Duration(lease / 2)) // so that the faults happen at random moments
		i := random.IntN(processCount)
		processes[i].Signal(syscall.SIGKILL) // fails if the process has ended with an error
		processes[i].Wait()
		processes[i] = begin()

		stopped := processes[(i+1+random.IntN(processCount-1))%processCount]
		stopped.Signal(syscall.SIGSTOP)
		time.Sleep(random.Duration(2 * lease))
		stopped.Signal(syscall.SIGCONT)
	}
	faulty := readHistory(t, log).Len()
	drivertest.Eventually(t, "each process has won again", func() bool {
		winners := readHistory(t, log).Winners(faulty)
		return !slices.ContainsFunc(processes, func(p *testprocess.Process) bool { return !winners[p.Pid()] })
	})
	for _, p := range processes {
		p.Stdin.Close()
	}
	for _, p := range processes {
		if err := p.Wait(); err != nil {
			t.Errorf("a process ended with %v: %s", err, p.Stderr.String())
		}
	}
	history := readHistory(t, log)
	t.Logf("%d terms", history.Len())
	if err := history.Check(); err != nil {
		t.Error(err)
	}
}

// readHistory reads the log of the processes. Each process writes a line with a single call, so lines are complete.
func readHistory(tb testing.TB, log string) *drivertest.History {
	text, err := os.ReadFile(log)
	if err != nil {
		tb.Fatal(err)
	}
	var history drivertest.History
	for line := range strings.Lines(string(text)) {
		var t drivertest.Term
		if _, err := fmt.Sscan(line, &t.Contender, &t.Token, &t.From, &t.Until); err != nil {
			tb.Fatalf("%q: %v", line, err)
		}
		history.Record(t)
	}
	return &history
}

func init() { roles["contend"] = contendRole }

// contendRole has the arguments PATH LOG LEASE. It acquires, renews and releases one name until its input ends, and opens a new
// session when the last one has expired.
func contendRole(p *roleProcess) error {
	s, err := open(context.Background(), p.args[0], systemEnvironment())
	if err != nil {
		return err
	}
	defer s.Close()
	log, err := os.OpenFile(p.args[1], os.O_CREATE|os.O_WRONLY|os.O_APPEND, 0o600)
	if err != nil {
		return err
	}
	defer log.Close()
	ctx, stop := context.WithCancel(context.Background())
	go func() {
		p.readCommand()
		stop()
	}()
	p.report("ready")
	c := &drivertest.Contender{
		Driver: s, ID: os.Getpid(), Lease: p.duration(2), Clock: s.clock, Strict: true,
		Record: func(t drivertest.Term) { fmt.Fprintln(log, t.Contender, t.Token, int64(t.From), int64(t.Until)) },
	}
	return c.Run(ctx)
}

// A careless copy over the folder truncates the mapped -shm file. Calls fail, the process lives, and
// a later session works with the same data.
func TestTruncatedSharedMemory(t *testing.T) {
	path := filepath.Join(t.TempDir(), "leases.db")
	s := openStore(t, path, systemEnvironment())
	session := s.OpenSession(time.Hour)
	token := s.MustAcquire(session, "held")
	if err := os.Truncate(path+"-shm", 0); err != nil {
		t.Fatal(err)
	}
	if r := <-s.StartAcquire(s.Ctx, session, "name"); r.Err == nil {
		t.Error("the call has succeeded")
	}
	if _, err := s.Store.Open(s.Ctx, time.Hour, ""); err != nil && !strings.Contains(err.Error(), "-shm") {
		t.Errorf("got %q, want the name of the file", err)
	}
	s.MustRenew(s.OpenSession(time.Hour))
	if holders, err := s.Store.Inspect(s.Ctx, []string{"held"}); err != nil || holders[0].Token != token {
		t.Errorf("got %+v, %v; want the token %d", holders, err, token)
	}
}
