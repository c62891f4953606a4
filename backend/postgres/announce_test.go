package postgres

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/backend/internal/drivertest"
)

// busyLocks is a store whose owner holds leases for which next waits. Only announcements report handovers.
type busyLocks struct {
	*store
	admin       *testConn // listens for next
	owner, next string
	held        []backend.Lease
}

func newBusyLocks(s *store, admin *testConn, names ...string) busyLocks {
	s.handovers.close()
	b := busyLocks{store: s, admin: admin, owner: s.OpenSession(time.Hour), next: s.OpenSession(time.Hour)}
	b.held = s.mustExchange(b.owner, nil, names...)
	s.mustExchange(b.next, nil, names...)
	admin.MustExec(`LISTEN "` + sessionChannel(b.next) + `"; LISTEN ` + s.options.channel())
	return b
}

// announced returns the notifications that next has received since the last call.
func (b busyLocks) announced() (payloads []string) {
	for _, n := range b.sentNotifications(b.admin) {
		if payload, ok := strings.CutPrefix(n, sessionChannel(b.next)+": "); ok {
			payloads = append(payloads, payload)
		}
	}
	return payloads
}

func TestLargestAnnouncementFits(t *testing.T) {
	s, admin, _ := newTestStore(t)
	var names []string
	for i := range maxAnnounced {
		names = append(names, fmt.Sprintf("%0128d", i))
	}
	b := newBusyLocks(s, admin, names...)
	s.mustExchange(b.owner, b.held, "other")
	if got := b.announced(); len(got) != 1+len(names) {
		t.Errorf("got %d notifications, want the tokens, and then each of %d names", len(got), len(names))
	}
}

// A declined exchange has rows of handovers that it has not made.
func TestDeclinedExchangeAnnouncesNothing(t *testing.T) {
	s, admin, _ := newTestStore(t)
	b := newBusyLocks(s, admin, "a", "b", "c")
	s.mustExchange(b.owner, b.held[:1], "other")
	b.announced()
	admin.MustExec(s.options.expand(changeLease("queue = '{closed}' WHERE name = 'c'")))
	if _, done, err := s.tryExchange(s.Ctx, b.owner, b.held[1:], nil, backend.Each); done {
		t.Fatalf("the exchange was not declined; the error is %v", err)
	}
	if got := b.announced(); len(got) > 0 {
		t.Errorf("got %q", got)
	}
}

func TestFailedExchangeLeavesNoTransaction(t *testing.T) {
	s, admin, _ := newTestStore(t)
	b := newBusyLocks(s, admin, "a")
	admin.MustExec(s.options.expand("ALTER TABLE {{schema}}.lease ADD CHECK (name <> 'refused')"))
	opened := s.mainPool.Stat().NewConnsCount()
	if _, err := s.Exchange(s.Ctx, b.owner, b.held, []string{"refused"}, backend.Each); !contains(err, "23514") {
		t.Fatalf("got the error %v", err)
	}
	if got := b.announced(); len(got) > 0 {
		t.Errorf("got %q", got)
	}
	s.mustExchange(b.owner, b.held, "other")
	if got, more := b.announced(), s.mainPool.Stat().NewConnsCount()-opened; len(got) != 2 || more > 0 {
		t.Errorf("got %q, and %d new connections", got, more)
	}
}

// The store has not seen the setting yet. A failover could undo this handover.
func TestUnreplicatedHandoverIsNotAnnounced(t *testing.T) {
	t.Parallel()
	db := ownPrimary(t)
	url, _ := newSchema(t, db)
	s, admin := openStore(t, url), connect(t, db)
	b := newBusyLocks(s, admin, "a")
	admin.MustExec("SET synchronous_commit = local")
	admin.MustExec("ALTER SYSTEM SET synchronous_standby_names = 'absent'")
	admin.MustExec("SELECT pg_reload_conf()")
	done := make(chan error, 1)
	go func() {
		for { // the server applies the setting with a delay
			if _, err := s.Renew(s.Ctx, b.owner, 0, false); err != nil {
				break
			}
		}
		s.synchronous.Store(false)
		_, err := s.Exchange(s.Ctx, b.owner, b.held, []string{"other"}, backend.Each)
		done <- err
	}()
	drivertest.Eventually(t, "the exchange has ended", func() bool {
		admin.MustExec("SELECT pg_cancel_backend(pid) FROM pg_stat_activity WHERE wait_event = 'SyncRep'")
		return len(done) > 0
	})
	wantError(t, <-done, errNotReplicated)
	if got := b.announced(); len(got) > 0 {
		t.Errorf("got %q", got)
	}
}
