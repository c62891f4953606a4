package stores

import (
	"context"
	"encoding/json"
	"reflect"
	"testing"
	"testing/synctest"
	"time"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/backend/memory"
	"github.com/simba-go/simba/internal/testkit/testclock"
	"github.com/simba-go/simba/internal/testkit/teststore"
)

// unwritable returns a store whose user may not use sessions.
func unwritable(t *testing.T, store backend.Store) backend.Store {
	return teststore.Observe(store, func(msg actor.Message) {
		switch msg.(type) {
		case *backend.OpenRequest, *backend.RenewRequest, *backend.CloseRequest:
			t.Errorf("the store got a %T", msg)
		}
	})
}

func TestReadOnlyClientIsNotified(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, clock := t.Context(), testclock.New(t)
		store := memory.New(memory.WithClock(clock))
		open := func(s simba.Store) *simba.Client {
			c, err := simba.Open(ctx, s, simba.WithClock(clock))
			if err != nil {
				t.Fatal(err)
			}
			t.Cleanup(func() { c.Close(context.Background()) })
			return c
		}
		lock, err := open(store).Lock(ctx, "x")
		if err != nil {
			t.Fatal(err)
		}
		const held = time.Minute + time.Millisecond // several leases, and between two polls
		began := time.Now()
		time.AfterFunc(held, func() { lock.Release(ctx) })
		for h, err := range open(ReadOnly(unwritable(t, store))).Observe(ctx, "x") {
			if err != nil {
				t.Fatal(err)
			}
			if !h.Held {
				break
			}
		}
		if got := time.Since(began); got != held {
			t.Errorf("the name was free after %v, want %v", got, held)
		}
	})
}

// recorder is a store and a context. It lists the messages that it gets in each role.
type recorder struct {
	backend.Store
	actor.Context
	passed, sent []actor.Message
}

func (r *recorder) Behavior() actor.Behavior {
	return actor.BehaviorFunc(func(_ actor.Context, msg actor.Message) {
		if m, ok := msg.(*backend.WatchRequest); ok {
			msg = *m
		}
		r.passed = append(r.passed, msg)
	})
}

func (r *recorder) Send(_ actor.Ref, msg actor.Message) { r.sent = append(r.sent, msg) }

// The store does not know the session, so it must not see it in a request either.
func TestReadOnlySessionExistsOnlyInTheProcess(t *testing.T) {
	r := &recorder{}
	b := ReadOnly(r).Behavior()
	watch := &backend.WatchRequest{Session: "read-only-1", Add: []string{"x"}}
	for _, msg := range []actor.Message{
		&backend.OpenRequest{Call: backend.Call{ID: 1}, Lease: time.Minute}, &backend.RenewRequest{Call: backend.Call{ID: 2}}, watch,
		&backend.CloseRequest{Call: backend.Call{ID: 3}}, &backend.OpenRequest{Call: backend.Call{ID: 4}, Lease: time.Hour}, actor.Stopping{},
	} {
		b.Receive(r, msg)
	}
	want := &recorder{passed: []actor.Message{backend.WatchRequest{Add: []string{"x"}}, actor.Stopping{}}, sent: []actor.Message{
		&backend.OpenAnswer{ID: 1, Grant: backend.Grant{Session: "read-only-1", Remaining: time.Minute}},
		&backend.RenewAnswer{ID: 2, Renewal: backend.Renewal{Remaining: time.Minute}},
		&backend.CloseAnswer{ID: 3},
		&backend.OpenAnswer{ID: 4, Grant: backend.Grant{Session: "read-only-2", Remaining: time.Hour}},
	}}
	if !reflect.DeepEqual(r, want) || watch.Session == "" {
		got, _ := json.Marshal([][]actor.Message{r.passed, r.sent, {watch}})
		t.Errorf("the requests to the store, the answers and the original request are %s", got)
	}
}
