// Package proxy provides a TCP proxy for tests, which injects network faults between a client and a server: it cuts connections,
// stalls them, and loses responses after the server has handled the request.
package proxy

import (
	"bytes"
	"errors"
	"io"
	"net"
	"sync"
	"sync/atomic"
	"time"
)

// Proxy forwards TCP connections to a server. It is safe for concurrent use. Each fault applies to all connections, including new
// ones, until the next call of Pass, Stall, DropAnswers or CutAnswers.
type Proxy struct {
	// Addr is the host and port that clients connect to instead of the server's.
	Addr string

	listener net.Listener
	running  sync.WaitGroup
	link     link
	toHold   atomic.Pointer[Hold] // the next one, or nil

	mu      sync.Mutex
	changed *sync.Cond
	target  string
	mode    mode
	left    int // bytes of responses that still pass in modes drop and cut
	lost    int // bytes of responses that did not pass in these modes
	delay   time.Duration
	toLose  *lostAnswer // the next one to lose, or nil
	open    map[*connPair]bool
	closed  bool
}

// mode is the current fault.
type mode int

const (
	pass  mode = iota
	stall      // hold back all data in both directions
	drop       // lose responses
	cut        // reset connections on which responses arrive
)

// connPair is a connection from a client and the one to the server.
type connPair struct {
	client, server net.Conn
	lose           *lostAnswer // that a request has matched, or nil; guarded by Proxy.mu

	held atomic.Pointer[Hold] // whose request waits for the answer, or nil
}

// lostAnswer is a call of CutNextAnswer.
type lostAnswer struct {
	request []byte
	done    atomic.Bool
}

// New returns a proxy in front of the server at target, a host and port.
func New(target string) (*Proxy, error) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return nil, err
	}
	p := &Proxy{Addr: listener.Addr().String(), target: target, listener: listener, open: make(map[*connPair]bool)}
	p.changed = sync.NewCond(&p.mu)
	p.running.Go(p.accept)
	return p, nil
}

// Redirect forwards new connections to another server, like a DNS name that was changed.
func (p *Proxy) Redirect(target string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.target = target
}

// Cut resets all connections. New ones are forwarded.
func (p *Proxy) Cut() {
	p.mu.Lock()
	defer p.mu.Unlock()
	for l := range p.open {
		l.reset()
	}
}

// Delay holds back all data for d on their way, in both directions, as a long distance does. It is independent of the faults.
func (p *Proxy) Delay(d time.Duration) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.delay = d
}

// Pass ends all faults. Data that was held back is forwarded; data that was dropped is lost.
func (p *Proxy) Pass() { p.set(pass, 0) }

// Stall holds back all data in both directions and keeps the connections open, like an unplugged cable. New connections are
// accepted, and get no response.
func (p *Proxy) Stall() { p.set(stall, 0) }

// DropAnswers drops all responses once the given number of bytes has passed, counted over all connections. Requests still reach the
// server, and the connections stay open.
func (p *Proxy) DropAnswers(after int) { p.set(drop, after) }

// CutAnswers resets each connection on which responses arrive once the given number of bytes has passed, counted over all
// connections. The server has handled their requests.
func (p *Proxy) CutAnswers(after int) { p.set(cut, after) }

// CutNextAnswer resets one connection instead of forwarding the first response to a later request that contains text, which may
// be empty. A request without a response does not count. It is independent of the faults. done reports whether that has happened.
func (p *Proxy) CutNextAnswer(text string) (done func() bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.toLose = &lostAnswer{request: []byte(text)}
	return p.toLose.done.Load
}

// Close resets all connections, stops accepting new ones, and returns when all goroutines of the proxy have ended.
func (p *Proxy) Close() error {
	err := p.listener.Close()
	p.mu.Lock()
	p.closed = true
	p.mu.Unlock()
	p.changed.Broadcast()
	p.Cut()
	p.running.Wait()
	if errors.Is(err, net.ErrClosed) {
		return nil
	}
	return err
}

func (p *Proxy) set(m mode, after int) {
	p.mu.Lock()
	p.mode, p.left = m, after
	p.mu.Unlock()
	p.changed.Broadcast()
}

func (p *Proxy) accept() {
	for {
		client, err := p.listener.Accept()
		if err != nil {
			return
		}
		p.running.Go(func() { p.serve(client) })
	}
}

// serve forwards one connection until either side closes it.
func (p *Proxy) serve(client net.Conn) {
	p.mu.Lock()
	target := p.target
	p.mu.Unlock()
	server, err := net.Dial("tcp", target)
	if err != nil {
		client.Close()
		return
	}
	l := &connPair{client: client, server: server}
	if !p.add(l) {
		l.reset()
		return
	}
	defer p.remove(l)
	var directions sync.WaitGroup
	directions.Go(func() { l.forward(server, client, p.admitRequest) })
	directions.Go(func() { l.forward(client, server, p.admitResponse) })
	directions.Wait()
	l.endHold()
}

func (p *Proxy) add(l *connPair) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if !p.closed {
		p.open[l] = true
	}
	return !p.closed
}

func (p *Proxy) remove(l *connPair) {
	p.mu.Lock()
	defer p.mu.Unlock()
	delete(p.open, l)
}

// forward copies the data that admit allows, and resets both connections when one side has closed or admit says so.
func (l *connPair) forward(to io.Writer, from io.Reader, admit func(l *connPair, data []byte) (allowed int, ok bool)) {
	defer l.reset()
	buffer := make([]byte, 32<<10)
	for {
		n, err := from.Read(buffer)
		if err != nil {
			return
		}
		allowed, ok := admit(l, buffer[:n])
		if _, err := to.Write(buffer[:allowed]); err != nil || !ok {
			return
		}
	}
}

// reset resets both connections and discards data in flight.
func (l *connPair) reset() {
	for _, c := range []net.Conn{l.client, l.server} {
		c.(*net.TCPConn).SetLinger(0)
		c.Close()
	}
}

// admitRequest blocks while the proxy stalls. Requests pass as a whole, unless the proxy is closed.
func (p *Proxy) admitRequest(l *connPair, data []byte) (allowed int, ok bool) {
	p.waitWhileHeld(l, data)
	p.sleep()
	p.link.carry(len(data))
	p.mu.Lock()
	defer p.mu.Unlock()
	if !p.waitWhileStalled() {
		return 0, false
	}
	if p.toLose != nil && bytes.Contains(data, p.toLose.request) {
		l.lose = p.toLose
	}
	return len(data), true
}

// admitResponse returns how many bytes of data may pass, and whether the connection stays open.
func (p *Proxy) admitResponse(l *connPair, data []byte) (allowed int, ok bool) {
	l.endHold()
	p.sleep()
	p.link.carry(len(data))
	p.mu.Lock()
	defer p.mu.Unlock()
	if !p.waitWhileStalled() {
		return 0, false
	}
	if l.lose != nil && l.lose == p.toLose {
		p.toLose = nil
		l.lose.done.Store(true)
		return 0, false
	}
	n := len(data)
	if p.mode == pass {
		return n, true
	}
	allowed = min(n, p.left)
	p.left -= allowed
	p.lost += n - allowed
	return allowed, allowed == n || p.mode == drop
}

// sleep waits for the time of Delay.
func (p *Proxy) sleep() {
	p.mu.Lock()
	d := p.delay
	p.mu.Unlock()
	sleep(d)
}

// waitWhileStalled returns false if the proxy is closed.
func (p *Proxy) waitWhileStalled() bool {
	for p.mode == stall && !p.closed {
		p.changed.Wait()
	}
	return !p.closed
}
