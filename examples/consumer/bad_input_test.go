package main

import (
	"context"
	"sync/atomic"
	"testing"
	"time"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/examples/internal/badinput"
	"github.com/simba-go/simba/simbatest"
)

func TestBadOrderBlocksNoOtherPartition(t *testing.T) {
	badinput.Test(t, func(t *testing.T, bad func() error) {
		var rounds [4]atomic.Int64
		cluster := simbatest.New(t)
		for _, name := range []string{"a", "b", "c"} {
			_, err := shareOrders(cluster.Start(name).Client, time.Second, func(_ context.Context, part int, _ *simba.Term) error {
				if rounds[part].Add(1); part == 0 {
					return bad()
				}
				return nil
			})
			if err != nil {
				t.Fatal(err)
			}
		}
		time.Sleep(1000 * time.Second)
		for part, least := range []int64{3, 950, 950, 950} {
			if n := rounds[part].Load(); n < least {
				t.Errorf("partition %d had %d rounds, want %d or more", part, n, least)
			}
		}
	})
}
