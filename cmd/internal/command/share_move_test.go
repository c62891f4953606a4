//go:build unix

package command

import (
	"os"
	"syscall"
	"testing"
	"time"

	"github.com/simba-go/simba/internal/testkit/testtier"
)

// finishesMessage is a CMD that goes on after SIGTERM, until the file done exists.
const finishesMessage = `trap 'echo "asked $SIMBA_PARTITION"; until [ -e done ]; do sleep 0.02; done; echo finished; exit 0' TERM
echo "begin $SIMBA_PARTITION"; while :; do sleep 0.01; done`

func TestShareLetsCMDFinishInAMove(t *testing.T) {
	testtier.Long(t)
	t.Parallel()
	begin := func(t *testing.T, flags ...string) (w *testEnv, first, second *process) {
		t.Parallel()
		w = newTestEnv(t)
		first = w.share("first", 2, finishesMessage, flags...)
		first.expectPartitions(2, "begin %d")
		second = w.share("second", 2, reportsPartition)
		first.expectPartitions(1, "asked %d")
		return w, first, second
	}
	for name, flags := range map[string][]string{"for longer than a lease": nil, "also within a long --grace": {"--grace", "1h"}} {
		t.Run(name, func(t *testing.T) {
			w, first, second := begin(t, flags...)
			time.Sleep(must(time.ParseDuration(shortLease)) * 3 / 2)
			if err := os.WriteFile(w.path("done"), nil, 0o600); err != nil {
				t.Fatal(err)
			}
			first.expectLine("finished")
			second.expectPartitions(1, "begin %d of 2")
		})
	}
	t.Run("but not while it is unhealthy", func(t *testing.T) {
		w, _, second := begin(t, "--health-cmd", "test ! -e ill", "--health-interval", "100ms")
		if err := os.WriteFile(w.path("ill"), nil, 0o600); err != nil {
			t.Fatal(err)
		}
		second.expectPartitions(1, "begin %d of 2")
	})
	t.Run("nor beyond --grace", func(t *testing.T) {
		_, _, second := begin(t, "--grace", "100ms")
		second.expectPartitions(1, "begin %d of 2")
	})
	t.Run("nor beyond a shutdown", func(t *testing.T) {
		_, first, second := begin(t)
		first.signal(syscall.SIGTERM)
		second.expectPartitions(2, "begin %d of 2")
	})
}
