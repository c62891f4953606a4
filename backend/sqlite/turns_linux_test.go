package sqlite

import (
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/simba-go/simba/backend/internal/drivertest"
	"github.com/simba-go/simba/internal/testkit/testprocess"
)

// No process starves: the calls of all processes get the file in the order in which they began to wait. Without the fair locks, the
// order would depend on which process happens to try again when the file is free.
func TestProcessesTakeTurns(t *testing.T) {
	s := newStore(t, systemEnvironment())
	s.MustAcquire(s.OpenSession(time.Hour), "name")
	processes, sessions := make([]*testprocess.Process, processCount), make([]string, processCount)
	for i := range processes {
		// Go preempts goroutines with a signal. If one interrupts flock, the process loses its place.
		cmd := command("turn", s.path, "name")
		cmd.Env = append(cmd.Env, "GODEBUG=asyncpreemptoff=1")
		processes[i] = testprocess.Start(t, cmd)
		sessions[i] = processes[i].Line()
	}
	unlock := lockFairLock(t, s.path+"-next")
	for _, p := range processes {
		p.Send("go")
		waitForFlock(t, p.Pid())
	}
	unlock()
	for _, p := range processes {
		p.Expect("done")
	}
	var queue []string // the place of a session in it tells when its call had the file
	if err := s.rawConn().query(func(r row) { queue = append(queue, r.text(0)) }, `SELECT session FROM queue ORDER BY place`); err != nil {
		t.Fatal(err)
	}
	if !slices.Equal(queue, sessions) {
		t.Errorf("the calls had the file in the order\n%q, and began to wait in the order\n%q", queue, sessions)
	}
}

// waitForFlock waits until the kernel lists a process among those that wait for a flock.
func waitForFlock(t *testing.T, pid int) {
	t.Helper()
	drivertest.Eventually(t, "the process waits for a lock", func() bool {
		locks, err := os.ReadFile("/proc/locks")
		if err != nil {
			t.Fatal(err)
		}
		return slices.ContainsFunc(strings.Split(string(locks), "\n"), func(line string) bool {
			f := strings.Fields(line)
			return len(f) > 5 && f[1] == "->" && f[5] == strconv.Itoa(pid) // 1: -> FLOCK ADVISORY WRITE 4711 ...
		})
	})
}
