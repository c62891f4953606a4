package pollwatch

import (
	"context"
	"time"

	"github.com/simba-go/simba/backend"
)

// Source is a store to watch.
type Source struct {
	// Read returns the state of each of the names.
	Read func(ctx context.Context, names []string) ([]Lease, error)
	// Interval is the time between two polls. If it is zero, names are polled only when the session of an
	// owner should expire; a source without notifications then misses releases.
	Interval time.Duration
	// MinInterval is the shortest time between two polls of a session that waits in a queue; see interval. Such a session
	// never polls less often than others.
	MinInterval time.Duration
	// Freed receives the names in each notification, or nil if any name may have become free, for example
	// because notifications were lost. The channel is nil for a source without notifications.
	Freed <-chan []string
	// Failed receives the error that has ended the notifications.
	Failed <-chan error
}

// DefaultInterval is the time between two polls of a store without notifications.
const DefaultInterval = 500 * time.Millisecond

// minInterval is the shortest time between two polls.
const minInterval = 20 * time.Millisecond

// handoverInterval bounds the time for which the next owner of a lock does not notice its release.
const handoverInterval = 50 * time.Millisecond

// readTimeout is the time limit for one call of Read. The servers have the same limit for a statement.
const readTimeout = 5 * time.Second

// Watch implements the method Watch of [backend.Watcher]. It polls names when they join the set, after
// each Interval, and when the session of an owner should expire. It passes notifications on at once.
func Watch(ctx context.Context, s Source, set *backend.NameSet, vacated func(names ...string)) error {
	w := &watch{source: s, set: set, vacated: vacated}
	err := w.run(ctx)
	if ctx.Err() != nil {
		return nil
	}
	return err
}

type watch struct {
	source   Source
	tracker  tracker
	set      *backend.NameSet
	vacated  func(names ...string)
	nextPoll time.Time // when all names must be polled again; zero for never
}

func (w *watch) run(ctx context.Context) error {
	all, serial := true, uint64(0)
	for {
		// Joined comes first: a name that joins between these two calls is then polled now and in the next
		// round. In the other order it would be missed.
		joined, now, changed := w.set.Joined(serial)
		serial = now
		poll := joined
		w.tracker.forget(joined)
		// Looking at all names is rare enough that the cost of a change does not depend on their number.
		if all || len(w.tracker.last) > 2*w.set.Len() {
			names, _ := w.set.Names()
			poll = w.tracker.namesToPoll(names, joined, all)
		}
		if len(poll) > 0 {
			if err := w.poll(ctx, poll, all); err != nil {
				return err
			}
		}
		var err error
		if all, err = w.wait(ctx, w.set.Len() > 0, changed); err != nil {
			return err
		}
	}
}

// poll reads the names, and reports those that have become free or that the client's session has got.
// It reports an observed name whenever it has a new owner.
func (w *watch) poll(ctx context.Context, names []string, all bool) error {
	ctx, cancel := context.WithTimeout(ctx, readTimeout)
	defer cancel()
	begun := time.Now()
	leases, err := w.source.Read(ctx, names)
	if err != nil {
		return err
	}
	now, own := time.Now(), w.set.Session()
	if all {
		w.nextPoll = time.Time{}
	}
	for i := range leases {
		l := &leases[i]
		if l.Session == own {
			l.Session = "" // the client must learn that its session got the lease from the queue
		}
		if l.Session != "" {
			w.pollAt(now.Add(max(l.Remaining, minInterval)))
		}
	}
	passed := w.tracker.passedOn(leases, w.set.Observed)
	if freed := append(w.tracker.update(leases), passed...); len(freed) > 0 {
		w.vacated(freed...)
	}
	if w.source.Interval > 0 {
		w.pollAt(now.Add(w.interval(now.Sub(begun), leases)))
	}
	return nil
}

// pollAt makes the next poll of all names happen at t, unless it happens earlier.
func (w *watch) pollAt(t time.Time) {
	if w.nextPoll.IsZero() || t.Before(w.nextPoll) {
		w.nextPoll = t
	}
}

// interval returns the time until the next poll, after one that took the time took.
//
// The next owner of a lease polls after a quarter of the time for which the lease was held so far. So it notices a release
// soon, compared with how long it waited. The second one polls half as often, and so on: all waiting sessions together
// make few polls for each lease that passes on. At least half of the time, a watch does not poll.
//
// While a lease is younger than about a minute, the next owner polls at least every handoverInterval.
// Then it slows down, because the standby of an election may wait for weeks.
func (w *watch) interval(took time.Duration, leases []Lease) time.Duration {
	interval := w.source.Interval
	for _, l := range leases {
		if l.Place > 0 {
			next := min(l.HeldFor/4, max(handoverInterval, l.HeldFor/1000))
			interval = min(interval, time.Duration(l.Place)*max(next, w.source.MinInterval))
		}
	}
	return min(max(interval, took), w.source.Interval)
}

// wait passes notifications on until names must be polled. It then returns whether these are all names,
// or only new ones.
func (w *watch) wait(ctx context.Context, hasNames bool, changed <-chan struct{}) (all bool, err error) {
	due, stop := w.timer(hasNames)
	defer stop()
	for {
		select {
		case <-ctx.Done():
			return false, ctx.Err()
		case <-changed:
			return false, nil
		case <-due:
			return true, nil
		case err := <-w.source.Failed:
			return false, err
		case names := <-w.source.Freed:
			if names == nil {
				return true, nil
			}
			w.forward(names)
		}
	}
}

// timer returns a channel that receives a value when the next poll is due.
func (w *watch) timer(hasNames bool) (due <-chan time.Time, stop func()) {
	if w.nextPoll.IsZero() || !hasNames {
		return nil, func() {}
	}
	t := time.NewTimer(time.Until(w.nextPoll))
	return t.C, func() { t.Stop() }
}

// forward reports those of the names that are in the set.
func (w *watch) forward(names []string) {
	var watched []string
	for _, name := range names {
		if w.set.Has(name) {
			watched = append(watched, name)
		}
	}
	if len(watched) > 0 {
		w.vacated(watched...)
	}
}
