package postgres

import (
	"context"
	"strings"
	"sync"
	"time"

	"github.com/simba-go/simba/backend/internal/sqlstore"
)

// notifier tells other clients which names have become free. (If a lease passes to a waiting session, the function
// lease_pass_on notifies only the client of that session.) It sends notifications in transactions of
// its own, because the server commits transactions that notify one at a time: a NOTIFY within each
// release would make all releases queue. Names that are released while it sends are sent together in
// the next transaction.
type notifier struct {
	send  func(ctx context.Context, payloads []string) error
	delay time.Duration // see batchDelay

	mu      sync.Mutex
	pending map[string]struct{} // the names to send
	all     bool                // send allNames instead of pending
	running bool                // the goroutine of run exists
	ended   chan struct{}       // closed when run returns
	closed  bool
}

// batchDelay is how long the notifier waits after each transaction, so that the next one has more names. If there was no
// release for longer than that, the next one is sent without a delay.
const batchDelay = 20 * time.Millisecond

// notifyTimeout bounds one transaction.
const notifyTimeout = time.Second

func newNotifier(send func(ctx context.Context, payloads []string) error) *notifier {
	return &notifier{send: send, delay: batchDelay, pending: make(map[string]struct{})}
}

// notify reports that names have become free. It does not block.
func (n *notifier) notify(names []string) {
	if len(names) > 0 {
		n.add(names, false)
	}
}

// notifyAll reports that any name may have become free. It does not block.
func (n *notifier) notifyAll() { n.add(nil, true) }

func (n *notifier) add(names []string, all bool) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.closed {
		return
	}
	for _, name := range names {
		n.pending[name] = struct{}{}
	}
	n.all = n.all || all
	if !n.running {
		n.running, n.ended = true, make(chan struct{})
		go n.run(n.ended)
	}
}

// run sends the pending names until there are none.
func (n *notifier) run(ended chan struct{}) {
	defer close(ended)
	for {
		payloads := n.take()
		if payloads == nil {
			return
		}
		ctx, cancel := context.WithTimeout(context.Background(), notifyTimeout)
		_ = n.send(ctx, payloads) // a lost notification only costs time: candidates retry anyway
		cancel()
		if !n.isClosed() {
			time.Sleep(n.delay)
		}
	}
}

func (n *notifier) isClosed() bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.closed
}

// take removes the pending names and returns them as payloads. If there are none, it returns nil, and run
// must return.
func (n *notifier) take() (payloads []string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	switch {
	case n.all:
		payloads = []string{allNames}
	case len(n.pending) > 0:
		payloads = packNames(n.pending)
	default:
		n.running = false
		return nil
	}
	clear(n.pending)
	n.all = false
	return payloads
}

// close waits until all notifications have been sent.
func (n *notifier) close() {
	n.mu.Lock()
	n.closed = true
	running, ended := n.running, n.ended
	n.mu.Unlock()
	if running {
		<-ended
	}
}

// allNames is the payload that stands for all names. It is not a valid name.
const allNames = "*"

// maxPayload is the maximum size of a payload in bytes. The server accepts less than 8,000.
const maxPayload = 7900

// packNames puts names into as few payloads as possible.
func packNames(names map[string]struct{}) (payloads []string) {
	var b strings.Builder
	for name := range names {
		if b.Len()+1+len(name) > maxPayload {
			payloads = append(payloads, b.String())
			b.Reset()
		}
		if b.Len() > 0 {
			b.WriteByte(',')
		}
		b.WriteString(name)
	}
	return append(payloads, b.String())
}

// unpackNames returns the names in a payload, or nil for all names.
func unpackNames(payload string) []string {
	if payload == allNames || payload == "" {
		return nil
	}
	return strings.Split(payload, ",")
}

// sendNotify sends a notification for each payload, in one transaction.
func (s *Store) sendNotify(ctx context.Context, payloads []string) error {
	return retryOnce(func(isRetry bool) error {
		return s.mainPool.query(ctx, isRetry, func(sqlstore.Row) error { return nil },
			"SELECT pg_notify($1, p) FROM pg_catalog.unnest($2::text[]) p", s.options.channel(), payloads)
	})
}

// channel returns the name of the channel for notifications about free names.
func (o Options) channel() string { return "simba_freed_" + o.schema() }

// observerChannel returns the name of the channel for the names of leases that have passed to waiting sessions.
func (o Options) observerChannel() string { return "simba_passed_" + o.schema() }

// sessionChannel returns the name of the channel for notifications about the leases that a session has got from queues.
func sessionChannel(session string) string { return "simba_" + session }
