package services_test

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"sync"
	"time"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/simbatest"
)

// vendor is an HTTP API that accepts each path once, like an idempotency key. Its first answer is 429.
type vendor struct {
	calls    int
	received map[string]bool
}

func newVendor() *vendor { return &vendor{received: make(map[string]bool)} }

func (v *vendor) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if v.calls++; v.calls == 1 {
		w.WriteHeader(http.StatusTooManyRequests)
		return
	}
	v.received[r.URL.Path] = true
}

func (v *vendor) want(paths int) error {
	if len(v.received) != paths {
		return fmt.Errorf("the vendor has %v, want %d paths", v.received, paths)
	}
	return nil
}

// client returns a client whose requests are effects of a process.
func (v *vendor) client(p *simbatest.Process) *http.Client {
	return &http.Client{Timeout: 5 * time.Second, Transport: roundTripper(func(r *http.Request) (*http.Response, error) {
		w := httptest.NewRecorder()
		if err := p.Effect("POST "+r.URL.Path, func() error { v.ServeHTTP(w, r); return nil }); err != nil {
			return nil, err
		}
		return w.Result(), nil
	})}
}

type roundTripper func(*http.Request) (*http.Response, error)

func (f roundTripper) RoundTrip(r *http.Request) (*http.Response, error) { return f(r) }

func post(ctx context.Context, client *http.Client, path string) error {
	r, err := http.NewRequestWithContext(ctx, http.MethodPost, "http://in-memory.invalid/"+path, nil)
	if err != nil {
		return simba.Permanent(err)
	}
	response, err := client.Do(r)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	if response.StatusCode != http.StatusOK {
		return simba.RetryAfter(2*time.Second, fmt.Errorf("POST %s: %s", path, response.Status))
	}
	return nil
}

// pipes is a listener without a network.
type pipes struct {
	net.Listener
	conns  chan net.Conn
	closed chan struct{}
	once   sync.Once
}

func newPipes() *pipes { return &pipes{conns: make(chan net.Conn), closed: make(chan struct{})} }

func (l *pipes) Addr() net.Addr { return new(net.UnixAddr) }

func (l *pipes) Close() error {
	l.once.Do(func() { close(l.closed) })
	return nil
}

func (l *pipes) Accept() (net.Conn, error) {
	select {
	case conn := <-l.conns:
		return conn, nil
	case <-l.closed:
		return nil, net.ErrClosed
	}
}

func (l *pipes) dial(context.Context, string, string) (net.Conn, error) {
	client, server := net.Pipe()
	select {
	case l.conns <- server:
		return client, nil
	case <-l.closed:
		return nil, net.ErrClosed
	}
}
