package zookeeper

import (
	"time"

	"github.com/simba-go/simba/actor"
)

// How long a session lives with the negotiated timeout T, in ZooKeeper 3.8 (ADR 20).
//
// The leader lets a session expire T after the last contact of the client that it knows of. If the client is connected to a
// follower, the follower reports the contacts in its answers to the leader's pings. The leader sends two pings in each tick, and T is
// at least two ticks, so there is a report every T/4. An answered write proves that the session was alive at that time, but the
// leader does not count the write itself as a contact.
//
// So when a client sends a write, and the write is answered, the leader knew at least of these contacts on the same connection:
//   - the handshake, which the server reports at once
//   - each request that was answered T/4 or more before the write was sent

// reportInterval returns the longest time from the answer to a request until the leader knows of the request.
func reportInterval(timeout time.Duration) time.Duration { return timeout / 4 }

// maxGrant returns the longest time for which a renewal is valid.
func maxGrant(timeout time.Duration) time.Duration { return timeout / 12 * 5 }

// expiryBound computes how long a session lives at least, from the answered requests of its connection.
type expiryBound struct {
	conn     *conn
	answered []answeredRequest // in order of time; the leader knows of the first one
}

// answeredRequest has the times at which a request was sent and answered.
type answeredRequest struct{ sent, answered actor.Instant }

// grant returns how long the session lives at least, counted from the time at which the last write was sent. Renewals in regular
// intervals get maxGrant. After a gap, for example because the process was stopped, the result is less, and can be zero or below.
//
// Let the write be sent at s. Take the latest request on the same connection that was sent at r and
// answered at least T/4 before s, or else the handshake. One connection means one server and one
// leader, and a new leader grants the full T again. Within T/4 the leader pinged that server, whose
// answer reported the session ahead of the write. So the session lives until at least r + T, and
// the grant is T - (s - r).
//
// The usual fixed bound, T - T/3 - T/4, fails for a client that was frozen and sent no pings. The
// rule alone would allow 0.6 T; what exceeds maxGrant is a reserve for late pings. A client cannot
// detect a frozen leader, and observer masters add a second hop.
func (b *expiryBound) grant(conn *conn, write answeredRequest) time.Duration {
	if b.conn != conn {
		b.conn, b.answered = conn, append(b.answered[:0], answeredRequest{sent: conn.sent, answered: conn.sent})
	}
	knownUntil := write.sent.Add(-reportInterval(conn.timeout)) // the leader knows of requests that were answered until then
	for len(b.answered) > 1 && !knownUntil.Before(b.answered[1].answered) {
		b.answered = b.answered[1:]
	}
	remaining := conn.timeout - write.sent.Sub(b.answered[0].sent)
	// Skip requests that follow each other closely.
	if last := b.answered[len(b.answered)-1]; write.sent.Sub(last.sent) >= conn.timeout/64 {
		b.answered = append(b.answered, write)
	}
	return min(remaining, maxGrant(conn.timeout))
}
