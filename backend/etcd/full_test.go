package etcd

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/backend/internal/drivertest"
	"github.com/simba-go/simba/internal/testkit/servers"
)

// Expired keys fill the database. After one refused session, the commands in its error suffice.
func TestOperatorReclaimsFullDatabase(t *testing.T) {
	t.Parallel()
	const quota = 2_000_000
	server, err := startServer(noSync, fmt.Sprint("quota-backend-bytes: ", quota), "backend-batch-limit: 1")
	servers.Check(t, err)
	defer server.Stop()
	s := openStore(t, Options{}, server.Addr)
	kept := s.OwnNote("kept")
	kept.Write(backend.NoteWrite{Note: firstNote, Lifetime: time.Hour})
	s.MustRelease(kept.Session, "kept", kept.Lease.Token)
	for i := 0; err == nil; i++ { // the refusal comes too early to remove the latest of these notes
		err = s.writeMany(s.Ctx, kept.Session, fmt.Sprint(i, "-"), 20, time.Second)
	}
	s.MustClose(kept.Session)
	drivertest.Eventually(t, "the notes have expired", func() bool {
		return len(must(s.ListNotes(s.Ctx, backend.NoteQuery{Limit: 1000})).Entries) == 1
	})

	later := openUndeclared(t, Options{}, server.Addr)
	_, err = later.Open(s.Ctx, time.Minute, "")
	if !errors.Is(err, rpctypes.ErrNoSpace) || !strings.Contains(err.Error(), "are removed; "+reclaimAdvice) {
		t.Fatalf("Open returned %v", err)
	}
	revision := must(s.client.Status(s.Ctx, server.Addr)).Header.Revision
	must(s.client.Compact(s.Ctx, revision, clientv3.WithCompactPhysical()))
	must(s.client.Defragment(s.Ctx, server.Addr))
	must(s.client.AlarmDisarm(s.Ctx, &clientv3.AlarmMember{}))

	later.OwnNote("new").Write(backend.NoteWrite{Note: firstNote, Lifetime: time.Hour})
	if size := must(s.client.Status(s.Ctx, server.Addr)).DbSize; size > quota/10 || kept.Read().Note != firstNote {
		t.Errorf("the database has %d bytes, and the lasting note is %+v", size, kept.Read())
	}
}
