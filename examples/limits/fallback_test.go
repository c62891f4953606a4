package limits

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/simba-go/simba"
	_ "github.com/simba-go/simba/backend/redis"
	"github.com/simba-go/simba/internal/testkit/servers"
	"github.com/simba-go/simba/simbatest"
)

const limit, replicas = 12, 3

var quiet = simba.WithLogger(slog.New(slog.DiscardHandler))

// fleet has a limiter in each replica, for calls that last until the test ends them.
type fleet struct {
	processes []*simbatest.Process
	limiters  []*limiter
	running   atomic.Int64
}

func newFleet(t *testing.T) *fleet {
	f, cluster := &fleet{}, simbatest.New(t)
	for i := range replicas {
		p := cluster.Start(fmt.Sprint("web-", i), quiet)
		f.processes = append(f.processes, p)
		f.limiters = append(f.limiters, newLimiter(p.Client, "vendor", limit, replicas))
	}
	return f
}

// overload sends each replica as many requests as the limit, and returns a function that ends them.
func (f *fleet) overload(t *testing.T) (end func()) {
	ctx, cancel := context.WithCancel(context.Background())
	var requests sync.WaitGroup
	for i := range limit * replicas {
		requests.Go(func() {
			if err := f.limiters[i%replicas].do(ctx, f.call); err != nil && err != errBusy {
				t.Errorf("a request has failed: %v", err)
			}
		})
		time.Sleep(time.Millisecond)
	}
	time.Sleep(time.Second)
	return func() {
		cancel()
		requests.Wait()
		time.Sleep(time.Second)
	}
}

func (f *fleet) call(ctx context.Context) error {
	f.running.Add(1)
	defer f.running.Add(-1)
	<-ctx.Done()
	return nil
}

func (f *fleet) each(change func(*simbatest.Process)) {
	for _, p := range f.processes {
		change(p)
	}
}

func (f *fleet) wantCalls(t *testing.T, when string, want int64) {
	t.Helper()
	if got := f.running.Load(); got != want {
		t.Errorf("%s, the vendor has %d calls, want %d", when, got, want)
	}
}

func TestLimitHoldsBeforeDuringAndAfterAnOutage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFleet(t)
		check := func(when string) {
			end := f.overload(t)
			f.wantCalls(t, when, limit)
			end()
		}
		check("before the outage")
		f.each((*simbatest.Process).Disconnect)
		check("at its start")
		time.Sleep(time.Minute)
		check("without a session")
		f.each((*simbatest.Process).Reconnect)
		time.Sleep(time.Minute)
		check("after the outage")
	})
}

func TestCallsWithAndWithoutPermitsReachTwiceTheLimit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFleet(t)
		defer f.overload(t)()
		f.each((*simbatest.Process).Disconnect)
		defer f.overload(t)()
		time.Sleep(time.Minute)
		f.wantCalls(t, "after the permits were lost", 2*limit)
	})
}

func TestCallThatHasLostItsPermitIsNotCounted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFleet(t)
		defer f.overload(t)()
		f.each((*simbatest.Process).Disconnect)
		defer f.overload(t)()
		time.Sleep(time.Minute)
		f.each((*simbatest.Process).Reconnect)
		time.Sleep(time.Minute)
		defer f.overload(t)()
		f.wantCalls(t, "with calls that outlast the whole outage", 3*limit)
	})
}

func TestOnlyAFailureOfTheStoreFallsBack(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		client := simbatest.New(t).Start("web").Client
		work := func(context.Context) error { return errors.New("the work has run") }
		gone, hangUp := context.WithCancel(t.Context())
		hangUp()
		if err := newLimiter(client, "vendor", limit, replicas).do(gone, work); !errors.Is(err, context.Canceled) {
			t.Errorf("after the caller has hung up: got %v, want the error of its context", err)
		}
		err := newLimiter(client, "a vendor", limit, replicas).do(t.Context(), work)
		if _, ok := errors.AsType[*simba.NameError](err); !ok {
			t.Errorf("with an invalid name: got %v, want a *NameError", err)
		}
	})
}

func TestRestartOfRedisRefusesNoRequest(t *testing.T) {
	server, err := servers.Redis()
	servers.Check(t, err)
	defer server.Stop()
	client, err := simba.Connect(t.Context(), server.URL, simba.WithMigration(), simba.WithLease(3*time.Second), quiet)
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close(t.Context())
	l := newLimiter(client, "vendor", limit, replicas)
	request := func() (hasPermit bool) {
		err := l.do(t.Context(), func(context.Context) error {
			hasPermit = len(l.local) == 0
			time.Sleep(20 * time.Millisecond)
			return nil
		})
		if err != nil {
			t.Fatalf("a request has failed: %v", err)
		}
		return hasPermit
	}
	awaitPermit := func() {
		for end := time.Now().Add(time.Minute); !request(); {
			if time.Now().After(end) {
				t.Fatal("no request gets a permit")
			}
		}
	}
	awaitPermit()
	server.Kill()
	for range 10 {
		if request() {
			t.Error("a request has a permit of a server that is down")
		}
	}
	if err := server.Start(t.Context()); err != nil {
		t.Fatal(err)
	}
	awaitPermit()
}
