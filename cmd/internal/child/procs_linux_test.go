package child

import (
	"bufio"
	"fmt"
	"io"
	"os"
	"os/exec"
	"runtime"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"
)

const withoutMainThread = "without main thread"

func init() {
	if os.Getenv(roleVar) == withoutMainThread {
		runtime.LockOSThread() // so that the role runs on the main thread
	}
	roles[withoutMainThread] = func(*testing.M) {
		go func() {
			fmt.Println("working")
			io.Copy(io.Discard, os.Stdin)
			os.Exit(0)
		}()
		syscall.Syscall(syscall.SYS_EXIT, 0, 0, 0) // like pthread_exit
	}
}

func TestProcessLivesUntilItsLastThreadEnds(t *testing.T) {
	t.Parallel()
	cmd := exec.Command("/bin/sh", "-c", "exec env '"+roleVar+"="+withoutMainThread+"' \"$0\"", os.Args[0])
	input, _ := cmd.StdinPipe()
	output, _ := cmd.StdoutPipe()
	if err := startAwaited(cmd, cmd.Start); err != nil {
		t.Fatal(err)
	}
	defer guards.Delete(cmd.Process.Pid)
	defer cmd.Wait()
	defer cmd.Process.Kill()
	id := strconv.Itoa(cmd.Process.Pid)
	read := func() proc { return readProcs([]string{id})[0] }
	await := func(what string, isTrue func() bool) {
		t.Helper()
		for began := time.Now(); !isTrue(); time.Sleep(time.Millisecond) {
			if time.Since(began) > 30*time.Second {
				t.Fatalf("still waiting for %s: %+v", what, read())
			}
		}
	}
	bufio.NewReader(output).ReadString('\n')
	await("the end of the main thread", func() bool {
		stat, _ := os.ReadFile("/proc/" + id + "/stat")
		return strings.Contains(string(stat), ") Z ")
	})
	if p := read(); p.zombie || p.stopped {
		t.Fatalf("a process with a working thread is %+v", p)
	}
	cmd.Process.Signal(syscall.SIGSTOP)
	await("the stop", func() bool { return read().stopped })
	cmd.Process.Signal(syscall.SIGCONT)
	input.Close()
	await("the end", func() bool { return read().zombie })
}
