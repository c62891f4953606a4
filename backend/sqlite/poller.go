package sqlite

import (
	"context"
	"sync"
	"time"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/backend"
)

// The time between two polls, in which a store asks SQLite whether the file has changed. One poll takes about 10 us.
//
// The next session in a queue must notice soon that it has got the lease, and the ones behind it need not. So the time
// is minPoll for each session that is ahead, up to maxPoll. While the file does not change, it grows to idlePoll.
const (
	minPoll  = time.Millisecond
	idlePoll = 20 * time.Millisecond
	maxPoll  = 100 * time.Millisecond
)

// heldPerPoll slows down the standby of an election: the time between two polls is at least the
// time for which its leases have had their owners, divided by this, up to maxPoll.
const heldPerPoll = 200

// notQueued is how many sessions seem to be ahead if a session does not wait in a queue.
const notQueued = 5

// poller notifies the watches of a store when the file changes. One goroutine polls for all of them, and only while they
// have names.
type poller struct {
	store *Store
	freed chan struct{} // receives a value when this process has released leases
	paced chan struct{} // receives a value when the result of interval may have changed

	mu      sync.Mutex
	watches map[*watch]bool
	stop    context.CancelFunc // ends the goroutine that polls; nil if there is none
	expires actor.Instant      // the first time at which a watch must read names, 0 if there is none
}

func newPoller(s *Store) *poller {
	return &poller{store: s, freed: make(chan struct{}, 1), paced: make(chan struct{}, 1), watches: make(map[*watch]bool)}
}

// signal sends a value to a channel with a buffer of one, unless it has a value already.
func signal(c chan struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

func (p *poller) add(w *watch) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.watches[w] = true
	if p.stop == nil {
		ctx, cancel := context.WithCancel(context.Background())
		p.stop = cancel
		go p.run(ctx)
	}
}

func (p *poller) remove(w *watch) {
	p.mu.Lock()
	defer p.mu.Unlock()
	delete(p.watches, w)
	if len(p.watches) == 0 && p.stop != nil {
		p.stop()
		p.stop = nil
	}
}

// noteAttempt tells the watches of a session which queues it has joined, or may have left.
func (p *poller) noteAttempt(session string, outcomes []backend.Outcome) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for w := range p.watches {
		if w.set.Session() == session {
			w.noteAttempt(outcomes)
		}
	}
}

// run polls until ctx is done or a poll fails. The first poll counts as a change of the file.
func (p *poller) run(ctx context.Context) {
	var seen fileState
	var interval time.Duration
	for {
		handovers, changed, err := p.poll(ctx, &seen)
		if !p.notify(ctx, handovers, changed, err) {
			return
		}
		if changed || interval == 0 {
			interval = p.interval()
		} else if interval < idlePoll {
			interval = min(interval+interval/4, idlePoll)
		}
		if !p.wait(ctx, &interval) {
			return
		}
	}
}

// notify tells the watches about the result of a poll. It returns false if the poller must end.
func (p *poller) notify(ctx context.Context, handovers map[string]handover, changed bool, err error) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if ctx.Err() != nil {
		return false
	}
	if err != nil {
		for w := range p.watches {
			w.failed <- err
		}
		clear(p.watches)
		p.stop()
		p.stop = nil
		return false
	}
	var now actor.Instant
	if p.expires > 0 {
		now = p.store.clock.Now()
	}
	if changed || p.expires > 0 && now >= p.expires {
		for w := range p.watches {
			w.update(now, changed, handovers)
		}
	}
	return true
}

// interval returns the time between two polls, or 0 if there is no name to poll for. It also sets p.expires.
func (p *poller) interval() time.Duration {
	p.mu.Lock()
	defer p.mu.Unlock()
	var least time.Duration
	p.expires = 0
	for w := range p.watches {
		ahead, expires := w.next()
		interval := max(time.Duration(ahead)*minPoll, w.heldFor()/heldPerPoll)
		if ahead > 0 && (least == 0 || interval < least) {
			least = interval
		}
		if expires > 0 && (p.expires == 0 || expires < p.expires) {
			p.expires = expires
		}
	}
	return min(least, maxPoll)
}

// wait waits until the next poll is due. It returns false if ctx is done.
func (p *poller) wait(ctx context.Context, interval *time.Duration) bool {
	polled := time.Now()
	for {
		var due <-chan time.Time
		var freed <-chan struct{}
		if *interval > 0 {
			due, freed = time.After(time.Until(polled.Add(*interval))), p.freed
		}
		select {
		case <-due:
			return true
		case <-freed:
			return true
		case <-p.store.lifetime.Done():
			return true // the next poll returns an error
		case <-p.paced:
			*interval = p.interval()
		case <-ctx.Done():
			return false
		}
	}
}

// fileState is the state of the file at a poll.
type fileState struct {
	conn    *conn // the numbers of different connections cannot be compared
	version int64 // changes when another connection commits
	token   int64 // the greatest token of a handover
}

// handover says that a session got a lease from the queue.
type handover struct {
	session string
	token   uint64
	expires actor.Instant // when the session expires unless it is renewed
	first   int64         // the first place in the queue since then, 0 if the queue is empty
}

// poll reports whether the file has changed, and returns the handovers since the last poll by names. Their number does not
// depend on how many sessions wait.
func (p *poller) poll(ctx context.Context, seen *fileState) (handovers map[string]handover, changed bool, err error) {
	err = p.store.reader.read(ctx, func(c *conn) error {
		now := fileState{conn: c}
		if err := c.query(func(r row) { now.version = r.number(0) }, "PRAGMA data_version"); err != nil {
			return err
		}
		if c == seen.conn {
			now.token = seen.token
		}
		if changed = now != *seen; !changed {
			return nil
		}
		handovers = make(map[string]handover)
		err := c.query(func(r row) {
			h := handover{session: r.text(1), token: uint64(r.number(2)), expires: actor.Instant(r.number(3))}
			if !r.null(4) {
				h.first = r.number(4)
			}
			handovers[r.text(0)], now.token = h, r.number(2)
		}, selectHandovers, now.token)
		*seen = now
		return err
	})
	return handovers, changed, err
}
