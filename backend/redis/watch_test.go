package redis

import (
	"errors"
	"testing"
	"time"

	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/backend/internal/drivertest"
	"github.com/simba-go/simba/internal/testkit/proxy"
	"github.com/simba-go/simba/internal/testkit/servers"
)

// The watch reports a free name again after the name has left the set and joined again, because it has a new subscriber.
func TestWatchReportsRejoinedName(t *testing.T) {
	s := testStore(t)
	w := s.StartWatch("name")
	for range 3 {
		w.Await("name")
		w.Set.Update([]string{"name"}, []string{"name"})
	}
	w.Await("name")
}

// The server sends no message when a session expires. The watch inspects the name at that time.
func TestWatchReportsExpiry(t *testing.T) {
	s := testStore(t)
	const lease = time.Second
	session := s.OpenSession(lease)
	s.MustAcquire(session, "name")
	renewed := time.Now()
	s.MustRenew(session)
	w := s.StartWatch("name", "free")
	w.Await("free") // the watch has inspected both names
	w.Await("name")
	if took := time.Since(renewed); took < lease {
		t.Errorf("the watch reported the name %v too early", lease-took)
	}
	if h := s.Holder("name"); h.Held {
		t.Errorf("the watch reported the name while it was held by %+v", h)
	}
}

// openBehindProxy opens a store that connects through a proxy.
func openBehindProxy(tb testing.TB, server *servers.Server, namespace string) (*store, *proxy.Proxy) {
	tb.Helper()
	p := drivertest.NewProxy(tb, server.Addr)
	allowGrants(tb, rawClient(tb, server), namespace)
	return openStore(tb, "redis://"+p.Addr+"?namespace="+namespace), p
}

// Watch returns an error if the server stops answering without closing the connection.
func TestWatchSilentServer(t *testing.T) {
	s, p := openBehindProxy(t, shared.For(t), newNamespace())
	s.pingInterval, s.pingTimeout = 200*time.Millisecond, 2*time.Second
	w := s.StartWatch("free")
	w.Await("free")
	p.Stall()
	expectError(t, w.Wait(), "the subscription has ended", "timeout")
	p.Pass()
}

// Watch keeps running if there are no messages, as long as the server answers pings.
func TestWatchIdle(t *testing.T) {
	s := testStore(t)
	s.pingInterval = 100 * time.Millisecond
	session := s.OpenSession(waitLimit)
	token := s.MustAcquire(session, "name")
	w := s.StartWatch("name", "free")
	w.Await("free")
	c := rawClient(t, shared.For(t))
	before := commandCalls(t, c, "ping")
	drivertest.Eventually(t, "the watch has sent 8 pings", func() bool {
		select {
		case <-w.Ended:
			t.Fatalf("Watch returned %v", w.Wait())
		default:
		}
		return commandCalls(t, c, "ping") >= before+8
	})
	s.MustRelease(session, "name", token)
	w.Await("name")
}

// The watch unsubscribes from names that have left the set, and does not report them.
func TestWatchUnsubscribes(t *testing.T) {
	s := testStore(t)
	session := s.OpenSession(waitLimit)
	names := drivertest.Names(2500)
	w := s.StartWatch(names...)
	w.Await("orders:2499")
	c := rawClient(t, shared.For(t))
	subscriptions := func() int {
		channels, err := c.PubSubChannels(s.Ctx, s.leaseChannel("*")).Result()
		if err != nil {
			t.Fatal(err)
		}
		return len(channels)
	}
	drivertest.Eventually(t, "the watch has subscribed to all names", func() bool { return subscriptions() == len(names) })
	w.Set.Update(nil, names[1:])
	drivertest.Eventually(t, "one subscription is left", func() bool { return subscriptions() == 1 })
	leases := s.MustAcquireAll(session, names[0], names[1])
	for len(w.Reported) > 0 {
		<-w.Reported
	}
	for i := range leases {
		s.MustRelease(session, names[1-i], leases[1-i].Token) // the name that is still in the set comes last
	}
	if got := <-w.Reported; got != names[0] {
		t.Errorf("the watch reported %q", got)
	}
}

// The watch does not report a name that has left the set, even if it is still subscribed to it.
func TestWatchReportsOnlyItsSet(t *testing.T) {
	s := testStore(t)
	session := s.OpenSession(waitLimit)
	leases := s.MustAcquireAll(session, "left", "stayed")
	w := s.StartWatch("left", "stayed", "free")
	w.Await("free")
	// The watch inspects the first three names in any order, but none of them after a name that joins later.
	w.Set.Update([]string{"later"}, nil)
	w.Await("later")
	w.Set.Update(nil, []string{"left"})
	for _, l := range leases {
		s.MustRelease(session, l.Name, l.Token)
	}
	if got := <-w.Reported; got != "stayed" {
		t.Errorf("the watch reported %q", got)
	}
}

// Close makes Watch return ErrClosed, also with an empty set.
func TestCloseEndsWatch(t *testing.T) {
	s := testStore(t)
	w, idle := s.StartWatch("free"), s.StartWatch()
	w.Await("free")
	if err := s.Close(); err != nil {
		t.Fatal(err)
	}
	for _, w := range []*drivertest.Watch{w, idle} {
		if err := w.Wait(); !errors.Is(err, ErrClosed) {
			t.Errorf("got %v", err)
		}
	}
	if err := s.Watch(s.Ctx, w.Set, nil); !errors.Is(err, ErrClosed) {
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
		ended <- s.Watch(s.Ctx, set, func(...string) {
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
