package pgtest

import (
	"context"
	"errors"
	"net"
	"runtime"
	"sync"
	"time"

	"github.com/simba-go/simba/internal/wait"
	"github.com/simba-go/simba/simbatest"
	"github.com/simba-go/simba/simbatest/internal/resource"
)

// Dialer connects one process to the database of a case, with the same faults as [Database.Pool].
// It is a Dialer for lib/pq, and its method DialContext is a DialFunc for pgx.
//
// After a lost answer, a connection returns a [*net.OpError] in some cases, and a bare [io.EOF] in
// others, which does not match [simbatest.ErrLostAnswer]. After that EOF, database/sql with lib/pq
// silently repeats a statement outside of a transaction, as it does in production.
//
// It ignores the address, the user, the password and the name of the database, and offers no TLS.
// A cancel request breaks the connection that it names. CopyIn of lib/pq does not work.
type Dialer struct {
	database *Database
	host     resource.Host

	mu      sync.Mutex
	wires   []*wire // in the order of their keys for cancel requests
	refused int     // the connections that the process has asked for after its death
}

// Dialer returns a dialer for the process p, for a different driver or for code that builds its own
// pool. Call it in Start. The connections end with the process, but the service must close its
// pool.
func (d *Database) Dialer(p *simbatest.Process) *Dialer {
	return &Dialer{database: d, host: d.join(p)}
}

// DialContext returns a new connection immediately. After a crash of the process it fails, and in
// the end it stops a goroutine that keeps trying.
func (d *Dialer) DialContext(_ context.Context, network, _ string) (net.Conn, error) {
	const maxRefused = 100
	d.mu.Lock()
	defer d.mu.Unlock()
	if wait.IsClosed(d.host.Died()) {
		if d.refused++; d.refused > maxRefused {
			runtime.Goexit()
		}
		return nil, &net.OpError{Op: "dial", Net: network, Err: net.ErrClosed}
	}
	w := newWire(d.database, d.host)
	d.wires = append(d.wires, w)
	w.dialer, w.key = d, uint32(len(d.wires))
	return w, nil
}

// Dial is like [Dialer.DialContext].
func (d *Dialer) Dial(network, address string) (net.Conn, error) {
	return d.DialContext(context.Background(), network, address)
}

// DialTimeout is like [Dialer.Dial]. It ignores the timeout, because dialing never waits.
func (d *Dialer) DialTimeout(network, address string, _ time.Duration) (net.Conn, error) {
	return d.Dial(network, address)
}

var errCancelled = &net.OpError{Op: "read", Net: "tcp", Err: errors.New("pgtest: the client has cancelled its request")}

// cancel breaks the connection with this key. The server's own answer would take virtual time,
// which cannot pass while a goroutine waits for the connection with a mutex.
func (d *Dialer) cancel(key uint32) {
	d.mu.Lock()
	wires := d.wires
	d.mu.Unlock()
	for _, w := range wires {
		if w.key == key {
			w.change(func() { w.hangUp(errCancelled) })
		}
	}
}
