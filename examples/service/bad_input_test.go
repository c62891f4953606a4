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

func TestEachReplicaTriesABadMessage(t *testing.T) {
	defer func(send func(context.Context) error) { sendNext = send }(sendNext)
	badinput.Test(t, func(t *testing.T, bad func() error) {
		type attemptsKey struct{}
		var attempts [3]atomic.Int64
		sendNext = func(ctx context.Context) error {
			ctx.Value(attemptsKey{}).(*atomic.Int64).Add(1)
			return bad()
		}
		cluster := simbatest.New(t)
		for i, name := range []string{"a", "b", "c"} {
			base := context.WithValue(t.Context(), attemptsKey{}, &attempts[i])
			_, err := cluster.Start(name, simba.WithBaseContext(base)).Run("outbox", relay)
			if err != nil {
				t.Fatal(err)
			}
		}
		time.Sleep(3 * time.Minute)
		for i := range attempts {
			if attempts[i].Load() == 0 {
				t.Errorf("replica %d has not tried the message", i)
			}
		}
	})
}
