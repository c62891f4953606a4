package redis

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/internal/proxy"
	"github.com/simba-go/simba/internal/servers"
)

// testWatch is a running call of Watch.
type testWatch struct {
	tb      testing.TB
	set     *backend.NameSet
	vacated chan string
	ended   chan error
	cancel  context.CancelFunc
}

func (s *store) startWatch(names ...string) *testWatch {
	ctx, cancel := context.WithCancel(s.ctx)
	w := &testWatch{s.tb, backend.NewNameSet(), make(chan string, 100_000), make(chan error, 1), cancel}
	w.set.Update(names, nil)
	go func() {
		w.ended <- s.Watch(ctx, w.set, func(names ...string) {
			for _, name := range names {
				w.vacated <- name
			}
		})
	}()
	s.tb.Cleanup(func() {
		cancel()
		<-w.ended
	})
	return w
}

// awaitError waits until Watch returns without being cancelled, and returns its error.
func (w *testWatch) awaitError() error {
	w.tb.Helper()
	select {
	case err := <-w.ended:
		w.ended <- nil // for the cleanup
		return err
	case <-time.After(waitLimit):
		w.tb.Fatal("Watch did not return")
		return nil
	}
}

func (w *testWatch) awaitVacant(name string) {
	w.tb.Helper()
	for {
		select {
		case got := <-w.vacated:
			if got == name {
				return
			}
		case <-time.After(waitLimit):
			w.tb.Fatalf("the watch did not report %q", name)
		}
	}
}

// The watch reports a free name again after the name has left the set and joined again, because it has a new subscriber.
func TestWatchReportsRejoinedName(t *testing.T) {
	s := testStore(t)
	w := s.startWatch("name")
	for range 3 {
		w.awaitVacant("name")
		w.set.Update([]string{"name"}, []string{"name"})
	}
	w.awaitVacant("name")
}

// The server sends no message when a session expires. The watch inspects the name at that time.
func TestWatchReportsExpiry(t *testing.T) {
	s := testStore(t)
	const lease = time.Second
	session := s.mustOpen(lease)
	s.mustAcquire(session, "name")
	renewed := time.Now()
	s.mustRenew(session)
	w := s.startWatch("name", "free")
	w.awaitVacant("free") // the watch has inspected both names
	w.awaitVacant("name")
	if took := time.Since(renewed); took < lease {
		t.Errorf("the watch reported the name %v too early", lease-took)
	}
	if h := s.holder("name"); h.Held {
		t.Errorf("the watch reported the name while it was held by %+v", h)
	}
}

// openBehindProxy opens a store that connects through a proxy.
func openBehindProxy(tb testing.TB, server *servers.Server, namespace string) (*store, *proxy.Proxy) {
	tb.Helper()
	p, err := proxy.New(server.Addr)
	if err != nil {
		tb.Fatal(err)
	}
	tb.Cleanup(func() {
		if err := p.Close(); err != nil {
			tb.Error(err)
		}
	})
	allowGrants(tb, rawClient(tb, server), namespace)
	return openStore(tb, "redis://"+p.Addr+"?namespace="+namespace), p
}

// keepWatching calls Watch again whenever it returns, as backend.Serve does.
func (s *store) keepWatching(names ...string) *testWatch {
	ctx, cancel := context.WithCancel(s.ctx)
	w := &testWatch{s.tb, backend.NewNameSet(), make(chan string, 100_000), make(chan error, 1), cancel}
	w.set.Update(names, nil)
	go func() {
		for ctx.Err() == nil {
			s.Watch(ctx, w.set, func(names ...string) {
				for _, name := range names {
					w.vacated <- name
				}
			})
			select {
			case <-ctx.Done():
			case <-time.After(10 * time.Millisecond):
			}
		}
		w.ended <- nil
	}()
	s.tb.Cleanup(func() {
		cancel()
		<-w.ended
	})
	return w
}

// Watch returns an error if the server stops answering without closing the connection.
func TestWatchSilentServer(t *testing.T) {
	s, p := openBehindProxy(t, shared.For(t), newNamespace())
	s.pingInterval, s.pingTimeout = 200*time.Millisecond, 2*time.Second
	w := s.startWatch("free")
	w.awaitVacant("free")
	p.Stall()
	expectError(t, w.awaitError(), "the subscription has ended", "timeout")
	p.Pass()
}

// Watch keeps running if there are no messages, as long as the server answers pings.
func TestWatchIdle(t *testing.T) {
	s := testStore(t)
	s.pingInterval = 100 * time.Millisecond
	session := s.mustOpen(waitLimit)
	token := s.mustAcquire(session, "name")
	w := s.startWatch("name", "free")
	w.awaitVacant("free")
	c := rawClient(t, shared.For(t))
	before := commandCalls(t, c, "ping")
	eventually(t, "the watch has sent 8 pings", func() bool {
		if len(w.ended) > 0 {
			t.Fatalf("Watch returned %v", w.awaitError())
		}
		return commandCalls(t, c, "ping") >= before+8
	})
	s.mustRelease(session, "name", token)
	w.awaitVacant("name")
}

// The watch unsubscribes from names that have left the set, and does not report them.
func TestWatchUnsubscribes(t *testing.T) {
	s := testStore(t)
	session := s.mustOpen(waitLimit)
	names := testNames(2500)
	w := s.startWatch(names...)
	w.awaitVacant("orders:2499")
	c := rawClient(t, shared.For(t))
	subscriptions := func() int {
		channels, err := c.PubSubChannels(s.ctx, s.leaseChannel("*")).Result()
		if err != nil {
			t.Fatal(err)
		}
		return len(channels)
	}
	eventually(t, "the watch has subscribed to all names", func() bool { return subscriptions() == len(names) })
	w.set.Update(nil, names[1:])
	eventually(t, "one subscription is left", func() bool { return subscriptions() == 1 })
	leases := s.mustAcquireAll(session, names[0], names[1])
	for len(w.vacated) > 0 {
		<-w.vacated
	}
	for i := range leases {
		s.mustRelease(session, names[1-i], leases[1-i].Token) // the name that is still in the set comes last
	}
	if got := <-w.vacated; got != names[0] {
		t.Errorf("the watch reported %q", got)
	}
}

// The watch does not report a name that has left the set, even if it is still subscribed to it.
func TestWatchReportsOnlyItsSet(t *testing.T) {
	s := testStore(t)
	session := s.mustOpen(waitLimit)
	leases := s.mustAcquireAll(session, "left", "stayed")
	w := s.startWatch("left", "stayed", "free")
	w.awaitVacant("free")
	// The watch inspects the first three names in any order, but none of them after a name that joins later.
	w.set.Update([]string{"later"}, nil)
	w.awaitVacant("later")
	w.set.Update(nil, []string{"left"})
	for _, l := range leases {
		s.mustRelease(session, l.Name, l.Token)
	}
	if got := <-w.vacated; got != "stayed" {
		t.Errorf("the watch reported %q", got)
	}
}

// Close makes Watch return ErrClosed, also with an empty set.
func TestCloseEndsWatch(t *testing.T) {
	s := testStore(t)
	w, idle := s.startWatch("free"), s.startWatch()
	w.awaitVacant("free")
	if err := s.Close(); err != nil {
		t.Fatal(err)
	}
	for _, w := range []*testWatch{w, idle} {
		if err := w.awaitError(); !errors.Is(err, ErrClosed) {
			t.Errorf("got %v", err)
		}
	}
	if err := s.Watch(s.ctx, w.set, nil); !errors.Is(err, ErrClosed) {
		t.Errorf("after Close, Watch returned %v", err)
	}
}

// Close waits for a running call of the function vacated.
func TestCloseWaitsForWatch(t *testing.T) {
	s := testStore(t)
	started, finish := make(chan struct{}), make(chan struct{})
	set := backend.NewNameSet()
	set.Update([]string{"free"}, nil)
	ended := make(chan error, 1)
	go func() {
		ended <- s.Watch(s.ctx, set, func(...string) {
			close(started)
			<-finish
		})
	}()
	<-started
	closed := make(chan error, 1)
	go func() { closed <- s.Close() }()
	select {
	case <-closed:
		t.Error("Close did not wait")
		closed <- nil
	case <-time.After(50 * time.Millisecond): // this cannot fail on a slow machine
	}
	close(finish)
	if err := <-closed; err != nil {
		t.Error(err)
	}
	if err := <-ended; !errors.Is(err, ErrClosed) {
		t.Errorf("Watch returned %v", err)
	}
}
