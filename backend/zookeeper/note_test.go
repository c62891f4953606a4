package zookeeper

import (
	"bytes"
	"context"
	"fmt"
	"net"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/go-zookeeper/zk"

	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/backend/internal/drivertest"
)

// If an operator deletes a note or the parent node of all notes, PutNote creates it again. Invalid content is an error.
func TestManuallyChangedNotes(t *testing.T) {
	t.Parallel()
	s := testStore(t)
	c := s.rawClient()
	session := s.OpenSession(time.Minute)
	lease := backend.Lease{Name: "a", Token: s.MustAcquire(session, "a")}
	keep := func(note, want backend.Note) {
		t.Helper()
		if kept, held, err := s.PutNote(s.Ctx, session, lease, note); err != nil || !held || kept != want {
			t.Errorf("PutNote returned %+v, held %t, %v; want %+v", kept, held, err, want)
		}
	}
	five, six := backend.Note{Version: 5, Text: "five"}, backend.Note{Version: 6, Text: "six"}
	keep(five, five)
	for _, path := range []string{s.tree.note("a"), s.tree.notes()} {
		if err := c.Delete(path, -1); err != nil {
			t.Fatal(err)
		}
	}
	keep(backend.Note{}, backend.Note{})
	keep(six, six)
	if _, err := c.Set(s.tree.note("a"), []byte("by hand"), -1); err != nil {
		t.Fatal(err)
	}
	if _, _, err := s.PutNote(s.Ctx, session, lease, six); err == nil {
		t.Error("PutNote accepted invalid content")
	}
	if err := c.Delete(s.entryPath("a", session), -1); err != nil {
		t.Fatal(err)
	}
	if _, err := c.Set(s.tree.note("a"), []byte("{}"), -1); err != nil {
		t.Fatal(err)
	}
	if _, held, err := s.PutNote(s.Ctx, session, lease, six); held || err != nil {
		t.Errorf("after the lease was deleted, PutNote returned held %t, %v", held, err)
	}
	if data, _, err := c.Get(s.tree.note("a")); string(data) != "{}" {
		t.Errorf("the content of the note is %s, %v", data, err)
	}
}

// A note remains when its session ends and the nodes of the lease are deleted.
func TestNotesAreKept(t *testing.T) {
	t.Parallel()
	s := testStore(t)
	session := s.OpenSession(time.Minute)
	lease := backend.Lease{Name: "a", Token: s.MustAcquire(session, "a")}
	note := backend.Note{Version: 1, Text: "kept"}
	if _, _, err := s.PutNote(s.Ctx, session, lease, note); err != nil {
		t.Fatal(err)
	}
	c := s.rawClient()
	if err := c.Delete(s.tree.session(session), -1); err != nil && err != zk.ErrNoNode {
		t.Fatal(err)
	}
	next := s.OpenSession(time.Minute)
	drivertest.Eventually(t, "the nodes of the lease are deleted", func() bool { return len(s.children(c, s.tree.leases())) == 0 })
	lease.Token = s.MustAcquire(next, "a")
	if kept, held, err := s.PutNote(s.Ctx, next, lease, backend.Note{}); kept != note || !held || err != nil {
		t.Errorf("PutNote returned %+v, held %t, %v", kept, held, err)
	}
}

var firstNote = backend.Note{Version: 1, Text: "first"}

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func (s *store) ownNote(name string) *drivertest.NoteOwner {
	return drivertest.NewClient(s.TB, s.Store).OwnNote(name)
}

func TestSplitNotes(t *testing.T) {
	t.Parallel()
	drivertest.RunSplitNotes(t, func(t *testing.T) drivertest.SplitNotes {
		s := testStore(t)
		c := s.rawClient()
		return drivertest.SplitNotes{
			Driver: s.Store,
			ReadPermanent: func(name string) string {
				data, _, _ := c.Get(s.tree.note(name))
				return string(data)
			},
			WritePermanent: func(name, json string) { must(c.Create(s.tree.note(name), []byte(json), 0, s.acl.Load().list)) },
			DeleteTimed:    func(name string) { must(0, c.Delete(s.tree.timedNote(name), -1)) },
			Timed: func() (n int) {
				for _, parent := range []string{s.tree.ends(), s.tree.timed() + "/notes"} {
					for _, child := range s.children(c, parent) {
						n += len(s.children(c, parent+"/"+child))
					}
				}
				return n
			},
		}
	})
}

// writeMany writes n notes of the largest size, whose names begin with a prefix.
func (s *store) writeMany(ctx context.Context, prefix string, n int, lifetime time.Duration) {
	session, names := s.OpenSession(10*time.Minute), make([]string, n)
	for i := range names {
		names[i] = fmt.Sprintf("%s%0*d", prefix, backend.MaxName-len(prefix), i)
	}
	leases := drivertest.Won(must(s.Acquire(ctx, session, names, backend.Each)))
	var writes []backend.NoteWrite
	for _, lease := range leases { // JSON needs six bytes for each character
		writes = append(writes, backend.NoteWrite{Lease: lease, Note: backend.Note{Version: 1, Text: strings.Repeat("<", backend.MaxNote)}, Lifetime: lifetime})
	}
	must(s.WriteNotes(ctx, session, writes))
	must(0, s.Release(ctx, session, leases))
}

// Work with leases sends no more requests because notes exist, so it never deletes one. The notes have
// the largest requests.
func TestLeasesDoNotReadNotes(t *testing.T) {
	t.Parallel()
	options := Options{Namespace: fmt.Sprintf("%.*s", maxNamespace, newNamespace()+strings.Repeat("n", maxNamespace)), User: strings.Repeat("u", maxUser), Password: "p"}
	writer := openStore(t, []string{sharedServer.For(t).Addr}, options)
	cost := func() int64 {
		var requests requestCounter
		options.Dial = requests.dial
		s := openUndeclared(t, writer.servers, options)
		session := s.OpenSession(time.Minute)
		s.awaitBackground()
		token := s.MustAcquire(session, "a")
		s.MustRenew(session)
		must(s.Inspect(s.Ctx, nil))
		defer s.MustRelease(session, "a", token)
		return requests.Load()
	}
	before := cost()
	writer.writeMany(writer.Ctx, "permanent", 10, 0)
	writer.writeMany(writer.Ctx, "timed", notesTogether, time.Hour)
	if after := cost(); after != before {
		t.Errorf("sent %d requests without notes, and %d with them", before, after)
	}
}

func TestWarningOfManyNotes(t *testing.T) {
	t.Parallel()
	s := testStore(t)
	s.manyNotes = 20
	ctx, warnings := drivertest.WarnContext(t)
	s.writeMany(ctx, "permanent", 10, 0)
	if s.awaitBackground(); len(warnings) > 0 {
		t.Errorf("with few notes: %+v", <-warnings)
	}
	s.writeMany(ctx, "timed", 10, time.Hour)
	if s.awaitBackground(); len(warnings) != 1 || (<-warnings).Cause != "capacity" {
		t.Error("no warning about the capacity")
	}
	s.WantFinding("capacity", backend.Warning)
}

// A write whose answer is lost is settled over the next connection.
func TestNoteAfterLostAnswer(t *testing.T) {
	t.Parallel()
	var cut atomic.Bool
	dial := func(ctx context.Context, network, address string) (net.Conn, error) {
		conn, err := (&net.Dialer{}).DialContext(ctx, network, address)
		if err != nil {
			return nil, err
		}
		return tappedConn{conn, func(request []byte) {
			if bytes.Contains(request, []byte(firstNote.Text)) && cut.Swap(false) {
				conn.Write(request)
				conn.Close()
			}
		}}, nil
	}
	o := openStore(t, []string{sharedServer.For(t).Addr}, Options{Namespace: newNamespace(), Dial: dial}).ownNote("a")
	cut.Store(true)
	if o.Write(backend.NoteWrite{Note: firstNote}); cut.Load() || o.Read().Note != firstNote {
		t.Errorf("the note is %+v; connection cut: %t", o.Read(), !cut.Load())
	}
}

// A reader whose server is cut off from the leader does not return the note that this server has.
func readOnLaggingFollower(t *testing.T, q *ensemble) {
	leader, follower, _ := q.roles(t)
	options := Options{Namespace: newNamespace()}
	o := openStore(t, []string{q.addr(leader)}, options).ownNote("a")
	behind := openStore(t, []string{q.addr(follower)}, options)
	q.cut(follower, leader)
	defer q.heal(follower, leader)
	o.Write(backend.NoteWrite{Note: firstNote})
	if entries, err := behind.ReadNotes(behind.timeoutContext(tick), []string{"a"}); err == nil && entries[0].Note != firstNote || isExpired(err) {
		t.Errorf("ReadNotes returned %+v, %v", entries, err)
	}
}

func TestWarningOfLostData(t *testing.T) {
	t.Parallel()
	ctx, warnings := drivertest.WarnContext(t)
	s := openUndeclared(t, []string{sharedServer.For(t).Addr}, Options{Namespace: newNamespace()})
	expect := func(when string, want int) {
		t.Helper()
		if must(s.Open(ctx, time.Minute, "")); len(warnings) != want || want > 0 && (<-warnings).Cause != "data" {
			t.Errorf("%s: want %d warnings about the data", when, want)
		}
	}
	expect("in a namespace that a client has created", 1)
	must(0, s.MigrateNew(ctx))
	expect("after the migration", 0)
	s.loss.seen.zxid += 1 << 32
	expect("after the transactions have gone back", 1)
	s.loss.seen.created--
	expect("in a namespace that was created again", 1)
	expect("later", 0)
}

func TestCrashAndFailoverFindings(t *testing.T) {
	t.Parallel()
	s := testStore(t)
	s.WantFinding("crash", backend.Warning) // forceSync=no
	s.WantFinding("failover", backend.OK)
	openStore(t, []string{durableServer.For(t).Addr}, Options{Namespace: newNamespace()}).WantFinding("crash", backend.OK)
}
