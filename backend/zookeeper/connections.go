package zookeeper

import (
	"context"
	"crypto/tls"
	"encoding/binary"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"slices"
	"sync"
	"time"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/backend"
)

// dialer opens a connection.
type dialer func(ctx context.Context, address string) (net.Conn, error)

func newDialer(o Options) dialer {
	dial := o.Dial
	if dial == nil {
		dial = dialAnyAddress(net.DefaultResolver.LookupHost)
	}
	return func(ctx context.Context, address string) (net.Conn, error) {
		conn, err := dial(ctx, "tcp", address)
		if err != nil || o.TLS == nil {
			return conn, err
		}
		config, _ := o.tlsFiles.Load() // the files may have been rotated
		if config == nil {             // there are none, or they are being replaced
			config = o.TLS.Clone()
		}
		if config.ServerName == "" {
			config.ServerName, _, _ = net.SplitHostPort(address)
		}
		secured := tls.Client(conn, config)
		if err := secured.HandshakeContext(ctx); err != nil {
			return nil, errors.Join(err, conn.Close())
		}
		return secured, nil
	}
}

// dialAnyAddress returns a function that connects to one of the addresses of a host name. It tries them in random order, because
// the first one may accept connections and never answer.
func dialAnyAddress(lookup func(ctx context.Context, host string) ([]string, error)) func(ctx context.Context, network, address string) (net.Conn, error) {
	return func(ctx context.Context, network, address string) (conn net.Conn, err error) {
		host, port, err := net.SplitHostPort(address)
		if err != nil {
			return nil, err
		}
		addresses, err := lookup(ctx, host)
		if err != nil {
			return nil, err
		}
		for _, i := range rand.Perm(len(addresses)) {
			if conn, err = new(net.Dialer).DialContext(ctx, network, net.JoinHostPort(addresses[i], port)); err == nil {
				return conn, nil
			}
		}
		return nil, err
	}
}

// The time that a server has to answer a new connection. It begins with minHandshakeTimeout, so that the session can try another
// server before its leases end. It doubles after each round in which all servers failed, in case they are only slow, and is at least
// twice the server's delay in [serverDelays]. Its maximum is the session timeout divided by handshakeLimitDivisor, but at least
// minHandshakeLimit and at most maxHandshakeLimit.
const (
	minHandshakeTimeout   = 250 * time.Millisecond
	handshakeLimitDivisor = 8
	minHandshakeLimit     = time.Second
	maxHandshakeLimit     = 5 * time.Second
)

// The back-off after a round in which all servers failed.
const (
	minBackOff = 50 * time.Millisecond
	maxBackOff = time.Second
)

// connManager opens the connections of the library, and reads the handshake on each: the first packet in each direction. It
// corrects three problems of the library:
//   - When a session has expired, the library opens a new one, and sends later requests there. connManager prevents new sessions.
//   - The library does not report the negotiated timeout. connManager reads it from the handshake.
//   - The library waits too long for a server that does not answer. connManager sets a timeout for the handshake.
//
// It is also the [zk.HostProvider]. The library's own one waits for a second before it tries a server again, and resolves host
// names only once.
type connManager struct {
	servers        []string
	delays         *serverDelays
	dialServer     dialer
	clock          actor.Clock
	singleConn     bool          // end when the first connection is lost
	handshakeLimit time.Duration // the longest timeout for a handshake

	lifetime context.Context // cancelled by end
	cancel   context.CancelFunc

	mu          sync.Mutex
	hasSession  bool            // a handshake has succeeded
	conn        *conn           // the connection in use, or nil
	pending     *conn           // the connection whose handshake is not complete, or nil
	latest      *conn           // the last connection that was opened
	reason      error           // given to end
	changed     chan struct{}   // closed when conn changes
	watches     bool            // the client has set a watch, and has no credentials; see conn.awaitWatches
	tried       []string        // the servers of this round, which begins with that of the last connection
	failures    int             // failed connections in a row
	lastFailure error           // the error of the last failed connection
	untrusted   map[string]bool // servers whose certificates were refused
}

func newConnManager(servers []string, delays *serverDelays, dialServer dialer, clock actor.Clock, timeout time.Duration, singleConn bool) *connManager {
	m := &connManager{
		servers: servers, delays: delays, dialServer: dialServer, clock: clock, singleConn: singleConn,
		handshakeLimit: min(max(timeout/handshakeLimitDivisor, minHandshakeLimit), maxHandshakeLimit),
		changed:        make(chan struct{}), untrusted: make(map[string]bool),
	}
	m.lifetime, m.cancel = context.WithCancel(context.Background())
	return m
}

// Init implements [zk.HostProvider].
func (m *connManager) Init([]string) error { return nil }

// Len implements [zk.HostProvider].
func (m *connManager) Len() int { return len(m.servers) }

// Next implements [zk.HostProvider]. allTried tells the library that it has tried all servers. The library then checks whether it was
// closed, and sleeps for a second if it was not. To avoid this pause, allTried is true only after end.
func (m *connManager) Next() (server string, allTried bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	servers := m.delays.quickestFirst(m.servers)
	next := slices.IndexFunc(servers, func(server string) bool { return !slices.Contains(m.tried, server) })
	if next < 0 {
		next, m.tried = 0, nil
	}
	m.tried = append(m.tried, servers[next])
	return servers[next], m.reason != nil
}

// Connected implements [zk.HostProvider].
func (m *connManager) Connected() {}

// dial implements [zk.Dialer].
func (m *connManager) dial(_, address string, _ time.Duration) (net.Conn, error) {
	rounds := m.failedRounds()
	if err := m.backOff(rounds); err != nil {
		return nil, err
	}
	m.closeLatest()
	c := &conn{manager: m, address: address, dialed: time.Now()}
	c.deadline = c.dialed.Add(m.handshakeTimeout(address, rounds))
	m.mu.Lock()
	if m.watches {
		c.watchesSent = make(chan struct{})
	}
	m.mu.Unlock()
	ctx, cancel := context.WithDeadline(m.lifetime, c.deadline)
	defer cancel()
	var err error
	if c.Conn, err = m.dialServer(ctx, address); err != nil {
		m.recordSilence(c)
		m.recordFailure(fmt.Errorf("%s: %w", address, err))
		m.checkTrust(address, err)
		return nil, err
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.reason != nil {
		return nil, errors.Join(m.reason, c.Conn.Close())
	}
	m.pending, m.latest = c, c
	return c, nil
}

// closeLatest closes the last connection. The library also closes it, but sometimes only after it has opened the next connection, or
// after it has reported that it has ended.
func (m *connManager) closeLatest() {
	m.mu.Lock()
	last := m.latest
	m.mu.Unlock()
	if last != nil {
		last.Conn.Close()
	}
}

// handshakeTimeout returns how long a server may take to answer a new connection, after a number of failed rounds.
func (m *connManager) handshakeTimeout(server string, rounds int) time.Duration {
	return min(max(minHandshakeTimeout<<rounds, 2*m.delays.of(server)), m.handshakeLimit)
}

// recordSilence records the wait for a connection that has failed, unless the server has refused it. A server does that during
// an election, and is then worth another try.
func (m *connManager) recordSilence(c *conn) {
	if now := time.Now(); !now.Before(c.deadline) || m.lifetime.Err() != nil {
		m.delays.silent(c.address, now.Sub(c.dialed))
	}
}

// failedRounds returns how many times in a row all servers have failed, up to 10.
func (m *connManager) failedRounds() int {
	m.mu.Lock()
	defer m.mu.Unlock()
	return min(m.failures/len(m.servers), 10)
}

// backOff waits after failed rounds.
func (m *connManager) backOff(rounds int) error {
	if reason := m.endReason(); reason != nil {
		return reason
	}
	if rounds == 0 {
		return nil
	}
	d := min(minBackOff<<(rounds-1), maxBackOff)
	t := time.NewTimer(d/2 + rand.N(d/2))
	defer t.Stop()
	select {
	case <-t.C:
		return nil
	case <-m.lifetime.Done():
		return m.endReason()
	}
}

func (m *connManager) recordFailure(err error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.failures++
	m.lastFailure = err
}

// checkTrust ends a new client if it has refused the certificate of every server, because further
// attempts would only delay the error.
func (m *connManager) checkTrust(address string, err error) {
	m.mu.Lock()
	if errors.As(err, new(*tls.CertificateVerificationError)) {
		m.untrusted[address] = true
	}
	all := !m.hasSession && !slices.ContainsFunc(m.servers, func(server string) bool { return !m.untrusted[server] })
	m.mu.Unlock()
	if all {
		m.end(fmt.Errorf("not done: %w: %s: %w; check the host name and the parameter ca", ErrConnection, address, err))
	}
}

// checkRequest checks the library's request in a handshake. It returns an error if the request is for a second session.
func (m *connManager) checkRequest(packet []byte) error {
	// The session id follows the length, the protocol version, the last known transaction and the timeout.
	const sessionID = 4 + 4 + 8 + 4
	if len(packet) < sessionID+8 {
		return fmt.Errorf("%w: the library's handshake has %d bytes", ErrConnection, len(packet))
	}
	m.mu.Lock()
	secondSession := m.hasSession && binary.BigEndian.Uint64(packet[sessionID:]) == 0
	m.mu.Unlock()
	if secondSession {
		m.end(backend.ErrExpired)
	}
	return m.endReason()
}

// handshakeDone reads the server's answer in a handshake. The session id is zero if the session has expired.
func (m *connManager) handshakeDone(c *conn, answer []byte) {
	// The answer has the length, the protocol version, the timeout and the session id.
	timeout := time.Duration(int32(binary.BigEndian.Uint32(answer[8:]))) * time.Millisecond
	if binary.BigEndian.Uint64(answer[12:]) == 0 || timeout <= 0 {
		m.end(backend.ErrExpired)
		return
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	c.timeout = timeout
	m.pending, m.conn, m.hasSession = nil, c, true
	m.failures, m.lastFailure, m.tried = 0, nil, []string{c.address}
	m.delays.answered(c.address, time.Since(c.dialed))
	m.signalChange()
}

// connClosed records that a connection was closed.
func (m *connManager) connClosed(c *conn) {
	m.mu.Lock()
	switch c {
	case m.pending:
		m.pending = nil
		m.recordSilence(c)
		m.failures++
		m.lastFailure = fmt.Errorf("%s accepted the connection but did not answer; it may not be part of a working ensemble", c.address)
		if c.notZooKeeper {
			m.lastFailure = fmt.Errorf("%s is not a ZooKeeper server, or expects TLS", c.address)
		}
	case m.conn:
		m.conn = nil
		m.signalChange()
	}
	endNow := m.singleConn && m.hasSession
	m.mu.Unlock()
	if endNow {
		m.end(errLost)
	}
}

func (m *connManager) signalChange() {
	close(m.changed)
	m.changed = make(chan struct{})
}

// end makes all later connections and requests fail with reason. Only the first call has an effect.
func (m *connManager) end(reason error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.reason != nil {
		return
	}
	m.reason = reason
	if m.pending != nil {
		m.pending.Conn.Close() // the library does not interrupt a handshake
	}
	m.cancel()
}

// endReason returns the reason given to end, or nil.
func (m *connManager) endReason() error {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.reason
}

// waitConn waits until there is a connection, and returns it.
func (m *connManager) waitConn(ctx context.Context) (*conn, error) {
	for {
		m.mu.Lock()
		c, reason, changed := m.conn, m.reason, m.changed
		m.mu.Unlock()
		switch {
		case ctx.Err() != nil:
			return nil, m.noConnError(ctx)
		case reason != nil:
			return nil, reason
		case c != nil:
			return c, nil
		}
		select {
		case <-ctx.Done():
		case <-changed:
		case <-m.lifetime.Done():
		}
	}
}

// noConnError returns the error for a call that got no connection in time.
func (m *connManager) noConnError(ctx context.Context) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.lastFailure == nil {
		return fmt.Errorf("not done: %w", context.Cause(ctx))
	}
	return fmt.Errorf("not done: %w: %w (%w)", ErrConnection, context.Cause(ctx), m.lastFailure)
}

// currentConn returns the connection in use, or nil.
func (m *connManager) currentConn() *conn {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.conn
}

// isCurrent reports whether c is the connection in use.
func (m *connManager) isCurrent(c *conn) bool { return m.currentConn() == c }

// conn is a connection of the library. It passes the handshake to its connManager. Until the handshake is complete, only one
// goroutine uses it.
type conn struct {
	net.Conn
	manager  *connManager
	address  string
	dialed   time.Time
	deadline time.Time // for the handshake

	requested    bool          // the request of the handshake was sent
	sent         actor.Instant // when the request of the handshake was sent
	response     []byte        // the beginning of the answer in the handshake
	established  bool          // the handshake is complete
	notZooKeeper bool          // the answer is not that of a ZooKeeper server
	timeout      time.Duration // negotiated

	watchesSent chan struct{} // see awaitWatches; nil if the client has set no watches before this connection
	sentOnce    sync.Once     // closes watchesSent
	waited      bool          // awaitWatches has returned
}

// responseSize is the length of the part of the answer that conn reads.
const responseSize = 4 + 4 + 4 + 8

// maxResponseSize is above any length in the header of a valid answer. Without the check, the library would allocate as much memory
// as the first four bytes of another protocol say.
const maxResponseSize = 256

func (c *conn) Write(b []byte) (int, error) {
	if !c.requested {
		if err := c.manager.checkRequest(b); err != nil {
			return 0, err
		}
		c.requested, c.sent = true, c.manager.clock.Now()
	} else if reason := c.manager.endReason(); reason != nil {
		return 0, reason
	} else if c.watchesSent != nil && len(b) >= 12 && binary.BigEndian.Uint32(b[8:]) == opSetWatches {
		c.sentOnce.Do(func() { close(c.watchesSent) })
	}
	return c.Conn.Write(b)
}

// opSetWatches is the code of the request with which the library sets the watches of an earlier connection again.
const opSetWatches = 101

// maxWatchesWait is longer than the library needs to send that request. If all watches have had events, it sends none.
const maxWatchesWait = 100 * time.Millisecond

// awaitWatches delays the first answer after the handshake until the library has set its watches again. The request has
// the transaction id of the last answer, and the servers send the events since then. The library reads that id without a lock: with the
// id of an answer on the new connection, it would miss events.
func (c *conn) awaitWatches() {
	if c.watchesSent == nil || c.waited {
		return
	}
	c.waited = true
	timer := time.NewTimer(maxWatchesWait)
	defer timer.Stop()
	select {
	case <-c.watchesSent:
	case <-timer.C:
	case <-c.manager.lifetime.Done():
	}
}

func (c *conn) Read(b []byte) (int, error) {
	if c.established {
		c.awaitWatches()
	}
	n, err := c.Conn.Read(b)
	if !c.established {
		c.response = append(c.response, b[:n]...)
		if c.notZooKeeper = len(c.response) >= 4 && binary.BigEndian.Uint32(c.response) > maxResponseSize; c.notZooKeeper {
			return 0, errors.New("the answer is not that of a ZooKeeper server")
		}
		if len(c.response) >= responseSize {
			c.established = true
			c.manager.handshakeDone(c, c.response)
			c.response = nil
		}
	}
	return n, err
}

// SetReadDeadline implements [net.Conn]. During the handshake, the deadline is at most that of the handshake.
func (c *conn) SetReadDeadline(t time.Time) error {
	if !c.established && (t.IsZero() || t.After(c.deadline)) {
		t = c.deadline
	}
	return c.Conn.SetReadDeadline(t)
}

func (c *conn) Close() error {
	c.manager.connClosed(c)
	return c.Conn.Close()
}
