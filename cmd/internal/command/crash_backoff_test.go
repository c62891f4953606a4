//go:build unix

package command

import (
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/simba-go/simba/internal/testkit/testtier"
)

func TestCrashBackoffNamesTheTaskAndStepDownEndsItsWait(t *testing.T) {
	testtier.Long(t)
	t.Parallel()
	for name, command := range map[string][]string{
		"mailer":   {"run", "mailer"},
		"orders:0": {"share", "orders", "--partitions", "1"},
	} {
		t.Run(command[0], func(t *testing.T) {
			t.Parallel()
			w := newTestEnv(t)
			cmd := []string{"--", "sh", "-c", "echo begin; exec sleep 600"}
			args := slices.Concat(command, []string{"--crash-backoff", "--lease", shortLease}, cmd)
			for range 3 {
				p := w.start(args...)
				p.expectLine("begin")
				p.signal(syscall.SIGKILL)
				p.wait()
			}
			p := w.start(args...)
			w.waitFor("the cause in simba jobs", func() bool {
				_, stdout, _ := w.run("jobs", name, "--json")
				return strings.Contains(stdout, "3 of its starts have died") && strings.Contains(stdout, `"next"`)
			})
			w.mustRun("stepdown", name, "--for", "0s")
			p.expectLine("begin")
		})
	}
}
