package api_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/simbatest"
)

// The runbook and the comment of Group.StepDown state these facts.
func TestCooldownLeavesAPartitionWithoutAnOwnerUntilItsMemberRestarts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cluster := simbatest.New(t)
		join := func(name string, opts ...simba.ShareOption) *simba.Group {
			return must(cluster.Start(name).Share("orders", 4, forEachPartition(returnsAfter(time.Hour, nil)), opts...))
		}
		busy, other := join("busy"), join("other")
		expectOwned := func(want [2]int) {
			t.Helper()
			time.Sleep(time.Minute)
			if got := [2]int{len(busy.Snapshot().Owned), len(other.Snapshot().Owned)}; got != want {
				t.Fatalf("the members own %v partitions, want %v", got, want)
			}
		}
		expectOwned([2]int{2, 2})

		if err := busy.StepDown(t.Context(), busy.Snapshot().Owned[0], time.Hour); err != nil {
			t.Fatal(err)
		}
		expectOwned([2]int{1, 2})

		if err := busy.Leave(t.Context()); err != nil {
			t.Fatal(err)
		}
		busy = join("restarted", simba.MaxPartitions(1))
		expectOwned([2]int{1, 3})
	})
}
