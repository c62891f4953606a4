package pollwatch

import (
	"context"
	"errors"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/goleak"

	"github.com/simba-go/simba/backend"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// When only the set has changed, only new names are polled.
func TestNamesToPoll(t *testing.T) {
	var tr tracker
	for _, step := range []struct {
		names, joined []string
		all           bool
		want          []string
	}{
		{[]string{"a", "b"}, nil, false, []string{"a", "b"}},
		{[]string{"a", "b", "c"}, nil, false, []string{"c"}},
		{[]string{"c"}, nil, false, nil},
		{[]string{"c", "a"}, nil, false, []string{"a"}}, // a was not in the set in the step before
		{[]string{"c", "a"}, []string{"c"}, false, []string{"c"}},
		{[]string{"c", "a"}, nil, true, []string{"c", "a"}},
	} {
		poll := tr.namesToPoll(step.names, step.joined, step.all)
		if !slices.Equal(poll, step.want) {
			t.Errorf("namesToPoll(%v, %v, %t) = %v, want %v", step.names, step.joined, step.all, poll, step.want)
		}
		var leases []Lease
		for _, name := range poll {
			leases = append(leases, Lease{Name: name, Token: 1})
		}
		tr.update(leases)
	}
}

// Each release is reported once.
func TestReleaseIsReportedOnce(t *testing.T) {
	var tr tracker
	tr.namesToPoll([]string{"a"}, nil, true)
	for i, step := range []struct {
		lease Lease
		want  bool
	}{
		{Lease{Name: "a"}, true},
		{Lease{Name: "a"}, false},
		{Lease{Name: "a", Session: "other", Token: 1}, false},
		{Lease{Name: "a", Token: 1}, true},
		{Lease{Name: "a", Token: 1}, false},
		{Lease{Name: "a", Token: 2}, true}, // acquired and released between two polls
		{Lease{Name: "a"}, false},          // the store has removed its record
		{Lease{Name: "a", Token: 3}, true},
	} {
		if got := len(tr.update([]Lease{step.lease})) > 0; got != step.want {
			t.Errorf("step %d: reported is %t, want %t", i, got, step.want)
		}
	}
}

// fakeStore has leases that a test sets.
type fakeStore struct {
	mu     sync.Mutex
	leases map[string]Lease
	reads  int
	err    error
}

func (s *fakeStore) read(_ context.Context, names []string) ([]Lease, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.reads++
	leases := make([]Lease, len(names))
	for i, name := range names {
		leases[i] = s.leases[name]
		leases[i].Name = name
	}
	return leases, s.err
}

func (s *fakeStore) set(name string, l Lease) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.leases[name] = l
}

// startWatch runs a watch in virtual time. reported returns the names that were reported since its last call.
func startWatch(t *testing.T, s Source, names ...string) (set *backend.NameSet, reported func() []string, stop func() error) {
	ctx, cancel := context.WithCancel(t.Context())
	set = backend.NewNameSet()
	set.Update(names, nil)
	var vacated []string
	ended := make(chan error, 1)
	go func() {
		ended <- Watch(ctx, s, set, func(names ...string) { vacated = append(vacated, names...) })
	}()
	return set, func() []string {
			synctest.Wait()
			v := vacated
			vacated = nil
			return v
		}, func() error {
			cancel()
			return <-ended
		}
}

func expect(t *testing.T, when string, got []string, want ...string) {
	t.Helper()
	if !slices.Equal(got, want) {
		t.Errorf("%s: reported %v, want %v", when, got, want)
	}
}

// With notifications, names are polled only when they join the set, and when an owner's session should
// expire.
func TestWatchWithNotifications(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := &fakeStore{leases: map[string]Lease{
			"held":     {Session: "other", Remaining: time.Minute},
			"expiring": {Session: "other", Remaining: time.Second},
		}}
		freed := make(chan []string)
		set, reported, stop := startWatch(t, Source{Read: s.read, Freed: freed}, "held", "expiring", "free")
		expect(t, "at the start", reported(), "free")
		freed <- []string{"held", "not-watched"}
		expect(t, "after a notification", reported(), "held")
		s.set("held", Lease{Token: 7})
		freed <- nil
		expect(t, "after a gap", reported(), "held")
		set.Update([]string{"new"}, nil)
		expect(t, "after a name joined", reported(), "new")
		time.Sleep(999 * time.Millisecond)
		expect(t, "before the expiry", reported())
		s.set("expiring", Lease{Token: 8})
		time.Sleep(time.Millisecond)
		expect(t, "at the expiry", reported(), "expiring")
		reads := s.reads
		time.Sleep(time.Hour)
		if s.reads != reads {
			t.Errorf("the watch polled %d times although no lease is held", s.reads-reads)
		}
		if err := stop(); err != nil {
			t.Error(err)
		}
	})
}

// A name that the client's session got from the queue is reported like a free one.
func TestHandoverIsReported(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := &fakeStore{leases: map[string]Lease{"a": {Session: "other", Remaining: time.Hour, Token: 1}, "b": {Session: "other", Remaining: time.Hour, Token: 1}}}
		set, reported, stop := startWatch(t, Source{Read: s.read, Interval: time.Second}, "a", "b")
		set.SetSession("own")
		expect(t, "at the start", reported())
		s.set("a", Lease{Session: "own", Remaining: time.Hour, Token: 2})
		s.set("b", Lease{Session: "third", Remaining: time.Hour, Token: 2})
		time.Sleep(time.Second)
		expect(t, "after a release", reported(), "a")
		time.Sleep(time.Minute)
		expect(t, "later", reported())
		if err := stop(); err != nil {
			t.Error(err)
		}
	})
}

// Without notifications, all names are polled regularly, as long as the set has names.
func TestWatchByPolling(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := &fakeStore{leases: map[string]Lease{"held": {Session: "other", Remaining: time.Hour}}}
		set, reported, stop := startWatch(t, Source{Read: s.read, Interval: time.Second}, "held")
		expect(t, "at the start", reported())
		s.set("held", Lease{Token: 1})
		time.Sleep(time.Second)
		expect(t, "after a release", reported(), "held")
		set.Update(nil, []string{"held"})
		synctest.Wait()
		reads := s.reads
		time.Sleep(time.Hour)
		if s.reads != reads {
			t.Errorf("the watch polled %d times although the set is empty", s.reads-reads)
		}
		if err := stop(); err != nil {
			t.Error(err)
		}
	})
}

// A session in a queue polls less often if others wait before it, or if the lease has been held for long.
func TestIntervalInAQueue(t *testing.T) {
	const second = time.Second
	for _, c := range []struct {
		place         int
		heldFor, took time.Duration
		want          time.Duration
	}{
		{0, 0, 0, second},
		{1, 0, 0, time.Millisecond},
		{5, 0, 0, 5 * time.Millisecond},
		{1, 40 * time.Millisecond, 0, 10 * time.Millisecond},
		{5, 40 * time.Millisecond, 0, 20 * time.Millisecond},
		{5, 40 * time.Millisecond, time.Millisecond, 26 * time.Millisecond},
		{5, 40 * time.Millisecond, 5 * time.Millisecond, 50 * time.Millisecond},
		{1, 30 * second, 0, 50 * time.Millisecond},
		{2, 100 * second, 0, 125 * time.Millisecond},
		{1, time.Hour, 0, second},
		{1, 0, 5 * time.Millisecond, 5 * time.Millisecond},
		{1, 0, time.Minute, second},
	} {
		w := &watch{source: Source{Interval: second, MinInterval: time.Millisecond}}
		leases := []Lease{{Name: "other"}, {Name: "name", Place: c.place, HeldFor: c.heldFor}}
		if got := w.interval(c.took, leases); got != c.want {
			t.Errorf("%+v: the interval is %v", c, got)
		}
	}
}

// Names that join the set again and again do not delay the polls of the others.
func TestJoiningNamesDoNotDelayPolls(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := &fakeStore{leases: map[string]Lease{"held": {Session: "other", Remaining: time.Hour}}}
		set, reported, stop := startWatch(t, Source{Read: s.read, Interval: time.Second}, "held")
		expect(t, "at the start", reported())
		s.set("held", Lease{Token: 1})
		for range 12 {
			time.Sleep(100 * time.Millisecond)
			set.Update([]string{"new"}, []string{"new"})
		}
		if got := reported(); !slices.Contains(got, "held") {
			t.Errorf("reported %v in more than an interval, want held", got)
		}
		if err := stop(); err != nil {
			t.Error(err)
		}
	})
}

// A session that is always about to expire does not make the watch poll without a delay.
func TestWatchDoesNotSpin(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := &fakeStore{leases: map[string]Lease{"held": {Session: "other"}}}
		_, reported, stop := startWatch(t, Source{Read: s.read}, "held")
		time.Sleep(time.Second)
		expect(t, "while the lease is held", reported())
		if s.reads > int(time.Second/minInterval)+1 {
			t.Errorf("the watch polled %d times in a second", s.reads)
		}
		if err := stop(); err != nil {
			t.Error(err)
		}
	})
}

// Watch returns the error of a read, or the error that has ended the notifications.
func TestWatchFails(t *testing.T) {
	broken := errors.New("broken")
	synctest.Test(t, func(t *testing.T) {
		_, _, stop := startWatch(t, Source{Read: (&fakeStore{err: broken}).read}, "name")
		synctest.Wait()
		if err := stop(); err != nil && !errors.Is(err, broken) {
			t.Error(err)
		}
		failed := make(chan error, 1)
		failed <- broken
		set := backend.NewNameSet()
		s := &fakeStore{}
		if err := Watch(t.Context(), Source{Read: s.read, Failed: failed}, set, nil); err != broken {
			t.Errorf("the notifications failed: got %v, want %v", err, broken)
		}
		set.Update([]string{"name"}, nil)
		s.err = broken
		if err := Watch(t.Context(), Source{Read: s.read}, set, nil); err != broken {
			t.Errorf("a read failed: got %v, want %v", err, broken)
		}
	})
}

// A handover is reported only for an observed name, and only once.
func TestObservedHandover(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		first, second := Lease{Session: "a", Token: 1, Remaining: time.Hour}, Lease{Session: "b", Token: 2, Remaining: time.Hour}
		s := &fakeStore{leases: map[string]Lease{"observed": first, "wanted": first}}
		set, reported, stop := startWatch(t, Source{Read: s.read, Interval: time.Second}, "observed", "wanted")
		defer stop()
		expect(t, "at the start", reported())
		set.Observe("observed")
		expect(t, "when it is observed", reported(), "observed")
		s.set("observed", second)
		s.set("wanted", second)
		time.Sleep(time.Minute)
		expect(t, "after the handovers", reported(), "observed")
	})
}
