// Package control lets one process tell another process of the same user on the same machine to step down.
//
// Each process that can be told listens on a Unix socket of its own, in a folder that only its user can enter. The caller of
// [StepDown] first asks the store which session leads, and then sends that session to all processes that contend for the name.
// Only the process whose term belongs to that session steps down. Session ids are never reused, so no other process can be
// mistaken for the leader: a process that has ended does not answer, and one that has opened a new session since then does not
// match. ADR 17 has the reasons.
//
// A process that has just started may not listen yet. The next process removes dead sockets that
// are older than a minute.
package control

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"strings"
	"time"
)

// ResponseTimeout is how long a process may take to answer whether it leads. A frozen process exceeds it.
const ResponseTimeout = 5 * time.Second

// Leader is an election, a schedule or a member of a group, which can step down. Its methods must be safe for concurrent use.
type Leader interface {
	// Token returns the fencing token of the term of a lease that this process has in the session, 0 if it has none.
	Token(lease, session string) (token uint64)
	// StepDown hands the lease over, and does not contend again before the cooldown, counted from the call, is over. It returns
	// when the lease is released.
	StepDown(ctx context.Context, lease string, cooldown time.Duration) error
}

// ErrNotLeading means that no process on this machine leads the name in the session.
var ErrNotLeading = errors.New("no process of this user on this machine leads it")

// NoResponseError means that no process answered that it leads, but that the processes behind Sockets did not answer at all.
// They may be frozen.
type NoResponseError struct{ Sockets []string }

// Error names the sockets.
func (e *NoResponseError) Error() string {
	return fmt.Sprintf("%d of the processes that contend for it did not answer within %v and may be frozen; the first one listens on %s",
		len(e.Sockets), ResponseTimeout, e.Sockets[0])
}

// ConnectionLostError means that the connection to the leader failed after it had begun to step down, so the result is unknown.
type ConnectionLostError struct {
	// Token is the fencing token of the leader.
	Token uint64
	// Cause is the error of the connection.
	Cause error
}

// Error implements error.
func (e *ConnectionLostError) Error() string {
	return fmt.Sprintf("the leader with token %d has received the request, but the connection failed before its answer: %v", e.Token, e.Cause)
}

// Unwrap returns the cause.
func (e *ConnectionLostError) Unwrap() error { return e.Cause }

// The messages on a socket, each a line of JSON: the caller sends a request, the process answers with its status, and if it
// leads, with a result once the lease is released.
type (
	request struct {
		Name     string        `json:"name"`
		Session  string        `json:"session"`
		Cooldown time.Duration `json:"cooldown_ns"`
	}
	status struct {
		Token uint64 `json:"token"` // 0 if this process does not lead in the session
	}
	result struct {
		Problem string `json:"problem,omitempty"`
	}
)

// maxLine is larger than any message.
const maxLine = 4096

const socketSuffix = ".sock"

// socketPrefix returns the first part of the names of the sockets for a lease. It is a hash, because paths of sockets are
// short and names of leases may be long.
func socketPrefix(name string) string {
	sum := sha256.Sum256([]byte(name))
	return hex.EncodeToString(sum[:8]) + "-"
}

// groupOf returns the group to which a lease belongs if it is a partition, such as orders for orders:3. Otherwise it is empty.
func groupOf(lease string) string {
	return lease[:max(0, strings.LastIndexByte(lease, ':'))]
}
