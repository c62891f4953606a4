package postgres

import (
	"context"
	"fmt"
	"net"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/backend/internal/drivertest"
)

// countedConn counts the requests that it sends.
type countedConn struct {
	net.Conn
	requests *atomic.Int64
}

func (c countedConn) Write(p []byte) (int, error) {
	if !strings.Contains(string(p), "-- ping") { // a slow machine can leave the connection idle
		c.requests.Add(1)
	}
	return c.Conn.Write(p)
}

func TestOneLockNeedsOneConnection(t *testing.T) {
	url, _ := newSchema(t, server.For(t))
	config, options, _ := ParseURL(url)
	var connections, requests atomic.Int64
	config.ConnConfig.DialFunc = func(ctx context.Context, network, addr string) (net.Conn, error) {
		connections.Add(1)
		conn, err := new(net.Dialer).DialContext(ctx, network, addr)
		return countedConn{conn, &requests}, err
	}
	opened, err := newStore(drivertest.Context(t), config, options)
	if err != nil {
		t.Fatal(err)
	}
	s := closeAfter(t, opened)
	session := s.OpenSession(time.Hour)
	s.MustRelease(session, "name", s.MustAcquire(session, "name"))
	s.notifier.close() // on a slow machine, its call could overlap with the next one for too long
	s.MustClose(session)
	if connections.Load() != 1 || requests.Load() > 10 {
		t.Errorf("got %d connections and %d requests, want 1 and at most 10", connections.Load(), requests.Load())
	}
}

// blockCall starts an acquisition that waits for a locked row. The result ends that wait.
func blockCall(t *testing.T, s *store, session string) (unblock func()) {
	conn := connect(t, server.For(t))
	conn.MustExec(s.options.expand("BEGIN; INSERT INTO {{schema}}.lease (name, token) VALUES ('locked', 1)"))
	done := make(chan struct{})
	go func() {
		defer close(done)
		s.Acquire(s.Ctx, session, []string{"locked"}, backend.Each)
	}()
	conn.waitForLock(s.options.Schema)
	return func() {
		select {
		case <-done:
			t.Error("the blocked call has ended first")
		default:
		}
		conn.MustExec("ROLLBACK")
		<-done
	}
}

// Neither a renewal nor another call waits for a call that hangs on the spare connection.
func TestBlockedLoan(t *testing.T) {
	s, _, _ := newTestStore(t)
	session := s.OpenSession(time.Hour)
	defer blockCall(t, s, session)()
	s.MustRenew(session)
	s.MustAcquire(session, "name")
}

// limitedStore returns a store whose user may have this number of connections.
func limitedStore(t *testing.T, connections int) *store {
	url, _ := limitedRole(t, connections)
	return openStore(t, url)
}

// limitedRole returns the URL of a new schema, for a role with a limit of connections.
func limitedRole(t *testing.T, connections int) (string, Options) {
	url, o := newSchema(t, server.For(t))
	connect(t, server.For(t)).MustExec(o.expand(fmt.Sprintf(`CREATE ROLE {{schema}} LOGIN CONNECTION LIMIT %d;
		GRANT USAGE ON SCHEMA {{schema}} TO {{schema}}; GRANT ALL ON ALL TABLES IN SCHEMA {{schema}} TO {{schema}}`,
		connections)))
	return strings.Replace(url, "postgres@", o.Schema+"@", 1), o
}

// A busy process leaves the connection to renewals, which then need no new one from a full server.
func TestBusyProcessDoesNotBorrow(t *testing.T) {
	s := limitedStore(t, 2)
	session := s.OpenSession(time.Hour)
	drivertest.Eventually(t, "the process has a second connection", func() bool {
		for range maxLoans {
			s.Holder("name")
		}
		return s.mainPool.Stat().TotalConns() > 0
	})
	defer blockCall(t, s, session)()
	s.MustRenew(session)
}

// If the server allows no second connection, all calls share the first one.
func TestFullServer(t *testing.T) {
	s := limitedStore(t, 1)
	session := s.OpenSession(time.Hour)
	for range maxLoans {
		s.MustRelease(session, "name", s.MustAcquire(session, "name"))
		s.MustRenew(session)
	}
}

func TestRenewalGetsTheNextTurn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		renewals, calls := new(pool), new(pool)
		s, order := newSpare(renewals), make(chan *pool, 3)
		s.take(t.Context(), calls, 0)
		for _, p := range []*pool{calls, calls, renewals} {
			go func() {
				if s.take(t.Context(), p, Timeout) {
					order <- p
					s.giveBack()
				}
			}()
			synctest.Wait()
		}
		s.giveBack()
		if got := [3]*pool{<-order, <-order, <-order}; got != [3]*pool{renewals, calls, calls} {
			t.Error("the renewal has waited for calls that were not running yet")
		}
	})
}
