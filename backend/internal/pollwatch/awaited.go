package pollwatch

import (
	"time"

	"github.com/simba-go/simba/backend"
)

// maxAwaited is the number of names that a watch polls often at one time. It has room for all slots
// of a semaphore. Further names get only the regular polls, which limits the cost of a surge.
const maxAwaited = 500

// youngIntervals is the number of regular intervals for which a lease is young. The regular polls
// lose little time compared with longer work, and callers that keep timing out behind such work
// would start the frequent polls again and again.
const youngIntervals = 4

// awaitedNames plans further polls for the names of [backend.NameSet.Awaited]: the slots of a full
// semaphore, or the reader that is in a writer's way. Such a caller has no place in a queue, and
// holds up all callers behind it until a poll finds the release.
//
// The pause before a poll is half of the wait so far. So a release is noticed soon, compared with
// that wait, and a name costs about 16 polls until the pause reaches the regular interval (R67b).
type awaitedNames struct {
	set                    *backend.NameSet
	begun                  <-chan []string // nil if the source needs no further polls, or allows none
	minPause, regularPause time.Duration

	waits     map[string]releaseWait
	notBefore time.Time // the watch rests after a poll for as long as that has taken
}

// releaseWait is the wait for one name.
type releaseWait struct {
	began, nextPoll time.Time
	token           uint64 // of the lease that the first poll has found
}

func newAwaitedNames(s Source, set *backend.NameSet) *awaitedNames {
	a := &awaitedNames{set: set, minPause: s.MinInterval, regularPause: s.Interval}
	if s.Interval > 0 && s.MinInterval > 0 {
		a.begun, a.waits = set.Awaited(), make(map[string]releaseWait)
	}
	return a
}

// begin starts a wait for each of the names, in place of an earlier one.
func (a *awaitedNames) begin(names []string, now time.Time) {
	for _, name := range names {
		_, isAwaited := a.waits[name]
		if (isAwaited || len(a.waits) < maxAwaited) && a.set.Has(name) {
			a.waits[name] = releaseWait{began: now, nextPoll: now.Add(a.minPause)}
		}
	}
}

// nextPoll returns when the first name is due, or the zero time if none is awaited.
func (a *awaitedNames) nextPoll() time.Time {
	var first time.Time
	for _, w := range a.waits {
		if first.IsZero() || w.nextPoll.Before(first) {
			first = w.nextPoll
		}
	}
	if !first.IsZero() && first.Before(a.notBefore) {
		return a.notBefore
	}
	return first
}

// due returns the names to poll now, and ends the waits for names that have left the set.
func (a *awaitedNames) due(now time.Time) (names []string) {
	for name, w := range a.waits {
		switch {
		case !a.set.Has(name):
			delete(a.waits, name)
		case !w.nextPoll.After(now):
			names = append(names, name)
		}
	}
	return names
}

// polled plans the next poll of each awaited lease, after a poll that took the time took.
//
// A wait ends with the lease that it has found, because the name may stay in the set after its
// caller was served. The session's own leases count as free here, and need no poll.
func (a *awaitedNames) polled(leases []Lease, now time.Time, took time.Duration) {
	for _, l := range leases {
		w, isAwaited := a.waits[l.Name]
		if !isAwaited {
			continue
		}
		a.notBefore = now.Add(min(took, a.regularPause))
		pause := max(now.Sub(w.began)/2, a.minPause)
		isReleased := l.Session == "" || w.token != 0 && l.Token != w.token
		if isReleased || pause >= a.regularPause || l.HeldFor >= youngIntervals*a.regularPause {
			delete(a.waits, l.Name)
			continue
		}
		a.waits[l.Name] = releaseWait{began: w.began, nextPoll: now.Add(pause), token: l.Token}
	}
}
