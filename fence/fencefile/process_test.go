package fencefile

import (
	"bufio"
	"context"
	"fmt"
	"os"
	"testing"

	"github.com/simba-go/simba/internal/testkit/testprocess"
)

// roleVariable has the role of a process. If it is set, this test binary runs one of roles instead of the
// tests.
const roleVariable = "SIMBA_FENCEFILE_TEST_ROLE"

var roles = map[string]func(path string) error{
	"journal": func(path string) error { return writeJournal(path, uint64(os.Getpid()), 20) },
	"hold":    writeWhenTold,
}

func runRole(role string) int {
	if err := roles[role](os.Args[1]); err != nil {
		fmt.Println(err)
		return 1
	}
	return 0
}

// writeWhenTold enters the guard, and writes after it has received a line.
func writeWhenTold(path string) error {
	return New(path).Do(context.Background(), 5, func(context.Context) error {
		fmt.Println("inside")
		bufio.NewScanner(os.Stdin).Scan()
		return os.WriteFile(path, []byte("old"), 0o600)
	})
}

// start starts a process that runs one of roles.
func start(t *testing.T, role, path string) *testprocess.Process {
	t.Helper()
	return testprocess.Start(t, testprocess.Self(roleVariable+"="+role, path))
}

// wantSuccess waits until a process has ended successfully, without further output.
func wantSuccess(t *testing.T, p *testprocess.Process) {
	t.Helper()
	if output, err := p.Rest(), p.Wait(); output != "" || err != nil {
		t.Fatalf("the process has ended with %v and the output %q", err, output)
	}
}

// TestConcurrentProcesses: the tokens in the journal never decrease, also with several processes.
func TestConcurrentProcesses(t *testing.T) {
	path := t.TempDir() + "/journal"
	var all []*testprocess.Process
	for range 3 {
		all = append(all, start(t, "journal", path))
	}
	for _, p := range all {
		wantSuccess(t, p)
	}
	checkJournal(t, path)
}

// TestProcessKilledInGuard: other processes can use the guard after a process was killed in it.
func TestProcessKilledInGuard(t *testing.T) {
	path := t.TempDir() + "/f"
	p := start(t, "hold", path)
	p.Expect("inside")
	p.Signal(os.Kill)
	ctx, cancel := context.WithTimeout(t.Context(), testprocess.Timeout)
	defer cancel()
	if err := New(path).WriteFile(ctx, 6, []byte("new"), 0o600); err != nil {
		t.Fatal(err)
	}
	if read(t, path) != "new" {
		t.Errorf("got content %q", read(t, path))
	}
}
