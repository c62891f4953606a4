// Package processes_test lets real processes contend for a lease in a SQLite file, and checks two files that they write:
// a journal with the begin and end of each leader's work, and a fenced file, whose guard refuses stale tokens. The
// leaders are stopped, step down, are killed, or are suspended for longer than their lease. In TestGroup, they share the
// partitions of a group on a server.
package processes_test

import (
	"fmt"
	"os"
	"testing"

	"go.uber.org/goleak"

	"github.com/simba-go/simba/internal/testkit/testseed"
)

// dirVariable has the folder that the processes share. If it is set, this test binary runs as one of them.
const dirVariable = "SIMBA_TEST_PROCESS_DIR"

// random draws the faults of the tests, and the delays of their processes.
var random = testseed.New("processes")

func TestMain(m *testing.M) {
	if dir := os.Getenv(dirVariable); dir != "" {
		run := func() error { return runContender(dir, os.Args[1]) }
		if len(os.Args) > 2 {
			run = func() error { return runHolder(dir, os.Args[1], os.Args[2]) }
		}
		if len(os.Args) > 4 {
			run = func() error { return runMember(dir, os.Args[1], os.Args[3], os.Args[4]) }
		}
		if err := run(); err != nil {
			fmt.Fprintln(os.Stderr, err)
			os.Exit(1)
		}
		os.Exit(0)
	}
	goleak.VerifyTestMain(m)
}
