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
	t.Run("for longer than a lease", func(t *testing.T) {
		w, first, second := begin(t)
		time.Sleep(must(time.ParseDuration(shortLease)) * 3 / 2)
		if err := os.WriteFile(w.path("done"), nil, 0o600); err != nil {
			t.Fatal(err)
		}
		first.expectLine("finished")
		second.expectPartitions(1, "begin %d of 2")
	})
	t.Run("but not beyond --grace", func(t *testing.T) {
		_, _, second := begin(t, "--grace", "100ms")
		second.expectPartitions(1, "begin %d of 2")
	})
	t.Run("nor beyond a shutdown", func(t *testing.T) {
		_, first, second := begin(t)
		first.signal(syscall.SIGTERM)
		second.expectPartitions(2, "begin %d of 2")
	})
}
