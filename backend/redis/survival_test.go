package redis

import (
	"errors"
	"testing"
	"time"

	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/backend/internal/drivertest"
)

func TestServerWithoutAppendOnlyIsNotDurable(t *testing.T) {
	t.Parallel()
	server := startServer(t, "--appendonly", "no")
	url := namespaceURL(server, newNamespace())
	s := openStore(t, url)
	grant, err := s.Open(s.Ctx, time.Hour, "")
	if err != nil || !errors.Is(grant.NotDurable, backend.ErrNotDurable) {
		t.Fatalf("got %+v, %v", grant, err)
	}
	expectError(t, s.MustRenew(grant.Session).NotDurable, "appendonly yes", "durability=optional")
	accepting := openStore(t, url+"&durability=optional")
	if r := accepting.MustRenew(accepting.OpenSession(time.Hour)); r.NotDurable != nil {
		t.Errorf("with the parameter: %v", r.NotDurable)
	}
	if _, err := Open(s.Ctx, url+"&durability=no"); !errors.Is(err, backend.ErrURL) {
		t.Errorf("an invalid value: %v", err)
	}

	if err := rawClient(t, server).ConfigSet(s.Ctx, "appendonly", "yes").Err(); err != nil {
		t.Fatal(err)
	}
	s.server.expire()
	drivertest.Eventually(t, "a renewal has the new setting", func() bool { return s.MustRenew(grant.Session).NotDurable == nil })
}
