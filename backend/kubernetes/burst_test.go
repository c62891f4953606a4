package kubernetes_test

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/simba-go/simba/backend/internal/drivertest"
	"github.com/simba-go/simba/backend/kubernetes"
)

// stallingServer never answers requests for names that contain "stalled".
type stallingServer struct {
	kv                   kubernetes.NotifyingKV
	stalled, connections atomic.Int32
}

func newStallingServer(t *testing.T) *stallingServer {
	s, api := new(stallingServer), newAPIServer()
	api.refuse = func(_ http.ResponseWriter, r *http.Request) bool {
		if !strings.Contains(r.URL.Path, "stalled") {
			return false
		}
		s.stalled.Add(1)
		<-r.Context().Done()
		return true
	}
	server := httptest.NewUnstartedServer(api)
	server.Config.ConnState = func(_ net.Conn, state http.ConnState) {
		if state == http.StateNew {
			s.connections.Add(1)
		}
	}
	server.Start()
	t.Cleanup(server.Close)
	s.kv = openRecords(t, kubernetes.Options{Namespace: "test", Server: server.URL})
	return s
}

func TestBurstOpensFewConnectionsAndLetsRenewalsPass(t *testing.T) {
	s := newStallingServer(t)
	ctx, cancel := context.WithCancel(t.Context())
	var burst sync.WaitGroup
	defer burst.Wait()
	defer cancel()
	for i := range 300 {
		burst.Go(func() { s.kv.Get(ctx, fmt.Sprint("lease/stalled", i)) })
	}
	drivertest.Eventually(t, "the burst has reached the server", func() bool { return s.stalled.Load() >= 32 })
	version := ""
	for range 10 {
		var err error
		if version, err = s.kv.Put(t.Context(), "session/ID", []byte("{}"), version); err != nil {
			t.Fatal(err)
		}
	}
	if got := s.stalled.Load(); got != 32 {
		t.Errorf("%d requests of the burst are in flight, want 32", got)
	}
}

func TestSlowRequestLeavesWorkingConnectionsOpen(t *testing.T) {
	s := newStallingServer(t)
	ctx, giveUp := context.WithCancel(t.Context())
	ended := make(chan error)
	go func() {
		_, err := s.kv.Get(ctx, "lease/stalled")
		ended <- err
	}()
	drivertest.Eventually(t, "the request has reached the server", func() bool { return s.stalled.Load() == 1 })
	_, before := s.kv.Get(t.Context(), "lease/a")
	giveUp()
	slow := <-ended
	_, after := s.kv.Get(t.Context(), "lease/a")
	if err := errors.Join(before, after); err != nil || !errors.Is(slow, context.Canceled) {
		t.Fatalf("the slow request has returned %v, and the others %v", slow, err)
	}
	if got := s.connections.Load(); got != 2 {
		t.Errorf("the client has opened %d connections, want 2", got)
	}
}
