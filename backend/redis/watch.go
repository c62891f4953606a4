package redis

import (
	"context"
	"errors"
	"fmt"
	"math"
	"net"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	goredis "github.com/redis/go-redis/v9"

	"github.com/simba-go/simba/backend"
)

// pingInterval is how long a subscription may be silent before the watch sends a ping. Without pings, a broken connection
// would look like an idle one.
const pingInterval = 3 * time.Second

// pingTimeout is how long the watch waits for the answer to a ping.
const pingTimeout = 3 * time.Second

// expiryDelay is added to the time at which a session expires, so that one call covers all sessions that expire within it.
const expiryDelay = 10 * time.Millisecond

// watch is one call of [Store.Watch].
//
// It subscribes to the channel of the client's session, which announces the leases that the session gets from queues, and to the
// channel of each name, which announces that the name is free. Messages can be lost, so it also asks the server for the holder of
// a name:
//   - when the name joins the set, and the server has confirmed the subscriptions,
//   - after each reconnection,
//   - and when the session of the owner should have expired.
//
// It avoids the Go channels of go-redis, which drop messages and hide refused subscriptions.
type watch struct {
	store   *Store
	set     *backend.NameSet
	vacated func(names ...string)

	sub        *goredis.PubSub
	subscribed chan string    // channels whose subscription the server has confirmed
	readErr    chan error     // the error that has ended readMessages
	reader     sync.WaitGroup // the goroutine of readMessages

	session          string          // has a subscription, unless it is empty
	sessionConfirmed bool            // the server has confirmed it
	names            map[string]bool // names with a subscription -> whether the server has confirmed it

	toInspect map[string]bool      // names to inspect as soon as sessionConfirmed is true
	vacantAt  map[string]time.Time // when a name becomes vacant, unless its owner renews
	firstDue  time.Time            // not after any time in vacantAt; zero if nothing is due

	observed map[string]bool // names whose handover channel has a subscription
}

// Watch implements [backend.Watcher].
func (s *Store) Watch(ctx context.Context, set *backend.NameSet, vacated func(names ...string)) error {
	done, err := s.track()
	if err != nil {
		return s.wrapErr(err)
	}
	defer done()
	watchCtx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(s.lifetime, cancel)()
	w := &watch{
		store: s, set: set, vacated: vacated,
		subscribed: make(chan string, 100), readErr: make(chan error, 1),
		sessionConfirmed: true, observed: make(map[string]bool),
		names: make(map[string]bool), toInspect: make(map[string]bool), vacantAt: make(map[string]time.Time),
	}
	err = w.run(watchCtx)
	cancel()
	w.closeSubscription()
	switch {
	case ctx.Err() != nil:
		return nil
	case s.lifetime.Err() != nil:
		return s.wrapErr(ErrClosed)
	}
	s.router.failed.Store(true)
	return err
}

func (w *watch) run(ctx context.Context) error {
	for serial := uint64(0); ; {
		joined, latest, changed := w.set.Joined(serial)
		serial = latest
		if err := w.subscribe(ctx, joined); err != nil {
			return err
		}
		if err := w.inspect(ctx); err != nil {
			return err
		}
		nextDue := time.NewTimer(w.untilNextDue())
		select {
		case <-ctx.Done():
		case <-changed:
		case channel := <-w.subscribed:
			w.confirm(channel)
			w.confirmOthers()
		case err := <-w.readErr:
			nextDue.Stop()
			return w.store.wrapErr(err)
		case <-nextDue.C:
			w.markDue()
		}
		nextDue.Stop()
		if ctx.Err() != nil {
			return nil
		}
	}
}

// subscribe subscribes to names that have joined the set, and to the current session. Names that already have a subscription,
// because they were in the set before, are inspected again for the new subscriber.
func (w *watch) subscribe(ctx context.Context, joined []string) error {
	if len(joined) == 0 {
		return w.unsubscribe(ctx)
	}
	var channels []string
	for _, name := range joined {
		if confirmed, subscribed := w.names[name]; !subscribed {
			w.names[name] = false
			channels = append(channels, w.store.leaseChannel(name))
		} else if confirmed {
			w.toInspect[name] = true
		}
		if w.set.Observed(name) { // the server also confirms a repeated subscription
			w.observed[name] = true
			channels = append(channels, w.store.handoverChannel(name))
		}
	}
	before := w.session
	if w.session = w.set.Session(); w.session != before { // all names have joined the set again
		w.sessionConfirmed = w.session == ""
		if w.session != "" {
			channels = append(channels, w.store.sessionChannel(w.session)) // the last one, so that one call inspects all names
		}
	}
	first := w.sub == nil
	if first {
		n, err := w.store.router.master(ctx, false)
		if err != nil {
			return w.store.wrapErr(err)
		}
		w.sub = n.calls.Subscribe(ctx) // connects with the first channel
	}
	for channels := range slices.Chunk(channels, backend.MaxBatch) {
		if err := w.sub.Subscribe(ctx, channels...); err != nil {
			return w.store.wrapErr(err)
		}
	}
	if first {
		w.reader.Go(func() { w.readMessages(ctx) })
	}
	if before != "" && before != w.session {
		if err := w.sub.Unsubscribe(ctx, w.store.sessionChannel(before)); err != nil {
			return w.store.wrapErr(err)
		}
	}
	return w.unsubscribe(ctx)
}

// confirm notes that the server has confirmed a subscription.
func (w *watch) confirm(channel string) {
	if channel == w.store.sessionChannel(w.session) {
		w.sessionConfirmed = true
		for name := range w.names {
			w.toInspect[name] = true
		}
		return
	}
	if w.reportHandover(channel) { // one may have happened before the subscription
		return
	}
	name, ok := w.leaseOf(channel)
	if _, subscribed := w.names[name]; ok && subscribed {
		w.names[name] = true
		w.toInspect[name] = true
	}
}

// unsubscribe ends the subscriptions to names that are no longer in the set, but only when there are many of them.
func (w *watch) unsubscribe(ctx context.Context) error {
	if len(w.names) < 2*w.set.Len()+100 {
		return nil
	}
	return w.unsubscribeUnused(ctx)
}

// unsubscribeUnused ends the subscriptions to all names that are not in the set.
func (w *watch) unsubscribeUnused(ctx context.Context) error {
	var channels []string
	for name := range w.names {
		if !w.set.Has(name) {
			if w.observed[name] {
				delete(w.observed, name)
				channels = append(channels, w.store.handoverChannel(name))
			}
			delete(w.names, name)
			delete(w.vacantAt, name)
			channels = append(channels, w.store.leaseChannel(name))
		}
	}
	if len(channels) == 0 { // the names have just joined again; without channels, Unsubscribe ends all subscriptions
		return nil
	}
	return w.store.wrapErr(w.sub.Unsubscribe(ctx, channels...))
}

// readMessages reports names that are free or were given to the session, and forwards confirmed subscriptions to run, until the
// connection breaks or is closed.
func (w *watch) readMessages(ctx context.Context) {
	for pinged := false; ; {
		timeout := w.store.pingInterval
		if pinged {
			timeout = w.store.pingTimeout
		}
		m, err := w.sub.ReceiveTimeout(ctx, timeout)
		if isTimeout(err) && !pinged {
			if err = w.sub.Ping(ctx); err == nil {
				pinged = true
				continue
			}
		}
		if err != nil {
			w.readErr <- fmt.Errorf("the subscription has ended: %w", err)
			return
		}
		pinged = false
		switch m := m.(type) {
		case *goredis.Message:
			if w.reportHandover(m.Channel) {
				continue
			}
			name, free := w.leaseOf(m.Channel)
			if !free { // the session has got a lease from a queue
				l := parseGranted(m.Payload)
				name = l.Name
				session := strings.TrimPrefix(m.Channel, w.store.sessionChannel(""))
				w.store.received.record(session, l.Token)
				// If replicas must confirm the lease, the client asks for it, which waits for them.
				if w.store.replicas == 0 && w.set.Granted(session, l) {
					continue
				}
			}
			if w.set.Has(name) {
				w.vacated(name)
			}
		case *goredis.Subscription: // go-redis also subscribes again after it has reconnected
			if m.Kind != "subscribe" {
				continue
			}
			select {
			case w.subscribed <- m.Channel:
			case <-ctx.Done():
				return
			}
		}
	}
}

// reportHandover reports the name of a handover channel, and returns false for other channels.
func (w *watch) reportHandover(channel string) bool {
	name, ok := strings.CutPrefix(channel, w.store.handoverChannel(""))
	if ok && w.set.Observed(name) {
		w.vacated(name)
	}
	return ok
}

// parseGranted returns the lease in a message of a session's channel, which is "NAME TOKEN".
func parseGranted(payload string) backend.Lease {
	name, token, _ := strings.Cut(payload, " ")
	n, err := strconv.ParseUint(token, 10, 64)
	if err != nil || n > backend.MaxToken {
		n = 0 // the client then asks for the lease
	}
	return backend.Lease{Name: name, Token: n}
}

func isTimeout(err error) bool {
	var netErr net.Error
	return errors.As(err, &netErr) && netErr.Timeout()
}

// closeSubscription closes the connection and waits for readMessages.
func (w *watch) closeSubscription() {
	if w.sub != nil {
		w.sub.Close()
	}
	w.reader.Wait()
}

// confirmOthers takes all channels that are in the Go channel subscribed now, so that one call inspects their names.
func (w *watch) confirmOthers() {
	for range backend.MaxBatch {
		select {
		case channel := <-w.subscribed:
			w.confirm(channel)
		default:
			return
		}
	}
}

// leaseOf returns the name of the lease that a channel belongs to, if it is not the channel of a session.
func (w *watch) leaseOf(channel string) (name string, ok bool) {
	return strings.CutPrefix(channel, w.store.leaseChannel(""))
}

// inspect asks the server about the names in toInspect that are still in the set. It reports those that are vacant or belong to the
// session, and sets vacantAt for the others.
func (w *watch) inspect(ctx context.Context) error {
	if !w.sessionConfirmed {
		return nil // the session could get a name after the inspection, without a notification
	}
	var names []string
	for name := range w.toInspect {
		delete(w.vacantAt, name)
		if w.set.Has(name) {
			names = append(names, name)
		}
	}
	if len(w.toInspect) > 0 {
		w.toInspect = make(map[string]bool) // a cleared map stays as slow to iterate as it was
	}
	for names := range slices.Chunk(names, backend.MaxBatch) {
		holders, withheld, err := w.store.inspectNames(ctx, names)
		if err != nil {
			return err
		}
		now := time.Now()
		var available []string
		for _, h := range holders {
			switch {
			case h.Held && h.Session == w.session:
				available = append(available, h.Name)
			case h.Held:
				w.expect(h.Name, now.Add(h.Remaining))
			case withheld > 0:
				w.expect(h.Name, now.Add(withheld))
			default:
				available = append(available, h.Name)
			}
		}
		if len(available) > 0 {
			w.vacated(available...)
		}
	}
	return nil
}

// untilNextDue returns the time until the first name in vacantAt is due.
func (w *watch) untilNextDue() time.Duration {
	if w.firstDue.IsZero() {
		return math.MaxInt64
	}
	return max(time.Until(w.firstDue.Add(expiryDelay)), 0)
}

// expect records when a name becomes vacant.
func (w *watch) expect(name string, at time.Time) {
	w.vacantAt[name] = at
	if w.firstDue.IsZero() || at.Before(w.firstDue) {
		w.firstDue = at
	}
}

// markDue adds names to toInspect if they should be vacant by now.
func (w *watch) markDue() {
	now := time.Now()
	w.firstDue = time.Time{}
	for name, at := range w.vacantAt {
		if at.Before(now) {
			w.toInspect[name] = true
		} else {
			w.expect(name, at)
		}
	}
}
