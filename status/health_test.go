package status_test

import (
	"log/slog"
	"net/http"
	"testing"
	"testing/synctest"
	"time"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/backend/memory"
	"github.com/simba-go/simba/internal/testkit/testclock"
	"github.com/simba-go/simba/internal/testkit/teststore"
	"github.com/simba-go/simba/simbatest"
	"github.com/simba-go/simba/status"
)

// expectProbe checks the answer of a probe. An empty reason means that it succeeds.
func expectProbe(t *testing.T, h http.Handler, reason string) {
	t.Helper()
	w := get(h, "/")
	code, body := http.StatusOK, "ok\n"
	if reason != "" {
		code, body = http.StatusServiceUnavailable, reason+"\n"
	}
	if w.Code != code || w.Body.String() != body {
		t.Errorf("%d %q, want %d %q", w.Code, w.Body, code, body)
	}
}

// A follower is ready. While the store is unavailable, processes are unready after a lease, but live.
func TestHealthWithoutStore(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cluster := simbatest.New(t)
		leader, follower := cluster.Start("a"), cluster.Start("b")
		leader.Run("x", untilDone)
		leader.AwaitTerm("x")
		follower.Run("x", untilDone)
		live, ready := status.Live(follower.Client), status.Ready(follower.Client)
		expectProbe(t, live, "")
		expectProbe(t, ready, "")
		follower.Disconnect()
		time.Sleep(8 * time.Second)
		expectProbe(t, ready, "")
		time.Sleep(time.Hour)
		expectProbe(t, live, "")
		expectProbe(t, ready, "no session at the store: the store did not answer in time")
		follower.Reconnect()
		time.Sleep(time.Minute)
		expectProbe(t, ready, "")
		if err := follower.Close(t.Context()); err != nil {
			t.Fatal(err)
		}
		expectProbe(t, live, "the client is closed")
		expectProbe(t, ready, "the client is closed")
	})
}

// A restart helps if the engine hangs.
func TestHealthWhileEngineHangs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		clock := testclock.New(t)
		hangsFrom, blocked := time.Now().Add(time.Minute), make(chan struct{})
		store := teststore.Observe(memory.New(memory.WithClock(clock)), func(actor.Message) {
			if time.Now().After(hangsFrom) {
				<-blocked
			}
		})
		c, err := simba.Open(t.Context(), store, simba.WithClock(clock), simba.WithLogger(slog.New(slog.DiscardHandler)))
		if err != nil {
			t.Fatal(err)
		}
		live, ready := status.Live(c), status.Ready(c)
		expectProbe(t, live, "")
		time.Sleep(time.Hour)
		const reason = "the client's engine hangs: the session has ended, and the client has not noticed"
		expectProbe(t, live, reason)
		expectProbe(t, ready, reason)
		expect(t, get(status.Page(c), "/").Body.String(), "Session lost This process leads nothing: "+reason)
		close(blocked)
		time.Sleep(time.Minute)
		expectProbe(t, live, "")
		if err := c.Close(t.Context()); err != nil {
			t.Fatal(err)
		}
	})
}
