package sqlite

import (
	"bufio"
	"context"
	"fmt"
	"os"
	"os/exec"
	"strconv"
	"testing"
	"time"

	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/internal/testkit/testprocess"
)

// Some tests stop or kill other processes. These run this test binary, with the name of a role in this variable. They read
// commands from their standard input, line by line, and report on their standard output. They end when their input does.
const roleVariable = "SIMBA_SQLITE_TEST_ROLE"

// roleProcess is what the code of a role uses: its arguments, commands and reports.
type roleProcess struct {
	in   *bufio.Scanner
	args []string
}

var roles = map[string]func(p *roleProcess) error{
	"lock":  lockRole,
	"hold":  holdRole,
	"first": firstRole,
	"count": countRole,
	"turn":  turnRole,
}

func runRole(role string) int {
	p := &roleProcess{in: bufio.NewScanner(os.Stdin), args: os.Args[1:]}
	if err := roles[role](p); err != nil {
		fmt.Fprintf(os.Stderr, "%s: %v\n", role, err)
		return 1
	}
	return 0
}

func (p *roleProcess) report(words ...any) { fmt.Println(words...) }

// readCommand returns the next command, or "" at the end of the input.
func (p *roleProcess) readCommand() string {
	p.in.Scan()
	return p.in.Text()
}

func (p *roleProcess) duration(i int) time.Duration {
	d, err := time.ParseDuration(p.args[i])
	if err != nil {
		panic(err)
	}
	return d
}

func (p *roleProcess) number(i int) int {
	n, err := strconv.Atoi(p.args[i])
	if err != nil {
		panic(err)
	}
	return n
}

// start starts a process with a role, and kills it at the end of the test.
func start(tb testing.TB, role string, args ...any) *testprocess.Process {
	tb.Helper()
	return testprocess.Start(tb, command(role, args...))
}

// command returns the command that runs this test binary with a role.
func command(role string, args ...any) *exec.Cmd {
	return testprocess.Self(roleVariable+"="+role, args...)
}

// withSession opens the store at path and a session, calls f, and closes the store.
func withSession(path string, lease time.Duration, f func(ctx context.Context, s *Store, session string) error) error {
	ctx, cancel := context.WithTimeout(context.Background(), 2*testTimeout)
	defer cancel()
	s, err := open(ctx, path, systemEnvironment())
	if err != nil {
		return err
	}
	defer s.Close()
	grant, err := s.Open(ctx, lease, "test")
	if err != nil {
		return err
	}
	return f(ctx, s, grant.Session)
}

// lockRole has the argument PATH. It begins a transaction and stays in it.
func lockRole(p *roleProcess) error {
	c, err := dial(p.args[0], "rw")
	if err != nil {
		return err
	}
	if err := c.run("BEGIN IMMEDIATE"); err != nil {
		return err
	}
	p.report("locked")
	p.readCommand()
	return c.close()
}

// holdRole has the arguments PATH NAME LEASE. It acquires the name and reports the token. On the command "release", it
// releases the name.
func holdRole(p *roleProcess) error {
	return withSession(p.args[0], p.duration(2), func(ctx context.Context, s *Store, session string) error {
		outcomes, err := s.Acquire(ctx, session, p.args[1:2], backend.Each)
		if err != nil {
			return err
		}
		o := outcomes[0]
		if !o.Won {
			p.report("held for", o.Holder.Remaining)
		} else {
			p.report("token", o.Token)
		}
		for p.readCommand() == "release" {
			if err := s.Release(ctx, session, []backend.Lease{{Name: o.Name, Token: o.Token}}); err != nil {
				return err
			}
			p.report("released")
		}
		return nil
	})
}

// firstRole has the arguments PATH NAME. On a command, it opens the store, which may not exist yet, and acquires the name.
func firstRole(p *roleProcess) error {
	p.report("ready")
	p.readCommand()
	return holdRole(&roleProcess{in: p.in, args: append(p.args, "1m")})
}

// turnRole has the arguments PATH NAME. It reports its session. On a command, it begins to wait for the name.
func turnRole(p *roleProcess) error {
	fairLockTimeout = testTimeout // a busy machine may need longer than the usual time until all processes wait
	return withSession(p.args[0], time.Hour, func(ctx context.Context, s *Store, session string) error {
		p.report(session)
		p.readCommand()
		_, err := s.Acquire(ctx, session, p.args[1:2], backend.EachOrQueue)
		p.report("done")
		return err
	})
}
