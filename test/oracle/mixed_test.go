//go:build linux

package oracle_test

import (
	"database/sql"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	_ "modernc.org/sqlite"

	"github.com/simba-go/simba/internal/testkit/testprocess"
	"github.com/simba-go/simba/internal/testkit/testtier"
)

// TestSemaphoreBesideLastRelease lets both versions share a semaphore whose first waiter stops.
func TestSemaphoreBesideLastRelease(t *testing.T) {
	testtier.Long(t)
	old, next := buildCommand(t, lastRelease()), buildCommand(t, "")
	t.Parallel()
	for name, tt := range map[string]struct {
		first  version
		signal syscall.Signal
	}{
		"old one freezes": {old, syscall.SIGSTOP},
		"new one freezes": {next, syscall.SIGSTOP},
		"old one crashes": {old, syscall.SIGKILL},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := &semaphore{t: t, dir: t.TempDir()}
			holders := []*testprocess.Process{s.start(old), s.start(next), s.start(old), s.start(next)}
			s.await("all permits", func() bool { return s.running() == 4 })
			first := s.start(tt.first, "--id", "first")
			s.await("the first waiter", func() bool { return s.queueIsWith(next, "first") })
			s.stop(first, tt.signal)

			for _, p := range holders {
				p.Send("")
				check(p.Wait())
			}
			// Four that look at the same time could each leave a different slot, and so take all.
			for _, v := range []version{old, next, next} {
				s.start(v)
			}
			s.await("three overtakers", func() bool { return s.running() >= 3 })
			s.start(old)
			s.start(next)
			time.Sleep(3 * time.Second) // two looks of those
			if n := s.running(); n != 3 || !s.queueIsWith(next, "first") {
				t.Fatalf("%d commands run, want 3: the last slot is for the first waiter, which has the queue", n)
			}

			if tt.signal == syscall.SIGSTOP {
				first.Signal(syscall.SIGCONT)
			} else {
				check(s.command(next, "free", "x:slot.queue", "--yes", "--now").Run())
			}
			s.await("the last permit", func() bool { return s.running() == 4 })
			for _, p := range s.started[len(holders):] {
				if !p.HasEnded() {
					p.Send("")
				}
			}
			for _, p := range s.started[len(holders)+1:] {
				if err := p.Wait(); err != nil {
					t.Errorf("%v: %v", p.Cmd, err)
				}
			}
			s.running()
		})
	}
}

// semaphore starts commands that share four permits, and that each run until they get a line.
type semaphore struct {
	t       *testing.T
	dir     string
	started []*testprocess.Process
}

func (s *semaphore) command(v version, args ...string) *exec.Cmd {
	cmd := exec.Command(v.path("simba"), args...)
	cmd.Dir, cmd.Env = s.dir, v.environment(s.dir)
	return cmd
}

func (s *semaphore) start(v version, flags ...string) *testprocess.Process {
	const script = "echo begin >>journal; read line; echo end >>journal"
	args := slices.Concat(strings.Fields("lock x --limit 4 --lease 1m"), flags, []string{"--", "sh", "-c", script})
	p := testprocess.Start(s.t, s.command(v, args...))
	s.started = append(s.started, p)
	return p
}

// stop sends a signal while the process is in no transaction, which would block the file.
func (s *semaphore) stop(p *testprocess.Process, signal syscall.Signal) {
	db := must(sql.Open("sqlite", filepath.Join(s.dir, "leases.db")+"?_txlock=immediate&_pragma=busy_timeout(60000)"))
	defer db.Close()
	tx := must(db.Begin())
	defer tx.Rollback()
	p.Signal(signal)
	s.await("the signal", func() bool {
		stat, _ := os.ReadFile(fmt.Sprintf("/proc/%d/stat", p.Pid()))
		return p.HasEnded() || strings.Contains(string(stat), ") T ")
	})
}

func (s *semaphore) await(what string, condition func() bool) {
	s.t.Helper()
	testprocess.Eventually(s.t, what, condition)
}

func (s *semaphore) queueIsWith(v version, id string) bool {
	out, _ := s.command(v, "status", "x:slot.queue", "--json").Output()
	return strings.Contains(string(out), `"`+id+`"`)
}

// running returns how many commands run, and fails the test if there have ever been too many.
func (s *semaphore) running() (n int) {
	journal, _ := os.ReadFile(filepath.Join(s.dir, "journal"))
	for _, word := range strings.Fields(string(journal)) {
		if n += map[string]int{"begin": 1, "end": -1}[word]; n > 4 {
			s.t.Fatalf("five commands have run at the same time:\n%s", journal)
		}
	}
	return n
}
