package etcd

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc"

	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/backend/internal/drivertest"
	"github.com/simba-go/simba/internal/testkit/servers"
)

var firstNote = backend.Note{Version: 1, Text: "first"}

func TestSplitNotes(t *testing.T) {
	t.Parallel()
	drivertest.RunSplitNotes(t, func(t *testing.T) drivertest.SplitNotes {
		s := testStore(t)
		return drivertest.SplitNotes{
			Driver:         s.Store,
			ReadPermanent:  func(name string) string { return string(value(must(s.client.Get(s.Ctx, s.keys.note(name))).Kvs)) },
			WritePermanent: func(name, json string) { must(s.client.Put(s.Ctx, s.keys.note(name), json)) },
			DeleteTimed:    func(name string) { must(s.client.Delete(s.Ctx, s.keys.timedNote(name))) },
			Timed: func() int {
				return len(s.keysBelow("timed/notes/")) + len(s.keysBelow("timed/ends/"))
			},
		}
	})
}

// writeMany writes n notes of the largest size, whose names begin with a prefix.
func (s *store) writeMany(ctx context.Context, session, prefix string, n int, lifetime time.Duration) error {
	names := make([]string, n)
	for i := range names {
		names[i] = fmt.Sprintf("%s%0*d", prefix, backend.MaxName-len(prefix), i)
	}
	outcomes, err := s.Acquire(ctx, session, names, backend.Each)
	if err != nil {
		return err
	}
	var writes []backend.NoteWrite
	for _, lease := range drivertest.Won(outcomes) { // JSON needs six bytes for each character
		writes = append(writes, backend.NoteWrite{Lease: lease, Note: backend.Note{Version: 1, Text: strings.Repeat("<", backend.MaxNote)}, Lifetime: lifetime})
	}
	_, err = s.WriteNotes(ctx, session, writes)
	return errors.Join(err, s.Release(ctx, session, drivertest.Won(outcomes)))
}

// Work with leases receives no more bytes because notes exist. The notes have the largest requests.
func TestLeasesDoNotReadNotes(t *testing.T) {
	t.Parallel()
	var received atomic.Int64
	count := grpc.WithChainUnaryInterceptor(func(ctx context.Context, method string, request, answer any, conn *grpc.ClientConn, invoke grpc.UnaryInvoker, options ...grpc.CallOption) error {
		err := invoke(ctx, method, request, answer, conn, options...)
		received.Add(int64(len(fmt.Sprint(answer))))
		return err
	})
	options := Options{Namespace: fmt.Sprintf("%.*s", maxNamespace, newNamespace()+"/"+strings.Repeat("n", maxNamespace))}
	writer := openStore(t, options, sharedServer.For(t).Addr)
	options.DialOptions = []grpc.DialOption{count}
	cost := func() int64 {
		received.Store(0)
		s := openUndeclared(t, options, writer.endpoints...)
		session := s.OpenSession(time.Minute)
		s.life.Wait() // for the sweep
		s.MustAcquire(session, "a")
		s.MustRenew(session)
		must(s.Inspect(s.Ctx, nil))
		must(0, s.CloseSession(s.Ctx, session))
		return received.Load()
	}
	before, session := cost(), writer.OpenSession(maxLease)
	must(0, writer.writeMany(writer.Ctx, session, "permanent", 100, 0))
	must(0, writer.writeMany(writer.Ctx, session, "timed", 300, time.Hour))
	if after := cost(); after > before*5/4 { // numbers may have more digits
		t.Errorf("received %d bytes without notes, and %d with them", before, after)
	}
}

// A restart sets the etcd lease of the stopwatch back. That neither ends a lifetime nor prevents its end.
func TestLifetimesAcrossRestart(t *testing.T) {
	t.Parallel()
	server, err := startServer()
	servers.Check(t, err)
	defer server.Stop()
	s := openStore(t, Options{}, server.Addr)
	short, long := s.OwnNote("short"), s.OwnNote("long")
	long.Write(backend.NoteWrite{Note: firstNote, Lifetime: time.Hour})
	begin := time.Now()
	short.Write(backend.NoteWrite{Note: firstNote, Lifetime: 2 * time.Second})
	server.Kill()
	must(0, server.Start(t.Context()))
	drivertest.Eventually(t, "the note is gone", func() bool { return short.Read().Note.Text == "" })
	if lived := time.Since(begin); lived < 2*time.Second || long.Read().Note != firstNote {
		t.Errorf("a note of 2s lived for %v, and that of an hour is %+v", lived, long.Read())
	}
}

// The stopwatch continues from its record unless the etcd lease is the one that the record describes.
func TestStopwatchDoesNotJump(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		change func(*stopwatchData)
		gone   bool
	}{
		"SameLeader":   {func(*stopwatchData) {}, true},
		"NewLeader":    {func(d *stopwatchData) { d.Term-- }, false},
		"OtherCluster": {func(d *stopwatchData) { d.Cluster++ }, false},
	} {
		s := testStore(t)
		o := s.OwnNote("a")
		o.Write(backend.NoteWrite{Note: firstNote, Lifetime: time.Hour})
		key := must(s.client.Get(s.Ctx, s.keys.stopwatch()))
		var record stopwatchData
		must(0, decode(key.Kvs, &record))
		record.Elapsed -= 7200 // the lease seems to have run for two more hours
		test.change(&record)
		must(s.recordStopwatch(s.Ctx, modRevision(key.Kvs), record))
		if e := o.Read(); (e.Note.Text == "") != test.gone {
			t.Errorf("%s: the note is %+v", name, e)
		}
	}
}

// Clients are warned before the quota. On a full database, they still read and sweep.
func TestFullDatabase(t *testing.T) {
	t.Parallel()
	server, err := startServer(noSync, "quota-backend-bytes: 8000000", "backend-batch-limit: 1")
	servers.Check(t, err)
	defer server.Stop()
	s := openStore(t, Options{}, server.Addr)
	kept, deleted := s.OwnNote("kept"), s.OwnNote("deleted")
	kept.Write(backend.NoteWrite{Note: firstNote, Lifetime: time.Hour})
	deleted.Write(backend.NoteWrite{Note: backend.Note{Version: 1}, Delete: true})
	ctx, warnings := drivertest.WarnContext(t)
	for i := 0; len(warnings) == 0; i++ {
		if err := s.writeMany(ctx, kept.Session, fmt.Sprint(i, "-"), 20, time.Hour); err != nil {
			t.Fatalf("without a warning: %v", err)
		}
		s.life.Wait() // for the check
	}
	if w := <-warnings; w.Cause != "capacity" || drivertest.Statuses(t, s)["capacity"] != backend.Warning {
		t.Errorf("got %+v, and the findings %v", w, drivertest.Statuses(t, s))
	}
	for err == nil {
		_, err = s.client.Put(s.Ctx, "other", strings.Repeat("x", 500_000))
	}
	if _, err := s.Open(s.Ctx, time.Minute, ""); !errors.Is(err, rpctypes.ErrNoSpace) || !strings.Contains(err.Error(), "alarm disarm") {
		t.Errorf("Open returned %v", err)
	}
	later := openUndeclared(t, Options{}, server.Addr)
	page := must(later.ListNotes(s.Ctx, backend.NoteQuery{Prefix: "kept", Limit: 1}))
	if deleted.ReleaseAndSweep(); len(page.Entries) != 1 || !later.Holder("kept").Held || deleted.Read().Note.Version != 0 {
		t.Errorf("listed %+v; the holder is %+v, and the deleted note %+v", page, later.Holder("kept"), deleted.Read())
	}
}

// The manual's steps after a restore keep the notes, and clients hear that later ones may be lost.
func TestRestoreKeepsNotes(t *testing.T) {
	t.Parallel()
	server := ownServer(t)
	s := openStore(t, Options{}, server.Addr)
	ctx, warnings := drivertest.WarnContext(t)
	permanent, timed := s.OwnNote("permanent"), s.OwnNote("timed")
	permanent.Write(backend.NoteWrite{Note: firstNote})
	timed.Write(backend.NoteWrite{Note: firstNote, Lifetime: time.Hour})
	if must(s.Open(ctx, time.Minute, "")); len(warnings) > 0 {
		t.Errorf("before the restore: %+v", <-warnings)
	}
	saveSnapshot(t, server, s)("--bump-revision", "1000000000", "--mark-compacted")
	must(s.client.Delete(s.Ctx, s.keys.clock()))
	expectWarning := func(when string) {
		t.Helper()
		if len(warnings) != 1 || (<-warnings).Cause != "data" {
			t.Errorf("no warning about the data %s", when)
		}
	}
	later := openUndeclared(t, Options{}, server.Addr)
	must(later.Open(ctx, time.Minute, ""))
	expectWarning("for a new process")
	must(0, later.MigrateNew(ctx))
	must(s.Open(ctx, time.Minute, ""))
	expectWarning("for a running process, after a migration")
	if permanent.Read().Note != firstNote || timed.Read().Note != firstNote {
		t.Errorf("the notes are %+v and %+v", permanent.Read(), timed.Read())
	}
}

func TestViewerReadsNotes(t *testing.T) {
	t.Parallel()
	server, err := startServer(noSync, "bcrypt-cost: 4")
	servers.Check(t, err)
	defer server.Stop()
	s := openStore(t, Options{User: "root", Password: "p"}, server.Addr)
	s.OwnNote("a").Write(backend.NoteWrite{Note: firstNote, Lifetime: time.Hour})
	must(s.client.Revoke(s.Ctx, stopwatchLease)) // the viewer cannot start the stopwatch again
	for _, user := range []string{"root", "viewer"} {
		must(s.client.UserAdd(s.Ctx, user, "p"))
		must(s.client.RoleAdd(s.Ctx, user))
		must(s.client.RoleGrantPermission(s.Ctx, user, "simba/", "simba0", clientv3.PermissionType(clientv3.PermRead)))
		must(s.client.UserGrantRole(s.Ctx, user, user))
	}
	must(s.client.AuthEnable(s.Ctx))
	viewer := openUndeclared(t, Options{User: "viewer", Password: "p"}, server.Addr)
	if page, err := viewer.ListNotes(s.Ctx, backend.NoteQuery{Limit: 1}); len(page.Entries) != 1 || page.Entries[0].Note != firstNote {
		t.Errorf("ListNotes returned %+v, %v", page, err)
	}
	if got := drivertest.Statuses(t, viewer); got["crash"] != backend.OK || got["failover"] != backend.OK {
		t.Errorf("the findings are %v", got)
	}
}
