package postgres

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/simba-go/simba/backend/internal/drivertest"
	"github.com/simba-go/simba/internal/testkit/testtier"
)

// Each update of the next owner's row passes over the earlier ones of its transaction.
func TestLeasesPassOnInSmallTransactions(t *testing.T) {
	testtier.Core(t)
	t.Parallel()
	for _, expires := range []bool{false, true} {
		s, conn, _ := newTestStore(t)
		names := drivertest.Names(350)
		leader, first, second := s.OpenSession(time.Hour), s.OpenSession(time.Hour), s.OpenSession(time.Hour)
		s.MustAcquireAll(leader, names...)
		s.MustQueueAll(first, names...)
		s.MustQueueAll(second, names...)
		if expires {
			conn.MustExec(s.options.expand("UPDATE {{schema}}.session SET expires_at = 'epoch' WHERE id = $1"), leader)
			s.MustQueueAll(second, names...)
		} else {
			s.MustClose(leader)
		}
		const largest = "SELECT count(*) FROM {{schema}}.lease GROUP BY xmin::text ORDER BY 1 DESC LIMIT 1"
		if n := conn.QueryNumber(s.options.expand(largest)); n > 100 {
			t.Errorf("one transaction has passed on %d leases", n)
		}
		if got := len(s.MustRenew(first).Leases); got != len(names) {
			t.Errorf("the first standby has %d of %d leases", got, len(names))
		}
	}
}

// hurriedContext has no time left, but does not end.
type hurriedContext struct{ context.Context }

func (hurriedContext) Deadline() (time.Time, bool) { return time.Now(), true }

// A call that has no time for all leases leaves the rest to the attempts of the standbys, in their order.
func TestClosePassesOnOnlyWhatItHasTimeFor(t *testing.T) {
	testtier.Core(t)
	t.Parallel()
	s, listener, _ := newTestStore(t)
	listener.MustExec("LISTEN " + s.options.channel())
	names := drivertest.Names(150)
	leader, first, second := s.OpenSession(time.Hour), s.OpenSession(time.Hour), s.OpenSession(time.Hour)
	s.MustAcquireAll(leader, names...)
	s.MustQueueAll(first, names...)
	s.MustQueueAll(second, names...)
	if err := s.CloseSession(hurriedContext{s.Ctx}, leader); err != nil {
		t.Fatal(err)
	}
	if got := len(s.MustRenew(first).Leases); got == 0 || got == len(names) {
		t.Errorf("the call has passed on %d of %d leases", got, len(names))
	}
	if got := s.sentNotifications(listener); len(got) != 1 || !strings.HasSuffix(got[0], allNames) {
		t.Errorf("got the notifications %q, want one for all names", got)
	}
	s.MustQueueAll(second, names...)
	if got := len(s.MustRenew(first).Leases); got != len(names) {
		t.Errorf("the first standby has %d of %d leases", got, len(names))
	}
}
