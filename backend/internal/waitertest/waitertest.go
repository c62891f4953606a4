// Package waitertest checks on a real server that a free name promptly reaches a waiting process,
// whichever of its calls were cancelled or arrive late. props_test checks the same in the simulator.
//
// It is not part of drivertest, because it needs the whole client.
package waitertest

import (
	"context"
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/backend/internal/drivertest"
	"github.com/simba-go/simba/internal/testkit/proxy"
	"github.com/simba-go/simba/internal/testkit/testseed"
)

// Store is a store that a test closes.
type Store interface {
	simba.Store
	// Close closes the connections.
	Close() error
}

// Lease is the lease that the store must grant. It is so long that no retry or renewal comes within
// [drivertest.Timeout]. So "promptly" needs no bound that a busy machine could miss.
const Lease = 10 * time.Minute

const rounds = 20

// Run checks drawn sequences of calls. url is that of an empty store, whose server is at addr.
func Run[S Store](t *testing.T, url, addr string, open func(ctx context.Context, url string) (S, error)) {
	connect := func(t *testing.T, through string) *simba.Client {
		store, err := open(drivertest.Context(t), strings.Replace(url, addr, through, 1))
		must(t, err)
		t.Cleanup(func() { must(t, store.Close()) })
		c, err := simba.Open(drivertest.Context(t), store, simba.WithLease(Lease), simba.WithLogger(slog.New(slog.DiscardHandler)))
		must(t, err)
		t.Cleanup(func() { must(t, c.Close(context.Background())) })
		return c
	}
	holder := connect(t, addr)
	for i := 0; i < rounds && !t.Failed(); i++ {
		t.Run(fmt.Sprint(i), func(t *testing.T) {
			p := drivertest.NewProxy(t, addr)
			ctx, cancel := context.WithTimeout(t.Context(), drivertest.Timeout)
			defer cancel()
			r := round{
				T: t, ctx: ctx, random: testseed.New(t.Name()), name: fmt.Sprint("wanted-", i),
				proxy: p, holder: holder, waiter: connect(t, p.Addr),
			}
			r.run()
		})
	}
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// round has a new waiter, because the watches of earlier rounds could hide a fault.
type round struct {
	*testing.T
	ctx            context.Context
	random         testseed.Rand
	name           string
	proxy          *proxy.Proxy // in front of the waiter
	holder, waiter *simba.Client
}

func (r *round) run() {
	lock, err := r.holder.Lock(r.ctx, r.name)
	must(r.T, err)
	var late []*proxy.Hold
	for range 1 + r.random.IntN(2) {
		late = append(late, r.cancelOnItsWay(r.draw("TryLock", "TryLock", "Lock", "LockAll")))
	}
	method, acquired := r.draw("Lock", "Lock", "Lock", "LockAll"), make(chan error, 1)
	r.Logf("%s waits", method)
	go func() { acquired <- r.call(r.ctx, method) }()
	for _, i := range r.random.Perm(len(late)) {
		r.pause()
		r.Logf("request %d arrives", i+1)
		late[i].Release()
		r.await(late[i].Answered)
	}
	r.pause()
	must(r.T, lock.Release(r.ctx))
	released := time.Now()
	if err := <-acquired; err != nil {
		r.Fatalf("seed %d: the name has been free for %v: %v", testseed.Seed(), time.Since(released), err)
	}
	r.Logf("acquired after %v", time.Since(released))
}

// cancelOnItsWay cancels a call of the waiter while the proxy holds its request.
func (r *round) cancelOnItsWay(method string) *proxy.Hold {
	hold := r.proxy.HoldNextRequest(r.name)
	r.Cleanup(hold.Release)
	ctx, cancel := context.WithCancel(r.ctx)
	defer cancel()
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		for ctx.Err() == nil { // TryLock sends nothing until the last call has left the name
			if r.call(ctx, method) == nil {
				r.Error("the name has two holders")
			}
		}
	}()
	r.await(hold.Caught)
	cancel()
	<-ended
	r.Logf("%s is cancelled", method)
	if r.random.IntN(3) == 0 {
		r.Log("its connection breaks")
		hold.Disconnect()
	}
	return hold
}

func (r *round) call(ctx context.Context, method string) (err error) {
	switch method {
	case "TryLock":
		_, err = r.waiter.TryLock(ctx, r.name)
	case "Lock":
		_, err = r.waiter.Lock(ctx, r.name)
	case "LockAll":
		_, err = r.waiter.LockAll(ctx, r.name, "with-"+r.name)
	}
	return err
}

func (r *round) draw(methods ...string) string { return methods[r.random.IntN(len(methods))] }

// pause varies the order of events. It is short, so that the holder's lock counts as brief.
func (r *round) pause() { time.Sleep(time.Duration(r.random.IntN(120)) * time.Millisecond) }

func (r *round) await(event <-chan struct{}) {
	r.Helper()
	select {
	case <-event:
	case <-r.ctx.Done():
		r.Fatal("the proxy has seen no request or no answer")
	}
}
