package child

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"os/signal"
	"runtime"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

func init() {
	roles["alone"] = func(m *testing.M) { os.Exit(m.Run()) }
	roles["worker"] = workerMain
	roles["stand-in"] = standInMain
	roles["passes"] = passesMain
	roles["closes"] = func(*testing.M) { // the control socket, and lives on
		cmd := exec.Command("sleep", "1000")
		cmd.Stdin, cmd.Stdout, cmd.Stderr = os.Stdin, os.Stdout, os.Stderr
		sharedCount().add()
		g, _ := startGroup(context.Background(), cmd, Config{Will: []byte("close")})
		g.control.Close()
		<-g.childless
		fmt.Println("childless")
		time.Sleep(time.Hour)
	}
	roles["never ready"] = func(*testing.M) {}
	roles["dies"] = func(*testing.M) { // after it has started the command
		report{Kind: guardReady}.send()
		l, streams, _ := receiveLaunch()
		syscall.ForkExec(l.Path, l.Args, &syscall.ProcAttr{Env: l.Env, Files: streams})
	}
}

// as returns the shell command that runs the test binary in a role.
func as(role string) string {
	exe, _ := os.Executable()
	return fmt.Sprintf("env %s %s=%s '%s' ", quickExit, roleVar, role, exe)
}

// alone runs the test again in a new process, which leads a session with a terminal. It returns
// true in that process.
func alone(t *testing.T) bool {
	if os.Getenv(roleVar) == "alone" {
		return true
	}
	t.Parallel()
	newConsole(t, "/bin/sh", "-c", "exec "+as("alone")+"-test.run='^"+t.Name()+"$'").waitForText("PASS")
	return false
}

// workerMain moves to the place that its argument names, and prints the signals that it survives.
func workerMain(*testing.M) {
	signals := make(chan os.Signal, 9)
	signal.Notify(signals, syscall.SIGTERM, syscall.SIGUSR1)
	switch os.Args[1] {
	case "session":
		syscall.Setpgid(0, 0)
	case "nested":
		syscall.Setpgid(0, 0)
		renameSelf(guardName)
	case "daemon":
		syscall.Setsid()
	}
	fmt.Println(os.Args[1], os.Getpid())
	for sig := range signals {
		fmt.Println(os.Args[1], unix.SignalName(sig.(syscall.Signal)))
	}
}

// standInMain starts a child and becomes cat. In both, SIGTERM stays pending.
func standInMain(*testing.M) {
	runtime.LockOSThread()
	var blocked unix.Sigset_t
	blocked.Val[0] = 1 << (syscall.SIGTERM - 1)
	unix.PthreadSigmask(unix.SIG_BLOCK, &blocked, nil)
	exec.Command("sleep", "1000").Start()
	cat, _ := exec.LookPath("cat")
	syscall.Exec(cat, []string{"cat"}, nil)
}

// passesMain runs a script, if it has one, and then calls PassInterruptOn.
func passesMain(*testing.M) {
	signal.Notify(make(chan os.Signal, 1), syscall.SIGINT)
	if len(os.Args) > 1 {
		p, _ := Start(context.Background(), Config{Args: []string{"sh", "-c", os.Args[1]}})
		go func() {
			if <-p.group.signalled; p.group.outsideSignal == syscall.SIGINT {
				fmt.Println("signalled")
			}
		}()
		p.Wait()
	}
	PassInterruptOn(len(os.Args) == 1)
	fmt.Print("continues, ")
}
