package cas

import (
	"context"
	"errors"
	"math"
	"sync"
	"time"

	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/backend/internal/pollwatch"
)

// observeInterval is the time between two looks at the owners of watched names, if the KV reports changes. Releases are then
// reported at once, but a session expires a lease after a client has first seen its last renewal.
const observeInterval = 3 * time.Second

// maxPollInterval is the longest time between two polls of a KV that does not report changes.
const maxPollInterval = 5 * time.Second

// pollInterval returns the time between two polls of a KV that does not report changes: a tenth of the lease of the session that
// waits. So a user who chooses a longer lease, because requests cost money, makes waiting cheaper too.
func (s *Store) pollInterval(id string) time.Duration {
	s.mu.Lock()
	defer s.mu.Unlock()
	if sess := s.sessions[id]; sess != nil {
		return min(max(sess.lease/10, pollwatch.DefaultInterval), maxPollInterval)
	}
	return pollwatch.DefaultInterval
}

// Watch implements [backend.Watcher].
func (s *Store) Watch(ctx context.Context, set *backend.NameSet, vacated func(names ...string)) error {
	notifier, ok := s.kv.(Notifier)
	records := &watchedRecords{store: s, isNotified: ok}
	source := pollwatch.Source{Read: records.poll, Interval: s.pollInterval(set.Session())}
	if !ok {
		return pollwatch.Watch(ctx, source, set, vacated)
	}
	ctx, cancel := context.WithCancel(ctx)
	freed, failed, ended := make(chan []string), make(chan error, 1), make(chan struct{})
	source.Interval, source.Freed, source.Failed = observeInterval, freed, failed
	go func() {
		defer close(ended)
		err := watchLeases(ctx, notifier, set, func(e Entry) {
			names, report := freedNames(e, set)
			records.changed(e, report)
			if report {
				select {
				case freed <- names:
				case <-ctx.Done():
				}
			}
		})
		if err == nil {
			err = errors.New("the notifications have ended")
		}
		failed <- err
	}()
	defer func() { <-ended }()
	defer cancel()
	return pollwatch.Watch(ctx, source, set, vacated)
}

// watchLeases reports changes of lease records, like [Notifier.Watch]. It begins again with each new session of the client: the store may
// have lost data, and a watch that continues from an earlier version then stays silent.
func watchLeases(ctx context.Context, notifier Notifier, set *backend.NameSet, changed func(Entry)) error {
	for ctx.Err() == nil {
		id := set.Session()
		watching, cancel := context.WithCancel(ctx)
		var running sync.WaitGroup
		running.Go(func() {
			defer cancel()
			awaitOtherSession(watching, set, id)
		})
		err := notifier.Watch(watching, leasePrefix, changed)
		failed := watching.Err() == nil
		cancel()
		running.Wait()
		if failed {
			return err
		}
	}
	return nil
}

// awaitOtherSession waits until the set has a session other than id, or until ctx is done.
func awaitOtherSession(ctx context.Context, set *backend.NameSet, id string) {
	for {
		_, _, updated := set.Joined(math.MaxUint64) // lists no names
		if current := set.Session(); current != "" && current != id {
			return
		}
		select {
		case <-updated:
		case <-ctx.Done():
			return
		}
	}
}

// freedNames returns the name of a record that a client wants to know about: the name is free or observed, or its session has got it from
// the queue. The result is nil if any name may have changed.
func freedNames(e Entry, set *backend.NameSet) (names []string, report bool) {
	if e.Key == "" {
		return nil, true
	}
	if !set.Has(e.Key[len(leasePrefix):]) {
		return nil, false
	}
	state, err := decodeLease(e)
	if err != nil || state.Session != "" && state.Session != set.Session() && !set.Observed(state.name) {
		return nil, false
	}
	return []string{state.name}, true
}
