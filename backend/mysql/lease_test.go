package mysql

import (
	"fmt"
	"testing"
	"time"

	"github.com/simba-go/simba/backend"
)

// The server's clock was a year ahead at the last renewal of a session, and is correct again. The
// session expires one lease after now, whether or not its process renews it again.
func TestClockWasAhead(t *testing.T) {
	s, conn := newTestStore(t)
	const lease = time.Minute
	for name, renew := range map[string]bool{"renewed": true, "not renewed": false} {
		session := s.OpenSession(lease)
		s.MustAcquire(session, "name")
		conn.MustExec("UPDATE simba_session SET expires_at = expires_at + ? WHERE id = ?", (365 * 24 * time.Hour).Microseconds(), session)
		if renew {
			s.MustRenew(session)
		} else if o := s.TryAcquire(s.OpenSession(lease), "name"); o.Won {
			t.Fatalf("%s: another session has acquired the lease, although the owner may be alive", name)
		}
		if h := s.Holder("name"); !h.Held || h.Remaining > lease || h.Remaining < lease/2 {
			t.Errorf("%s: the session is alive for another %v, want about %v", name, h.Remaining, lease)
		}
		s.MustClose(session)
	}
}

// Calls for one name read few rows of a large table.
func TestPlansUseIndexes(t *testing.T) {
	s, conn := newTestStore(t)
	session := s.OpenSession(time.Hour)
	const leases = 5 * backend.MaxBatch
	s.MustAcquireMany(session, leases)
	conn.MustExec("ANALYZE TABLE simba_lease")
	reads := func() int64 {
		return conn.globalStatus("Handler_read_rnd_next") + conn.globalStatus("Handler_read_next")
	}
	for name, call := range map[string]func(){
		"Acquire": func() { s.TryAcquire(session, "orders:7") },
		"Inspect": func() { s.Holder("orders:7") },
		"Release": func() { s.MustRelease(session, "orders:7", 1) },
	} {
		call()
		before := reads()
		const rounds = 5
		for range rounds {
			call()
		}
		after := reads()
		ownReads := reads() - after // the query for the status reads rows too
		if n := after - before - ownReads; n > rounds*100 {
			t.Errorf("%s of one name reads %d of %d rows", name, n/rounds, leases)
		}
	}
}

// A label may be any text, whatever character set the URL has.
func TestLabels(t *testing.T) {
	t.Parallel()
	url := newDatabase(t, server.For(t))
	s := openStore(t, url+"?charset=gbk")
	for name, labels := range map[string]struct{ label, want string }{
		"quoted":        {`it's a \"label\" \`, `it's a \"label\" \`},
		"foreign":       {"縗\\' é 🦁 %_", "縗\\' é 🦁 %_"},
		"zero":          {"\x00\n", "\x00\n"},
		"invalid-utf-8": {"a\xffc\x00d", "a\uFFFDc\x00d"},
	} {
		grant, err := s.Open(s.Ctx, time.Hour, labels.label)
		if err != nil {
			t.Errorf("%s: %v", name, err)
			continue
		}
		s.MustAcquire(grant.Session, name)
		for _, reader := range []*store{s, openStore(t, url)} {
			if h := reader.Holder(name); h.Label != labels.want {
				t.Errorf("%s: the label is %q, want %q", name, h.Label, labels.want)
			}
		}
	}
}

// A lock for each order or user has a new name each time.
func TestNewNameTakesOneStatement(t *testing.T) {
	s, conn := newTestStore(t)
	session := s.OpenSession(time.Hour)
	s.MustRelease(session, "old", s.MustAcquire(session, "old"))
	for name, want := range map[string]int64{"new": 0, "old": 1} {
		before := conn.globalStatus("Com_stmt_execute")
		s.MustAcquire(session, name)
		if got := conn.globalStatus("Com_stmt_execute") - before; got != want {
			t.Errorf("the name %q took %d prepared statements, want %d", name, got, want)
		}
	}
}

func TestKnownNamesAreLimited(t *testing.T) {
	var k knownNames
	for i := range maxHints + 1 {
		k.attempted([]backend.Outcome{{Name: fmt.Sprint(i)}})
	}
	if n := len(k.byName); n > maxHints || !k.has(fmt.Sprint(maxHints)) {
		t.Errorf("%d names are left, or the last is not among them", n)
	}
}
