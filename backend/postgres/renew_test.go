package postgres

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/backend/internal/drivertest"
)

// largeSession is a session whose renewals are tracked.
type largeSession struct {
	*store
	id   string
	last backend.Renewal
	exec func(sql string)
}

const largeSize = backend.SmallSession + 44

func newLargeSession(t *testing.T) *largeSession {
	s, conn, _ := newTestStore(t)
	l := &largeSession{store: s, id: s.OpenSession(time.Hour), exec: func(sql string) { conn.MustExec(s.options.expand(sql)) }}
	s.MustAcquireMany(l.id, largeSize)
	l.renew()
	return l
}

// renew reports whether the renewal has listed the leases.
func (l *largeSession) renew() bool {
	l.TB.Helper()
	var err error
	if l.last, err = l.Renew(l.Ctx, l.id, l.last.Revision, false); err != nil || !l.last.Tracked {
		l.TB.Fatalf("the renewal is not tracked; its error is %v", err)
	}
	return l.last.Complete
}

func (s *store) mustExchange(session string, release []backend.Lease, names ...string) []backend.Lease {
	s.TB.Helper()
	outcomes, err := s.Exchange(s.Ctx, session, release, names, backend.EachOrQueue)
	if err != nil {
		s.TB.Fatal(err)
	}
	return drivertest.Won(outcomes)
}

// No way to win or release a lease causes a list, even in a renewal with an audit.
func TestOwnChangesNeedNoList(t *testing.T) {
	l := newLargeSession(t)
	other := l.OpenSession(time.Hour)
	for range auditEvery {
		a := backend.Lease{Name: "a", Token: l.MustAcquire(l.id, "a")}
		won := l.mustExchange(l.id, []backend.Lease{a}, "a", "b")
		l.mustExchange(other, nil, "a", "b")
		l.mustExchange(l.id, won, "a", "b")
		won = l.mustExchange(other, nil, "a", "b")
		l.mustExchange(other, won[:1], "c")
		l.MustRelease(other, "b", won[1].Token)
		if l.renew() || l.last.Count != largeSize+2 {
			t.Fatalf("the renewal lists %d leases and counts %d", len(l.last.Leases), l.last.Count)
		}
		l.MustRelease(l.id, "a", l.MustAcquire(l.id, "a"))
		l.MustRelease(l.id, "b", l.MustAcquire(l.id, "b"))
	}
}

func TestChangesByHandAreListed(t *testing.T) {
	l := newLargeSession(t)
	for i, change := range []string{"DELETE FROM %s", "UPDATE %s SET session = NULL", "UPDATE %s SET free = true", "UPDATE %s SET token = token + 1"} {
		l.exec(fmt.Sprintf(change+" WHERE name = '%s'", "{{schema}}.lease", drivertest.Names(4)[i]))
		for n := 1; !l.renew(); n++ {
			if n == 8 {
				t.Fatalf("R24: no list within eight renewals after %q", change)
			}
		}
	}
}

// Older data is restored in the running server. The number of leases does not reveal that, and the
// session may have made further calls since.
func TestRestoreIsListed(t *testing.T) {
	for calls := range 3 {
		l := newLargeSession(t)
		l.exec("CREATE TEMP TABLE l AS TABLE {{schema}}.lease; CREATE TEMP TABLE s AS TABLE {{schema}}.session")
		l.mustExchange(l.id, l.last.Leases[:1], "lost")
		l.exec(`DELETE FROM {{schema}}.lease; DELETE FROM {{schema}}.session;
			INSERT INTO {{schema}}.lease TABLE l; INSERT INTO {{schema}}.session TABLE s`)
		for range calls {
			l.MustRelease(l.id, "later", l.MustAcquire(l.id, "later"))
		}
		if !l.renew() || l.renew() {
			t.Errorf("after %d calls: want a list in the first renewal, and none in the second", calls)
		}
	}
}

// Programs of revision 0 call session_renew, and rely on a new revision after each change.
func TestUntrackedRevisionChanges(t *testing.T) {
	s, conn, schema := newTestStore(t)
	session := s.OpenSession(time.Hour)
	s.MustAcquireMany(session, largeSize)
	revision := func() int64 {
		return conn.QueryNumber("SELECT revision FROM "+schema+".session_renew($1, 0, false)", session)
	}
	before := revision()
	token := s.MustAcquire(session, "name")
	holding := revision()
	s.MustRelease(session, "name", token)
	if after := revision(); before == holding || holding == after {
		t.Errorf("the revisions are %d, %d and %d", before, holding, after)
	}
}

func TestLimitsInSQL(t *testing.T) {
	for _, sql := range []string{functionsSQL, trackingSQL + exchangeSQL} {
		for _, limit := range []string{fmt.Sprintf("<= %d THEN", backend.SmallSession), fmt.Sprint(">= ", uint64(backend.MaxToken+1))} {
			if !strings.Contains(sql, limit) {
				t.Errorf("the SQL lacks the limit %q", limit)
			}
		}
	}
}
