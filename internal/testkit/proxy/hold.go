package proxy

import (
	"bytes"
	"sync"
)

// Hold delays one request, while those of other connections overtake it.
type Hold struct {
	// Caught is closed when the request has reached the proxy.
	Caught chan struct{}
	// Answered is closed when the server has answered the request, or its connection has ended.
	Answered chan struct{}

	text     []byte
	conn     *connPair // set before Caught is closed
	released chan struct{}
	release  sync.Once
}

// HoldNextRequest holds back the next request that contains text. It is independent of the faults.
// The caller must call [Hold.Release] before it closes the proxy.
func (p *Proxy) HoldNextRequest(text string) *Hold {
	h := &Hold{Caught: make(chan struct{}), Answered: make(chan struct{}), released: make(chan struct{}), text: []byte(text)}
	p.toHold.Store(h)
	return h
}

// Disconnect closes the client's side of the connection. Call it only after Caught is closed.
func (h *Hold) Disconnect() { h.conn.client.Close() }

// Release forwards the request, even if the client has gone. Further calls have no effect.
func (h *Hold) Release() { h.release.Do(func() { close(h.released) }) }

// waitWhileHeld blocks until the release, if data is the request to hold.
func (p *Proxy) waitWhileHeld(l *connPair, data []byte) {
	h := p.toHold.Load()
	if h == nil || !bytes.Contains(data, h.text) || !p.toHold.CompareAndSwap(h, nil) {
		return
	}
	h.conn = l
	close(h.Caught)
	<-h.released
	l.held.Store(h)
}

// endHold reports that the server has answered, or will not answer any more.
func (l *connPair) endHold() {
	if h := l.held.Swap(nil); h != nil {
		close(h.Answered)
	}
}
