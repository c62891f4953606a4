package drivertest

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/internal/testkit/proxy"
)

// stalledAcquire is an acquisition that waits for a locked row at the server. The network of its client
// has stalled, and the client has given up.
type stalledAcquire struct {
	*SQLStore // its network works
	remote    *Client
	session   string
	network   *proxy.Proxy
	lock      SQLConn // keeps the row locked until it runs ROLLBACK
}

func newStalledAcquire(t *testing.T, s *SQLStore) *stalledAcquire {
	a := &stalledAcquire{SQLStore: s, network: NewProxy(t, s.Addr), lock: s.Connect()}
	a.remote = s.mustOpen(strings.Replace(s.URL, s.Addr, a.network.Addr, 1))
	a.session = a.remote.OpenSession(time.Hour)
	a.remote.MustRelease(a.session, "name", a.remote.MustAcquire(a.session, "name"))
	s.lockRow(a.lock, "lease", "name")
	ctx, cancel := context.WithCancel(s.Ctx)
	defer cancel()
	done := a.remote.StartAcquire(ctx, a.session, "name")
	s.WaitForLock(a.lock)
	a.network.Stall()
	cancel()
	if r := <-done; r.Err == nil || errors.Is(r.Err, backend.ErrExpired) {
		t.Fatalf("the call over the stalled network returned %+v", r)
	}
	return a
}

func (a *stalledAcquire) waitUntilEnded() {
	conn := a.Connect()
	Eventually(a.TB, "the call ends at the server", func() bool { return conn.QueryNumber(a.CountCalls) == 0 })
}

// wantLeases checks the first renewal that succeeds.
func (a *stalledAcquire) wantLeases(want []backend.Lease) {
	Eventually(a.TB, "the client can renew its session", func() bool {
		r, err := a.remote.Driver.Renew(a.Ctx, a.session, 0, true)
		if err == nil && !slices.Equal(r.Leases, want) {
			a.TB.Fatalf("R25: the renewal lists %v, want %v", r.Leases, want)
		}
		return err == nil
	})
}

// The lock ends in time, so the client gets the lease. Its next renewal lists the lease, so that the
// client can release it.
func testStalledAcquireSucceeds(t *testing.T, s *SQLStore) {
	a := newStalledAcquire(t, s)
	a.lock.MustExec("ROLLBACK") // well before the timeout
	a.waitUntilEnded()
	var want []backend.Lease
	if h := s.Holder("name"); h.Session == a.session {
		want = append(want, backend.Lease{Name: "name", Token: h.Token})
	} else if h.Held || !s.MayAbortCalls {
		t.Fatalf("the call has ended at the server, and the holder is %+v", h)
	}
	a.network.Pass()
	a.wantLeases(want)
	if err := a.remote.Driver.Release(s.Ctx, a.session, want); err != nil || s.Holder("name").Held {
		t.Errorf("the release returned %v, and the holder is %+v", err, s.Holder("name"))
	}
}

// The lock stays until the call has timed out at the server, so the client does not get the lease.
func testStalledAcquireTimesOut(t *testing.T, s *SQLStore) {
	a := newStalledAcquire(t, s)
	began := time.Now()
	a.waitUntilEnded()
	if took := time.Since(began); took > s.CallTimeout {
		t.Errorf("the call timed out after %v, want at most %v", took, s.CallTimeout)
	}
	a.lock.MustExec("ROLLBACK")
	if h := s.Holder("name"); h.Held {
		t.Errorf("the call has acquired the lease after its timeout: %+v", h)
	}
	a.network.Cut()
	a.network.Pass()
	a.wantLeases(nil)
}

// Close ends calls that are running, and leaves no connection open.
func testClose(t *testing.T, s *SQLStore) {
	session, lock := s.OpenSession(time.Hour), s.Connect()
	lease := backend.Lease{Name: "name", Token: s.MustAcquire(session, "name")}
	w := s.StartWatch("name", "free")
	w.Expect("free")
	s.lockRow(lock, "session", session)
	renewed := s.startRenew(session)
	s.WaitForLock(lock)
	if err := s.Driver.(Store).Close(); err != nil {
		t.Error(err)
	}
	s.WantError(t, <-renewed, s.ErrClosed)
	if err := w.Wait(); err != nil {
		t.Errorf("Watch returned the error %v", err)
	}
	lock.MustExec("ROLLBACK")
	Eventually(t, "no connection is left", func() bool { return lock.QueryNumber(s.CountConnections) == 0 })
	for _, err := range s.CallAll(session, lease) {
		s.WantError(t, err, s.ErrClosed)
	}
}
