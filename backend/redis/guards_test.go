package redis

import (
	"errors"
	"net"
	"testing"
	"time"

	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/internal/testkit/testtier"
)

// The deadline of a session has passed, and no script has noticed that yet.
func TestGuardsOfAnExpiredSession(t *testing.T) {
	testtier.Core(t)
	s := testStore(t)
	session, taker := s.OpenSession(time.Hour), s.OpenSession(time.Hour)
	s.MustAcquire(session, "held")
	from := s.Holder("held")
	s.admin("ZADD", s.key("sessions"), 1, session)
	outcomes, err := s.Acquire(s.Ctx, session, []string{"free"}, backend.Each)
	if !errors.Is(err, backend.ErrExpired) {
		t.Errorf("Acquire returned %+v, %v", outcomes, err)
	}
	if taken, _, err := s.Take(s.Ctx, taker, from); taken || err != nil || s.Holder("held").Held {
		t.Errorf("Take returned %v, %v, and the holder is %+v", taken, err, s.Holder("held"))
	}
}

func TestGuardsOfTheGreatestToken(t *testing.T) {
	testtier.Core(t)
	s := testStore(t)
	session := s.OpenSession(time.Hour)
	s.admin("HSET", s.key("leases"), "#last", uint64(backend.MaxToken-1))
	s.MustAcquire(session, "last")
	_, err := s.Acquire(s.Ctx, session, []string{"name"}, backend.Each)
	expectError(t, err, "above the maximum")
	if h := s.Holder("name"); h.Held {
		t.Errorf("the holder is %+v", h)
	}
}

// The process and its data are the same, but a different master may have granted leases meanwhile.
func TestGuardsOfAPromotedServer(t *testing.T) {
	testtier.Core(t)
	s := openGranting(t, startServer(t), newNamespace())
	session := s.OpenSession(time.Hour)
	master, err := net.Listen("tcp", "127.0.0.1:0") // it never answers
	if err != nil {
		t.Fatal(err)
	}
	defer master.Close()
	s.admin("REPLICAOF", "127.0.0.1", master.Addr().(*net.TCPAddr).Port)
	s.admin("REPLICAOF", "NO", "ONE")
	if o := s.TryAcquire(session, "name"); o.Won || o.Withheld == 0 {
		t.Errorf("got %+v, want the lease withheld", o)
	}
}
