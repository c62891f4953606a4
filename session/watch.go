package session

import (
	"container/list"
	"maps"
	"time"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/backend"
)

// watches are the names about which the store notifies this client when they become free.
type watches struct {
	subscribers map[string]int                 // number of candidates and watchers that wait for the name
	watchers    listsByName[Watch]             // from [Watch], by name
	places      map[nameAndRef][]*list.Element // in watchers
	observers   map[string]int                 // number of watchers that want handovers
	atStore     map[string]bool                // names in the store's watch list for this client, and whether they are observed
	changed     map[string]struct{}            // names whose subscribers have changed since the last flush
	awaited     map[string]struct{}            // those of them for which a caller has begun to wait
	session     string                         // in the last WatchRequest
	lingerTimer bool                           // lingerOver is on its way
	lingering   map[string]struct{}            // names that have lost their last subscriber; see watchLinger
	freedAt     map[string]actor.Instant       // of the last notification, for names in atStore
}

// watchLinger is the longest time for which a store with exchanges still watches a name that has no
// subscriber. A busy name soon has the next one, and a new watch costs more calls than the lock.
const watchLinger = time.Second

type lingerOver struct{}

func newWatches() watches {
	return watches{
		subscribers: make(map[string]int),
		watchers:    make(listsByName[Watch]),
		places:      make(map[nameAndRef][]*list.Element),
		observers:   make(map[string]int),
		lingering:   make(map[string]struct{}),
		freedAt:     make(map[string]actor.Instant),
		atStore:     make(map[string]bool),
		changed:     make(map[string]struct{}),
		awaited:     make(map[string]struct{}),
	}
}

// subscribe asks for notifications when a candidate's names become free. It is called after the
// first attempt that did not win, so a candidate that wins at once needs no watch. No release is
// missed in between, because the store checks a name when it begins to watch it.
func (n *nameTable) subscribe(ctx actor.Context, o *owner) {
	if o.subscribed {
		return
	}
	o.subscribed = true
	for _, name := range o.names {
		n.addSubscriber(name)
	}
	n.scheduleFlush(ctx)
}

// unsubscribe undoes subscribe.
func (n *nameTable) unsubscribe(ctx actor.Context, o *owner) {
	if !o.subscribed {
		return
	}
	o.subscribed = false
	for _, name := range o.names {
		n.removeSubscriber(name)
	}
	n.scheduleFlush(ctx)
}

func (n *nameTable) addSubscriber(name string) {
	n.watches.subscribers[name]++
	n.watches.changed[name] = struct{}{}
}

func (n *nameTable) removeSubscriber(name string) {
	if n.watches.subscribers[name]--; n.watches.subscribers[name] == 0 {
		delete(n.watches.subscribers, name)
	}
	n.watches.changed[name] = struct{}{}
}

// flushWatches sends the store the changes to the names that it must watch.
func (n *nameTable) flushWatches(ctx actor.Context) {
	n.sendWatches(ctx, n.batching.exchanges && n.id != "")
}

func (n *nameTable) endLinger(ctx actor.Context) {
	n.watches.lingerTimer = false
	n.sendWatches(ctx, false)
}

// sendWatches implements flushWatches. With linger, it puts off the removal of names.
func (n *nameTable) sendWatches(ctx actor.Context, linger bool) {
	if !linger && len(n.watches.lingering) > 0 {
		maps.Copy(n.watches.changed, n.watches.lingering)
		n.watches.lingering = emptied(n.watches.lingering)
	}
	newSession := n.id != n.watches.session
	if len(n.watches.changed) == 0 && !newSession {
		return
	}
	n.watches.session = n.id
	m := &backend.WatchRequest{ReplyTo: ctx.Self(), Session: n.id}
	for _, name := range sortedKeys(n.watches.changed) {
		wanted := n.watches.subscribers[name] > 0
		observed := n.watches.observers[name] > 0
		wasObserved, watched := n.watches.atStore[name]
		if _, awaited := n.watches.awaited[name]; awaited && wanted {
			m.Awaited = append(m.Awaited, name)
		}
		switch {
		case wanted && (!watched || observed != wasObserved):
			if wasObserved {
				m.Remove = append(m.Remove, name)
			}
			if observed {
				m.Observed = append(m.Observed, name)
			}
			m.Add = append(m.Add, name)
			n.watches.atStore[name] = observed
		case !wanted && watched && linger && !wasObserved:
			if !n.watches.lingerTimer {
				n.watches.lingerTimer = true
				ctx.After(watchLinger, lingerOver{})
			}
			n.watches.lingering[name] = struct{}{}
		case !wanted && watched:
			m.Remove = append(m.Remove, name)
			delete(n.watches.atStore, name)
			delete(n.watches.freedAt, name)
		}
	}
	n.watches.changed, n.watches.awaited = emptied(n.watches.changed), emptied(n.watches.awaited)
	if len(m.Add)+len(m.Remove)+len(m.Awaited) > 0 || newSession && len(n.watches.atStore) > 0 {
		ctx.Send(n.Store, m)
	}
}

func (n *nameTable) watch(ctx actor.Context, m Watch) {
	if n.machine.State() == Closed {
		return
	}
	w, key := &n.watches, nameAndRef{m.Name, m.Watcher}
	w.places[key] = append(w.places[key], w.watchers.push(m.Name, m))
	if m.Handovers {
		w.observers[m.Name]++
	}
	if m.Awaited {
		w.awaited[m.Name] = struct{}{}
	}
	// The store checks only a name that it does not watch yet.
	if at, ok := w.freedAt[m.Name]; ok && m.ReadAt != 0 && !at.Before(m.ReadAt) {
		ctx.Send(m.Watcher, &backend.Freed{Names: []string{m.Name}})
	}
	n.addSubscriber(m.Name)
	n.scheduleFlush(ctx)
}

func (n *nameTable) unwatch(ctx actor.Context, name string, watcher actor.Ref) {
	w, key := &n.watches, nameAndRef{name, watcher}
	if len(w.places[key]) == 0 {
		return
	}
	place := w.places[key][0]
	if w.places[key] = w.places[key][1:]; len(w.places[key]) == 0 {
		delete(w.places, key)
	}
	w.watchers.remove(name, place)
	if place.Value.(Watch).Handovers {
		if w.observers[name]--; w.observers[name] == 0 {
			delete(w.observers, name)
		}
	}
	n.removeSubscriber(name)
	n.scheduleFlush(ctx)
}

// unwatchAll removes all watchers when the client closes.
func (n *nameTable) unwatchAll(ctx actor.Context) {
	for name, watchers := range n.watches.watchers { //deterministic:ignore it only counts
		for range watchers.Len() {
			n.removeSubscriber(name)
		}
	}
	clear(n.watches.watchers)
	clear(n.watches.places)
	clear(n.watches.observers)
	n.scheduleFlush(ctx)
}

// namesFreed handles a notification from the store. The candidates of these names try at once
// (R27), and the watchers are told. A candidate with a pending attempt tries once more when that
// has ended, however many notifications arrive before.
func (n *nameTable) namesFreed(ctx actor.Context, names []string) {
	now := ctx.Now()
	for _, name := range names {
		if _, ok := n.watches.atStore[name]; ok {
			n.watches.freedAt[name] = now
		}
		if o := n.owners[name]; o != nil && o.candidacy != 0 {
			o.notified()
			o.tryAgain = true // after a pending attempt
			n.enqueue(ctx, o)
		}
		for w := range n.watches.watchers.all(name) {
			ctx.Send(w.Watcher, &backend.Freed{Names: []string{name}})
		}
	}
}

// tellAwaiting notifies the watchers whose callers wait for a name that this session has released.
// Stores that poll do not report that.
func (n *nameTable) tellAwaiting(ctx actor.Context, name string) {
	for w := range n.watches.watchers.all(name) {
		if w.Awaited {
			ctx.Send(w.Watcher, &backend.Freed{Names: []string{name}})
		}
	}
}
