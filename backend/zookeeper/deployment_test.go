package zookeeper

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net"
	"sync/atomic"
	"testing"
	"time"

	"github.com/go-zookeeper/zk"

	"github.com/simba-go/simba/backend"
)

func TestMaxLease(t *testing.T) {
	t.Parallel()
	addresses, options, err := parseURL("zookeeper://" + sharedServer.For(t).Addr + newNamespace() + "?max_lease=1h")
	if err != nil {
		t.Fatal(err)
	}
	s, unlimited := openUndeclared(t, addresses, options), openUndeclared(t, addresses, Options{Namespace: options.Namespace})
	if _, err := s.Open(s.Ctx, 2*time.Hour, ""); !errors.Is(err, backend.ErrURL) {
		t.Errorf("a longer lease: %v", err)
	}
	outcomes, err := s.Acquire(s.Ctx, s.OpenSession(30*time.Second), []string{"a"}, backend.Each)
	if err != nil || outcomes[0].Withheld < 59*time.Minute || outcomes[0].Withheld > time.Hour {
		t.Errorf("got %+v, %v", outcomes, err)
	}
	s.OpenSession(40 * time.Second)
	unlimited.WantFinding("max_lease", backend.OK)
	s.OpenSession(time.Minute)
	unlimited.WantFinding("max_lease", backend.Warning)
	s.WantFinding("max_lease", backend.OK)
}

func TestReadOnlyUser(t *testing.T) {
	t.Parallel()
	s := openStore(t, []string{sharedServer.For(t).Addr}, Options{Namespace: newNamespace(), User: "app", Password: "p"})
	c := s.rawClient()
	if err := c.AddAuth("digest", s.acl.Load().auth()); err != nil {
		t.Fatal(err)
	}
	for _, node := range []string{s.tree.root, s.tree.sessions(), s.tree.leases(), s.tree.notes()} {
		if _, err := c.SetACL(node, append(zk.DigestACL(zk.PermRead, "viewer", "p"), s.acl.Load().list...), -1); err != nil {
			t.Fatal(err)
		}
	}
	token := s.MustAcquire(s.OpenSession(time.Minute), "a")
	viewer := openUndeclared(t, s.servers, Options{Namespace: s.tree.root, User: "viewer", Password: "p"})
	if all, err := viewer.Inspect(s.Ctx, nil); len(all) != 1 || all[0].Token != token {
		t.Errorf("Inspect returned %+v, %v", all, err)
	}
	s.ownNote("timed").Write(backend.NoteWrite{Note: firstNote, Lifetime: time.Hour})
	if page, err := viewer.ListNotes(s.Ctx, backend.NoteQuery{Limit: 10}); len(page.Entries) != 1 || page.Entries[0].Note != firstNote {
		t.Errorf("ListNotes returned %+v, %v", page, err)
	}
	if _, err := viewer.Open(s.Ctx, time.Minute, ""); !errors.Is(err, backend.ErrPermission) {
		t.Errorf("opening a session: %v", err)
	}
}

// tappedConn shows each request to a function.
type tappedConn struct {
	net.Conn
	tap func(request []byte)
}

func (c tappedConn) Write(request []byte) (int, error) {
	c.tap(request)
	return c.Conn.Write(request)
}

// openTapped opens a store that reports the number of operations in each of its requests.
func openTapped(t *testing.T, report func(operations int)) *store {
	root := newNamespace()
	return openStore(t, []string{sharedServer.For(t).Addr}, Options{Namespace: root, Dial: func(ctx context.Context, network, address string) (net.Conn, error) {
		conn, err := new(net.Dialer).DialContext(ctx, network, address)
		return tappedConn{conn, func(request []byte) { report(bytes.Count(request, []byte(root))) }}, err
	}})
}

// A member that joins a group inspects a thousand seats, most of which are vacant.
func TestInspectSkipsVacantNames(t *testing.T) {
	t.Parallel()
	var operations atomic.Int64
	s := openTapped(t, func(n int) { operations.Add(int64(n)) })
	names := make([]string, backend.MaxBatch)
	for i := range names {
		names[i] = fmt.Sprint("seat", i)
	}
	token := s.MustAcquire(s.OpenSession(time.Minute), names[7])
	s.awaitBackground()
	operations.Store(0)
	holders, err := s.Inspect(s.Ctx, names)
	if err != nil {
		t.Fatal(err)
	}
	if holders[7].Token != token || holders[8] != (backend.Holder{Name: names[8]}) || operations.Load() > 10 {
		t.Errorf("got %+v with %d operations", holders[7:9], operations.Load())
	}
}

// Handovers need the most operations for each name.
func TestTransactionsAreLimited(t *testing.T) {
	t.Parallel()
	s := openTapped(t, func(n int) {
		if n > maxOperations {
			t.Errorf("a transaction has %d operations", n)
		}
	})
	var names, sessions []string
	for i := range maxTogether {
		names = append(names, fmt.Sprint("n", i))
	}
	for range 3 {
		session := s.OpenSession(time.Minute)
		if _, err := s.Acquire(s.Ctx, session, names, backend.EachOrQueue); err != nil {
			t.Fatal(err)
		}
		sessions = append(sessions, session)
	}
	if err := errors.Join(s.Release(s.Ctx, sessions[0], s.MustRenew(sessions[0]).Leases), s.CloseSession(s.Ctx, sessions[1])); err != nil {
		t.Fatal(err)
	}
	if n := len(s.MustRenew(sessions[2]).Leases); n != len(names) {
		t.Errorf("the last session has received %d of %d leases", n, len(names))
	}
}
