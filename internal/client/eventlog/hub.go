// Package eventlog passes the events of a client on to its logger and to the user's functions.
// [Hub] has a queue for each receiver. The other files have the lines of the log, by topic.
package eventlog

import (
	"log/slog"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/simba-go/simba/observe"
)

// Hub passes the events of a client on to its receivers.
type Hub struct {
	log       *eventLog
	logs      *receiver                   // calls log
	receivers atomic.Pointer[[]*receiver] // those of the user; never nil

	mu       sync.Mutex // guards changes of receivers, and the fields below
	closed   bool
	warnings []Warning // replaced by each change
}

// Warning is an [observe.StoreWarning] with its time.
type Warning struct {
	Cause, Text string    // as in the event
	Time        time.Time // when the store last said it
}

// keepWarning keeps a warning for snapshots. Many come during Open, before a page or metrics exist.
func (e *Hub) keepWarning(w observe.StoreWarning) {
	const most = 16 // a custom store may invent causes
	e.mu.Lock()
	defer e.mu.Unlock()
	others := slices.DeleteFunc(slices.Clone(e.warnings), func(old Warning) bool { return old.Cause == w.Cause })
	e.warnings = append(others[max(0, len(others)-most+1):], Warning{w.Cause, w.Text, time.Now()})
}

// StoreWarnings returns the store's last warning for each cause, the newest last.
func (e *Hub) StoreWarnings() []Warning {
	e.mu.Lock()
	defer e.mu.Unlock()
	return slices.Clone(e.warnings)
}

// New returns a hub that logs to logger. The caller closes it.
func New(logger *slog.Logger, receivers []func(observe.Record)) *Hub {
	e := new(Hub)
	e.log = newEventLog(logger, func() { e.Log(&AboutClient, burstOver{}) })
	e.logs = startReceiver(e.log.receive)
	e.receivers.Store(new([]*receiver))
	for _, f := range receivers {
		e.Subscribe(f)
	}
	return e
}

// Subscribe adds a receiver, and reports whether it will get events.
func (e *Hub) Subscribe(f func(observe.Record)) bool {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.closed {
		return false
	}
	r := startReceiver(func(r observe.Record) {
		if v := RecoverPanic(func() { f(r) }); v != nil {
			e.logs.put(queuedEvent{r.Time, &AboutClient, receiverPanicked{r.Event, v}})
		}
	})
	all := append([]*receiver{r}, *e.receivers.Load()...)
	e.receivers.Store(&all)
	return true
}

// receiverPanicked is an event for the log only: the user's function has panicked.
type receiverPanicked struct {
	event observe.Event
	value any
}

// AboutClient says that an event is about the client as a whole.
var AboutClient = observe.Record{Kind: observe.KindClient}

// Sink returns the sink for an actor. about has the fields that are the same for all of its events.
func (e *Hub) Sink(about observe.Record) observe.Sink {
	return func(event observe.Event) { e.Emit(&about, event) }
}

// Emit passes an event on to the log and to all receivers. It never blocks.
func (e *Hub) Emit(about *observe.Record, event observe.Event) {
	if w, ok := event.(observe.StoreWarning); ok {
		e.keepWarning(w)
	}
	receivers := *e.receivers.Load()
	wanted := e.log.wants(about.Kind, event)
	if !wanted && len(receivers) == 0 {
		return
	}
	queued := queuedEvent{time.Now(), about, event}
	if wanted {
		e.logs.put(queued)
	}
	for _, r := range receivers {
		r.put(queued)
	}
}

// Close emits the last event, and waits until all receivers have got it. It does not wait for a receiver that is
// stuck. The log is last, because it also gets the panics of the others.
func (e *Hub) Close() {
	e.mu.Lock()
	e.closed = true // first, so that each receiver gets the last event
	e.mu.Unlock()
	e.Emit(&AboutClient, observe.Closed{})
	receivers := *e.receivers.Load()
	for _, r := range receivers {
		r.close()
	}
	var all sync.WaitGroup
	for _, r := range receivers {
		all.Go(r.await) // at the same time, so that several stuck ones take no longer than one
	}
	all.Wait()
	e.logs.close()
	e.logs.await()
}

// Dropped returns the number of events that receivers were too slow for.
func (e *Hub) Dropped() uint64 {
	n := e.logs.dropped.Load()
	for _, r := range *e.receivers.Load() {
		n += r.dropped.Load()
	}
	return n
}

// Log passes one of this package's events on to the log only.
func (e *Hub) Log(about *observe.Record, event observe.Event) {
	e.logs.put(queuedEvent{time.Now(), about, event})
}

// reached is an event for the log only. The log closes it when it has handled all earlier events.
type reached chan struct{}

// LogAndWait is like Log, for an event about the client after which the program may exit. It waits
// until the logger has received the line, but only briefly, because the logger may be blocked.
func (e *Hub) LogAndWait(event observe.Event) {
	const patience = 100 * time.Millisecond
	logged := make(reached)
	e.Log(&AboutClient, event)
	e.Log(&AboutClient, logged)
	select {
	case <-logged:
	case <-time.After(patience):
	}
}

// IgnoresLocks reports whether no receiver wants the ordinary events of locks.
func (e *Hub) IgnoresLocks() bool { return len(*e.receivers.Load()) == 0 && !e.log.wantsDebug() }

// WarnedNames returns the names about which the log keeps warnings. It is for tests, while no
// event is under way.
func (e *Hub) WarnedNames() []string { return slices.Collect(maps.Keys(e.log.warnings)) }
