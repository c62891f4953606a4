package proxy

import (
	"sync"
	"time"
)

// Throttle limits all connections together to a number of bytes per second, counted in both
// directions. They share it evenly. 0 removes the limit. It is independent of the faults.
func (p *Proxy) Throttle(bytesPerSecond int) {
	p.link.mu.Lock()
	defer p.link.mu.Unlock()
	p.link.rate = bytesPerSecond
}

// Carried returns the number of bytes that have reached the proxy from both sides.
func (p *Proxy) Carried() int {
	p.link.mu.Lock()
	defer p.link.mu.Unlock()
	return p.link.carried
}

// link is the bandwidth that all connections share.
type link struct {
	mu      sync.Mutex
	rate    int // bytes per second, or 0
	carried int
	freeAt  time.Time // when the packets so far have passed
}

const (
	packetSize = 1500
	// burst is how much unused time the link saves. It makes up for timers that fire late.
	burst = 50 * time.Millisecond
)

// carry waits until n bytes have passed. The connections take turns with their packets.
func (l *link) carry(n int) {
	for ; n > 0; n -= packetSize {
		time.Sleep(l.reserve(min(n, packetSize)))
	}
}

// reserve returns the time until a packet has passed.
func (l *link) reserve(size int) time.Duration {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.carried += size
	if l.rate == 0 {
		return 0
	}
	if earliest := time.Now().Add(-burst); l.freeAt.Before(earliest) {
		l.freeAt = earliest
	}
	l.freeAt = l.freeAt.Add(time.Duration(size) * time.Second / time.Duration(l.rate))
	return time.Until(l.freeAt)
}
