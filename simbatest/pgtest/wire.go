package pgtest

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"os"
	"sync"
	"time"

	"github.com/jackc/pgx/v5/pgproto3"

	"github.com/simba-go/simba/internal/wait"
	"github.com/simba-go/simba/simbatest/internal/resource"
)

// A wire is the [net.Conn] of a client. It has no goroutine: Write passes each complete request to
// the scheduler, and Read waits for what the relay delivers.
type wire struct {
	relay  *relay
	dialer *Dialer // nil for the pools of this package
	key    uint32  // for cancel requests; 0 without a dialer

	mu       sync.Mutex
	changed  chan struct{} // closed and replaced by each change
	written  bytes.Buffer
	decoder  *pgproto3.Backend // reads written
	requests *requestBuilder   // nil before the login
	answers  bytes.Buffer
	err      error // of Read after the answers; set when the connection has ended
	deadline time.Time
	number   int // of its session in the case, from 1
}

func newWire(d *Database, host resource.Host) *wire {
	w := &wire{changed: make(chan struct{})}
	w.relay = &relay{database: d, host: host, wire: w}
	w.decoder = pgproto3.NewBackend(&w.written, &w.answers)
	return w
}

// change calls f under the lock, and wakes the reader.
func (w *wire) change(f func()) {
	w.mu.Lock()
	defer w.mu.Unlock()
	f()
	close(w.changed)
	w.changed = make(chan struct{})
}

// failure returns the reason for which the client can neither write nor wait, or nil.
func (w *wire) failure() error {
	switch {
	case wait.IsClosed(w.relay.host.Died()):
		return net.ErrClosed
	case !w.deadline.IsZero() && !time.Now().Before(w.deadline):
		return os.ErrDeadlineExceeded
	}
	return w.err
}

// Read implements [net.Conn].
func (w *wire) Read(buffer []byte) (int, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for w.answers.Len() == 0 {
		if err := w.failure(); err != nil {
			return 0, err
		}
		var timeout <-chan time.Time
		if !w.deadline.IsZero() {
			timeout = time.After(time.Until(w.deadline))
		}
		changed := w.changed
		w.mu.Unlock()
		select {
		case <-changed:
		case <-timeout:
		case <-w.relay.host.Died():
		}
		w.mu.Lock()
	}
	return w.answers.Read(buffer)
}

// Write implements [net.Conn].
func (w *wire) Write(data []byte) (n int, err error) {
	w.change(func() {
		if err = w.failure(); err == nil {
			n, _ = w.written.Write(data)
			err = w.decode()
		}
	})
	return n, err
}

// decode handles all complete messages that the client has written.
func (w *wire) decode() error {
	if w.requests == nil {
		return w.logIn()
	}
	for {
		message, err := w.decoder.Receive()
		if errors.Is(err, io.ErrUnexpectedEOF) {
			return w.decoder.Flush()
		} else if err != nil {
			return err
		}
		switch message.(type) {
		case *pgproto3.Terminate:
			w.hangUp(io.EOF)
			return nil
		case *pgproto3.CopyDone, *pgproto3.CopyFail:
			// pgx waits for its first answer with a mutex, so that answer must take no virtual time.
			w.decoder.Send(&pgproto3.CopyInResponse{})
		}
		if r := w.requests.add(message); r != nil {
			w.relay.host.Call(r.text(), func() { w.relay.enqueue(r) })
		}
	}
}

// logIn accepts the client without the server. Pools connect on goroutines of their own, whose order
// the seed does not decide. Those of this package get no key for cancel requests, so they close the
// connection instead.
func (w *wire) logIn() error {
	message, err := w.decoder.ReceiveStartupMessage()
	if err != nil {
		return err
	}
	switch m := message.(type) {
	case *pgproto3.StartupMessage:
		d := w.relay.database
		w.requests, w.relay.parameters = newRequestBuilder(d), maps.Clone(m.Parameters)
		greet(w.decoder, d.server.statuses, pgproto3.BackendKeyData{ProcessID: w.key, SecretKey: make([]byte, 4)})
	case *pgproto3.CancelRequest:
		w.err = io.EOF
		if w.dialer != nil && m.ProcessID != w.key {
			w.dialer.cancel(m.ProcessID)
		}
	default:
		w.answers.WriteByte(noEncryption)
	}
	return w.decoder.Flush()
}

// noEncryption is the answer to a client that asks for TLS or GSSAPI.
const noEncryption = 'N'

// greet accepts a login. If key has a process id, the client can use it in a cancel request.
func greet(client *pgproto3.Backend, statuses map[string]string, key pgproto3.BackendKeyData) {
	client.Send(&pgproto3.AuthenticationOk{})
	for name, value := range statuses {
		client.Send(&pgproto3.ParameterStatus{Name: name, Value: value})
	}
	if key.ProcessID != 0 {
		client.Send(&key)
	}
	client.Send(&pgproto3.ReadyForQuery{TxStatus: 'I'})
}

// hangUp lets the scheduler end the session, after the requests that are on their way. The client
// then reads err.
func (w *wire) hangUp(err error) {
	if w.err == nil {
		w.err = err
		w.relay.host.Call(fmt.Sprint("close ", w.number), w.relay.clientLeft)
	}
}

// Close implements [net.Conn].
func (w *wire) Close() error {
	w.change(func() { w.hangUp(io.EOF) })
	return nil
}

// SetDeadline implements [net.Conn].
func (w *wire) SetDeadline(t time.Time) error {
	w.change(func() { w.deadline = t })
	return nil
}

func (w *wire) SetReadDeadline(t time.Time) error { return w.SetDeadline(t) }
func (w *wire) SetWriteDeadline(time.Time) error  { return nil }
func (w *wire) LocalAddr() net.Addr               { return w.RemoteAddr() }
func (w *wire) RemoteAddr() net.Addr              { return &net.UnixAddr{Net: "unix", Name: "pgtest"} }
