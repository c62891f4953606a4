//go:build unix

package zookeeper

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"os"
	"syscall"
	"testing"
	"time"

	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/backend/internal/drivertest"
	"github.com/simba-go/simba/internal/testkit/testprocess"
)

// addressVariable is set in the environment of the process that TestStoppedProcess starts and stops.
const addressVariable = "SIMBA_ZOOKEEPER_TEST"

func init() {
	if address := os.Getenv(addressVariable); address != "" {
		if err := acquireUntilExpired(address, os.Args[1], os.Args[2]); err != nil {
			fmt.Println("error:", err)
		}
		os.Exit(0)
	}
}

// acquireUntilExpired acquires new names, several at a time, until its session has expired. Then it tries to acquire 100 more.
func acquireUntilExpired(address, namespace, lease string) error {
	ctx, cancel := context.WithTimeout(context.Background(), 2*waitLimit)
	defer cancel()
	d, err := time.ParseDuration(lease)
	if err != nil {
		return err
	}
	s, err := New(ctx, []string{address}, Options{Namespace: namespace})
	if err != nil {
		return err
	}
	grant, err := s.Open(ctx, d, "test")
	if err != nil {
		return err
	}
	fmt.Println("session", grant.Session)
	taken := func(i int) error {
		_, err := s.Acquire(ctx, grant.Session, []string{fmt.Sprint("name-", i)}, backend.Each)
		if _, failed := s.Renew(ctx, grant.Session, 0, false); err == nil {
			err = failed
		}
		return err
	}
	dead := 0
	for i := 0; dead < 100; i += maxParallel {
		err := parallel(maxParallel, func(k int) error { return taken(i + k) })
		switch {
		case errors.Is(err, backend.ErrExpired):
			dead++
		case ctx.Err() != nil:
			return err
		case err == nil && dead > 0:
			return errors.New("an expired session has acquired a name")
		}
	}
	fmt.Println("dead")
	bufio.NewReader(os.Stdin).ReadString('\n')
	return nil
}

// A process is stopped during acquisitions until its session has expired. When it continues, none of its requests has an effect,
// neither in the old session nor in a new one.
func TestStoppedProcess(t *testing.T) {
	t.Parallel()
	for lease := time.Second; !stopProcess(t, lease); lease *= 2 {
		t.Logf("the machine is so slow that a session of %v expired before the process was stopped", lease)
	}
}

// stopProcess reports whether the process could be stopped before its session expired.
func stopProcess(t *testing.T, lease time.Duration) bool {
	s := testStore(t)
	p := testprocess.Start(t, testprocess.Self(addressVariable+"="+s.servers[0], s.tree.root, lease))
	defer p.Kill()
	session := p.SkipTo("session ")
	c := s.rawClient()
	sessions := func() []string { return s.children(c, s.tree.sessions()) }
	early := false
	drivertest.Eventually(t, "the process has acquired some names", func() bool {
		early = len(sessions()) == 0
		return early || len(s.children(c, s.tree.leases())) > 3*maxParallel
	})
	p.Signal(syscall.SIGSTOP)
	if early || len(sessions()) == 0 {
		return false
	}
	drivertest.Eventually(t, "its session has expired", func() bool { return len(sessions()) == 0 })
	names := s.children(c, s.tree.leases())
	p.Signal(syscall.SIGCONT)
	p.Expect("dead")
	if ids := sessions(); len(ids) != 0 {
		t.Errorf("the sessions %v are alive, after %s", ids, session)
	}
	if after := s.children(c, s.tree.leases()); len(after) != len(names) {
		t.Errorf("there are %d names, want %d", len(after), len(names))
	}
	if held, err := s.Inspect(s.Ctx, nil); err != nil || len(held) != 0 {
		t.Errorf("Inspect returned %v, %v", held, err)
	}
	return true
}
