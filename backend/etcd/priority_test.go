package etcd

import (
	"context"
	"testing"
	"testing/synctest"
	"time"
)

func TestCallsGiveWayToALateRenewal(t *testing.T) {
	const limit = 8 * time.Second // of the renewal, and of the call
	for _, c := range []struct {
		name                       string
		renewalTakes, callAt, want time.Duration
	}{
		{"the renewal is in time so far", 5 * time.Second, time.Second, 0},
		{"it is late", 5 * time.Second, 3 * time.Second, 2 * time.Second},
		{"it has ended", 5 * time.Second, 6 * time.Second, 0},
		{"the call needs half of its time", limit, 3 * time.Second, limit / 2},
	} {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var p priority
				renewal, cancel := context.WithTimeout(t.Context(), limit)
				defer cancel()
				time.AfterFunc(c.renewalTakes, p.beginRenewal(renewal))
				time.Sleep(c.callAt)

				call, cancel := context.WithTimeout(t.Context(), limit)
				defer cancel()
				began := time.Now()
				p.giveWay(call)
				if waited := time.Since(began); waited != c.want {
					t.Errorf("the call has waited for %v, want %v", waited, c.want)
				}
			})
		})
	}
}
