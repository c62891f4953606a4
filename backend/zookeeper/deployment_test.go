package zookeeper

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"testing"
	"time"

	"github.com/go-zookeeper/zk"

	"github.com/simba-go/simba/backend"
)

func (s *store) expectFinding(check string, want backend.Status) {
	s.tb.Helper()
	findings, err := s.Diagnose(s.ctx)
	if !slices.ContainsFunc(findings, func(f backend.Finding) bool { return f.Check == check && f.Status == want }) {
		s.tb.Errorf("got %+v, %v; want %s for %s", findings, err, want, check)
	}
}

func TestMaxLease(t *testing.T) {
	t.Parallel()
	addresses, options, err := parseURL("zookeeper://" + sharedServer.For(t).Addr + newNamespace() + "?max_lease=1h")
	if err != nil {
		t.Fatal(err)
	}
	s, unlimited := openUndeclared(t, addresses, options), openUndeclared(t, addresses, Options{Namespace: options.Namespace})
	if _, err := s.Open(s.ctx, 2*time.Hour, ""); !errors.Is(err, backend.ErrURL) {
		t.Errorf("a longer lease: %v", err)
	}
	outcomes, err := s.Acquire(s.ctx, s.mustOpen(30*time.Second).Session, []string{"a"}, backend.Each)
	if err != nil || outcomes[0].Withheld < 59*time.Minute || outcomes[0].Withheld > time.Hour {
		t.Errorf("got %+v, %v", outcomes, err)
	}
	s.mustOpen(40 * time.Second)
	unlimited.expectFinding("max_lease", backend.OK)
	s.mustOpen(time.Minute)
	unlimited.expectFinding("max_lease", backend.Warning)
	s.expectFinding("max_lease", backend.OK)
}

func TestReadOnlyUser(t *testing.T) {
	t.Parallel()
	s := openStore(t, []string{sharedServer.For(t).Addr}, Options{Namespace: newNamespace(), User: "app", Password: "p"})
	c := s.rawClient()
	if err := c.AddAuth("digest", s.acl.auth()); err != nil {
		t.Fatal(err)
	}
	for _, node := range []string{s.tree.root, s.tree.sessions(), s.tree.leases(), s.tree.notes()} {
		if _, err := c.SetACL(node, append(zk.DigestACL(zk.PermRead, "viewer", "p"), s.acl.list...), -1); err != nil {
			t.Fatal(err)
		}
	}
	token := s.mustAcquire(s.mustOpen(time.Minute).Session, "a")
	viewer := openUndeclared(t, s.servers, Options{Namespace: s.tree.root, User: "viewer", Password: "p"})
	if all, err := viewer.Inspect(s.ctx, nil); len(all) != 1 || all[0].Token != token {
		t.Errorf("Inspect returned %+v, %v", all, err)
	}
	if _, err := viewer.Open(s.ctx, time.Minute, ""); !errors.Is(err, backend.ErrPermission) {
		t.Errorf("opening a session: %v", err)
	}
}

// limitedConn fails the test if a request has more than maxOperations paths below root.
type limitedConn struct {
	net.Conn
	t    *testing.T
	root string
}

func (c limitedConn) Write(request []byte) (int, error) {
	if n := bytes.Count(request, []byte(c.root)); n > maxOperations {
		c.t.Errorf("a transaction has %d operations", n)
	}
	return c.Conn.Write(request)
}

// Handovers need the most operations for each name.
func TestTransactionsAreLimited(t *testing.T) {
	t.Parallel()
	root := newNamespace()
	s := openStore(t, []string{sharedServer.For(t).Addr}, Options{Namespace: root, Dial: func(ctx context.Context, network, address string) (net.Conn, error) {
		conn, err := new(net.Dialer).DialContext(ctx, network, address)
		return limitedConn{conn, t, root}, err
	}})
	var names, sessions []string
	for i := range maxTogether {
		names = append(names, fmt.Sprint("n", i))
	}
	for range 3 {
		session := s.mustOpen(time.Minute).Session
		if _, err := s.Acquire(s.ctx, session, names, backend.EachOrQueue); err != nil {
			t.Fatal(err)
		}
		sessions = append(sessions, session)
	}
	if err := errors.Join(s.Release(s.ctx, sessions[0], s.mustRenew(sessions[0]).Leases), s.CloseSession(s.ctx, sessions[1])); err != nil {
		t.Fatal(err)
	}
	if n := len(s.mustRenew(sessions[2]).Leases); n != len(names) {
		t.Errorf("the last session has received %d of %d leases", n, len(names))
	}
}
