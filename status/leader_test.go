package status_test

import (
	"context"
	"fmt"
	"log"
	"log/slog"
	"net/http"
	"net/http/httptest"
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

// A load balancer that checks /leader sends its requests to the leader only.
func ExampleLeader() {
	ctx := context.Background()
	client, err := simba.Open(ctx, memory.New())
	if err != nil {
		log.Fatal(err)
	}
	defer client.Close(ctx)

	mux := http.NewServeMux()
	mux.Handle("/leader", status.Leader(client, "api"))
	check := func() {
		w := httptest.NewRecorder()
		mux.ServeHTTP(w, httptest.NewRequest(http.MethodGet, "/leader", nil))
		fmt.Print(w.Code, " ", w.Body)
	}

	check()
	elected := make(chan struct{}, 1)
	_, err = client.Run("api", func(ctx context.Context, _ *simba.Term) error {
		elected <- struct{}{}
		<-ctx.Done()
		return nil
	})
	if err != nil {
		log.Fatal(err)
	}
	<-elected
	check()
	// Output:
	// 503 not the leader of "api"
	// 200 ok
}

const notLeader = `not the leader of "x"`

func TestLeaderFailsWhenAHandoverBegins(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cluster := simbatest.New(t)
		a := cluster.Start("a")
		b := cluster.Start("b")
		finish := make(chan struct{})
		for _, c := range []*simba.Client{a.Client, b.Client} {
			_, err := c.Schedule("x", simba.Every(time.Hour), func(context.Context, *simba.Term) error {
				<-finish
				return nil
			}, simba.Drain(time.Hour))
			if err != nil {
				t.Fatal(err)
			}
			time.Sleep(time.Second)
		}
		first := status.Leader(a.Client, "x")
		second := status.Leader(b.Client, "x")
		expectProbe(t, first, "")
		expectProbe(t, second, notLeader)
		expectProbe(t, status.Leader(a.Client, "y"), `not the leader of "y"`)

		go a.Close(t.Context())
		synctest.Wait()
		expectProbe(t, first, notLeader)
		expectProbe(t, second, notLeader)

		close(finish)
		time.Sleep(time.Minute)
		expectProbe(t, first, notLeader)
		expectProbe(t, second, "")
	})
}

func TestLeaderFailsAtTheDeadlineEvenIfTheEngineHangs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		clock := testclock.New(t)
		hangsFrom := time.Now().Add(time.Second)
		blocked := make(chan struct{})
		store := teststore.Observe(memory.New(memory.WithClock(clock)), func(actor.Message) {
			if time.Now().After(hangsFrom) {
				<-blocked
			}
		})
		c, err := simba.Open(t.Context(), store, simba.WithClock(clock), simba.WithLogger(slog.New(slog.DiscardHandler)))
		if err != nil {
			t.Fatal(err)
		}
		defer c.Close(t.Context())
		defer close(blocked)
		e, err := c.Run("x", untilDone)
		if err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Second)
		time.Sleep(e.Term().Remaining() - time.Millisecond)
		expectProbe(t, status.Leader(c, "x"), "")
		time.Sleep(time.Millisecond)
		expectProbe(t, status.Leader(c, "x"), notLeader)
	})
}
