package pgtest_test

import (
	"bytes"
	"errors"
	"net"
	"os"
	"sync/atomic"
	"testing"
	"time"

	"github.com/simba-go/simba/simbatest"
	"github.com/simba-go/simba/simbatest/pgtest"
)

type waitCounts struct{ uncommitted, waits, timeouts atomic.Int32 }

// waitCounter counts the writes that overlap, and the reads that time out.
type waitCounter struct {
	net.Conn
	*waitCounts
	isUncommitted atomic.Bool
}

func (c *waitCounter) Write(data []byte) (int, error) {
	const flush = "H\x00\x00\x00\x04"
	isHeld := bytes.HasSuffix(data, []byte(flush))
	if c.isUncommitted.Swap(isHeld) {
		c.uncommitted.Add(-1)
	}
	if isHeld && c.uncommitted.Add(1) > 1 {
		c.waits.Add(1)
	}
	return c.Conn.Write(data)
}

func (c *waitCounter) Read(buffer []byte) (int, error) {
	n, err := c.Conn.Read(buffer)
	if errors.Is(err, os.ErrDeadlineExceeded) && c.isUncommitted.Load() {
		c.timeouts.Add(1)
	}
	return n, err
}

// SetReadDeadline keeps a busy machine from causing timeouts.
func (c *waitCounter) SetReadDeadline(t time.Time) error {
	if !t.IsZero() {
		t = t.Add(50 * time.Millisecond)
	}
	return c.Conn.SetReadDeadline(t)
}

// A wait costs a timeout if the server has not begun it after three questions. On a busy machine,
// that is true of most waits, so the test demands no share.
func TestNotEachWaitForAHeldCommitCostsATimeout(t *testing.T) {
	const update = "UPDATE counter SET n = n + 1"
	server := newServer(t, "CREATE TABLE counter AS SELECT 0 AS n")
	var counts waitCounts
	server.WrapConnections(func(conn net.Conn) net.Conn { return &waitCounter{Conn: conn, waitCounts: &counts} })
	checkBriefly(t, server, func(db *pgtest.Database) simbatest.Spec {
		return simbatest.Spec{Processes: 2, Start: execute(db, update, update, update, update, update, update)}
	})
	if waits, timeouts := counts.waits.Load(), counts.timeouts.Load(); timeouts >= waits {
		t.Errorf("%d waits had %d timeouts, want fewer", waits, timeouts)
	} else {
		t.Logf("%d waits had %d timeouts", waits, timeouts)
	}
}
