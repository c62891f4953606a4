package pgtest

import (
	"net"
	"sync"
)

// A queuedConn never blocks in Write. The server stops reading while its answers are unread, and
// the timer with which pgx resolves that does not fire in virtual time. Read notices a failure.
type queuedConn struct {
	net.Conn
	wake chan struct{}

	mu       sync.Mutex
	pending  []byte
	isClosed bool
}

// newQueuedConn must be called in real time. Its goroutine ends with Close.
func newQueuedConn(conn net.Conn) *queuedConn {
	c := &queuedConn{Conn: conn, wake: make(chan struct{}, 1)}
	go func() {
		for range c.wake {
			c.mu.Lock()
			data := c.pending
			c.pending = nil
			c.mu.Unlock()
			conn.Write(data)
		}
	}()
	return c
}

// Write implements [net.Conn].
func (c *queuedConn) Write(data []byte) (int, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.isClosed {
		return 0, net.ErrClosed
	}
	c.pending = append(c.pending, data...)
	select {
	case c.wake <- struct{}{}:
	default:
	}
	return len(data), nil
}

// Close implements [net.Conn].
func (c *queuedConn) Close() error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if !c.isClosed {
		c.isClosed = true
		close(c.wake)
	}
	return c.Conn.Close()
}
