package etcd

import (
	"context"
	"testing"
	"time"

	"github.com/simba-go/simba/backend"
)

// overdue is a context that has no time left, but is not done.
type overdue struct{ context.Context }

func (overdue) Deadline() (time.Time, bool) { return time.Now(), true }

func TestRenewalOmitsAListThatTakesTooLong(t *testing.T) {
	t.Parallel()
	for leases, wantList := range map[int]bool{backend.MaxBatch: true, backend.MaxBatch + 1: false} {
		s := testStore(t)
		session := s.OpenSession(maxLease)
		s.MustAcquireMany(session, leases)
		r, err := s.Renew(overdue{s.Ctx}, session, 0, true)
		if err != nil || r.Remaining != maxLease || r.Complete != wantList || (r.Revision != 0) != wantList {
			t.Errorf("with %d leases, a late renewal lists %d at revision %d: %v", leases, len(r.Leases), r.Revision, err)
		}
		if got := len(s.MustRenew(session).Leases); got != leases {
			t.Errorf("the next renewal lists %d leases, want %d", got, leases)
		}
	}
}
