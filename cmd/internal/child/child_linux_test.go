package child

import (
	"bufio"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"runtime"
	"runtime/debug"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/simba-go/simba/internal/testkit/testprocess"
)

// TestParentAndGuardKilled: without the guard, the parent-death signal still kills the command itself.
func TestParentAndGuardKilled(t *testing.T) {
	p := startParent(t, "", `trap "" TERM HUP; echo ready; exec sleep 1000`)
	_, guard := p.started()
	p.out.expect("ready")
	p.signal(p.cmd.Process.Pid, syscall.SIGSTOP) // otherwise it would notice and stop the command itself
	p.signal(guard, syscall.SIGKILL)
	p.kill()
	p.out.readToEnd()
}

// TestCallersThreadEnds: the kernel sends the parent-death signal when the thread that created the command ends. The thread of the
// caller may end at any time.
func TestCallersThreadEnds(t *testing.T) {
	const commands = 16
	var all sync.WaitGroup
	for range commands {
		all.Go(func() {
			in, input := newPipe(t)
			out, w := newPipe(t)
			p := startOnDyingThread(t, Config{Args: []string{"cat"}, Stdin: in.f, Stdout: w})
			if p == nil {
				return
			}
			w.Close()
			fmt.Fprintln(input, "still there?")
			if line, err := bufio.NewReader(out.f).ReadString('\n'); err != nil || line != "still there?\n" {
				t.Errorf("the command printed %q: %v", line, err)
			}
			input.Close()
			if exit, err := p.Wait(); err != nil || exit.Code != 0 {
				t.Error(exit, err)
			}
		})
	}
	all.Wait()
}

func startOnDyingThread(t *testing.T, cfg Config) *Process {
	var p *Process
	var err error
	thread := make(chan int)
	go func() {
		runtime.LockOSThread() // never unlocked, so that the thread ends with the goroutine
		defer func() { thread <- unix.Gettid() }()
		p, err = Start(t.Context(), cfg)
	}()
	tid := <-thread
	if err != nil {
		t.Error(err)
		return nil
	}
	if tid != os.Getpid() { // the main thread never ends
		testprocess.Eventually(t, "the thread to end", func() bool {
			_, err := os.Stat("/proc/self/task/" + strconv.Itoa(tid))
			return os.IsNotExist(err)
		})
	}
	return p
}

// TestNoDescriptorLeaks: starting, failing to start and ending leave no open descriptor, no guard,
// and no command that still counts.
func TestNoDescriptorLeaks(t *testing.T) {
	exits := Config{Args: []string{"/bin/sh", "-c", "exit 0"}}
	use := func() {
		p, err := Start(t.Context(), exits)
		if err != nil {
			t.Fatal(err)
		}
		waitForExit(t, p)
		for _, name := range []string{"/proc/version", textFile(t)} {
			if _, err := Start(t.Context(), Config{Args: []string{name}}); err == nil {
				t.Fatal("started", name)
			}
		}
	}
	use()
	defer debug.SetGCPercent(debug.SetGCPercent(-1)) // the collector closes forgotten files
	before, counted := descriptors(t), countedCommands(t)
	use()
	var usual unix.Rlimit
	if err := unix.Getrlimit(unix.RLIMIT_NOFILE, &usual); err != nil {
		t.Fatal(err)
	}
	for limit := uint64(3); ; limit++ { // each step of the start runs out of descriptors in turn
		unix.Setrlimit(unix.RLIMIT_NOFILE, &unix.Rlimit{Cur: limit, Max: usual.Max})
		cfg := exits
		cfg.Remaining = func() time.Duration { unix.Setrlimit(unix.RLIMIT_NOFILE, &usual); return time.Hour }
		p, err := Start(t.Context(), cfg)
		unix.Setrlimit(unix.RLIMIT_NOFILE, &usual)
		if err == nil {
			waitForExit(t, p)
			break
		}
		if strings.Contains(err.Error(), "ended before it was ready") {
			continue // the guard has inherited the limit
		}
		if !strings.Contains(err.Error(), "cannot start the guard") || !errors.Is(err, syscall.EMFILE) && !errors.Is(err, syscall.EBADF) {
			t.Fatalf("with %d descriptors: got %v", limit, err)
		}
	}
	if children := descendants(os.Getpid(), 0); len(children) > 0 {
		t.Errorf("got the children %+v", children)
	}
	if after := descriptors(t); after > before {
		t.Errorf("%d open descriptors, %d before", after, before)
	}
	if after := countedCommands(t); after != counted {
		t.Errorf("%d commands count, %d before", after, counted)
	}
	guards.Range(func(pid, _ any) bool { t.Errorf("the guard %d is still listed", pid); return true })
}

// countedCommands returns the value of sharedCount.
func countedCommands(t *testing.T) (n int) {
	t.Helper()
	info, err := os.ReadFile(fmt.Sprint("/proc/self/fdinfo/", sharedCount()))
	_, count, _ := strings.Cut(string(info), "eventfd-count:")
	if _, scanErr := fmt.Sscanf(count, "%x", &n); scanErr != nil {
		t.Fatal(err, scanErr)
	}
	return n
}

func descriptors(t *testing.T) int {
	t.Helper()
	all, err := os.ReadDir("/proc/self/fd")
	if err != nil {
		t.Fatal(err)
	}
	return len(all)
}

// TestGuardHasItsOwnName: killing all processes with our name must leave the guard, which then kills the command.
func TestGuardHasItsOwnName(t *testing.T) {
	p, out := start(t, Config{}, "echo ready; read never")
	out.expect("ready")
	for _, file := range []string{"comm", "cmdline"} {
		name, err := os.ReadFile(fmt.Sprintf("/proc/%d/%s", p.group.id, file))
		if err != nil {
			t.Fatal(err)
		}
		if !strings.HasPrefix(string(name), guardName) {
			t.Errorf("%s: %q", file, name)
		}
	}
}

func TestGroupProcs(t *testing.T) {
	cmd := exec.Command("/bin/sh", "-c", "sleep 1000 & read line")
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	in, err := cmd.StdinPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	testprocess.Eventually(t, "groupProcs to list both processes", func() bool { return len(groupProcs(cmd.Process.Pid)) == 2 })
	in.Close() // the shell becomes a zombie, which groupProcs omits
	testprocess.Eventually(t, "groupProcs to list only sleep", func() bool {
		procs := groupProcs(cmd.Process.Pid)
		return len(procs) == 1 && procs[0].pid != cmd.Process.Pid
	})
	syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL)
	cmd.Wait()
}

// TestOwnSignalsAreNotFromOutside sends so many signals that they meet the guard in every state.
func TestOwnSignalsAreNotFromOutside(t *testing.T) {
	p, _ := start(t, Config{}, `trap '' TERM; i=0; while [ $i -lt 5000 ]; do kill 0; i=$((i+1)); done`)
	if got := p.Ending().Signal; got != 0 {
		t.Errorf("got the signal %q from outside, want none", got)
	}
}
