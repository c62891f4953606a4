package session_test

import (
	"testing"
	"time"

	"github.com/simba-go/simba/backend"
)

// After a switchover that breaks no connection, other clients wait for the next renewal (R12a).
func TestStoreLimitsTheTimeBetweenRenewals(t *testing.T) {
	const limit = 15 * time.Second
	for name, row := range map[string]struct {
		interval, limit time.Duration
		// The times until the next renewal, from one that succeeds, fails or hangs.
		succeeds, fails, hangs time.Duration
	}{
		"a long interval":  {20 * time.Minute, limit, limit, limit / 3, limit + limit/3},
		"a short interval": {5 * time.Second, limit, 5 * time.Second, 5 * time.Second, 10 * time.Second},
		"no limit":         {time.Minute, 0, time.Minute, time.Minute, 2 * time.Minute},
	} {
		t.Run(name, func(t *testing.T) {
			p := params
			p.Lease, p.RenewInterval = time.Hour, row.interval
			h := newHarness(t, p)
			grant := backend.Grant{Session: "session", Remaining: p.Lease, MaxRenewInterval: row.limit}
			h.tell(&backend.OpenAnswer{ID: takeRequest[*backend.OpenRequest](h).ID, Grant: grant})
			renewalAfter := func(d time.Duration) uint64 {
				t.Helper()
				h.RunFor(d - time.Millisecond)
				wantNone[*backend.RenewRequest](h)
				h.RunFor(time.Millisecond)
				return takeRequest[*backend.RenewRequest](h).ID
			}
			renewal := backend.Renewal{Remaining: p.Lease, Complete: true}
			h.tell(&backend.RenewAnswer{ID: renewalAfter(row.succeeds), Renewal: renewal})
			h.tell(&backend.RenewAnswer{ID: renewalAfter(row.succeeds), Err: errStore})
			renewalAfter(row.fails)
			h.tell(&backend.RenewAnswer{ID: renewalAfter(row.hangs), Renewal: renewal})
			renewalAfter(row.succeeds)
			check(t, "the interval for other calls", h.view.Load().RenewInterval, row.interval)
		})
	}
}
