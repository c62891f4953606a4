package processes_test

import (
	"log/slog"
	"testing"
	"time"

	"github.com/simba-go/simba"
	_ "github.com/simba-go/simba/backend/redis"
	"github.com/simba-go/simba/internal/testkit/servers"
)

func TestRestartOfRedisRefusesNoRequestWithOrLocal(t *testing.T) {
	server, err := servers.Redis()
	servers.Check(t, err)
	defer server.Stop()
	quiet := simba.WithLogger(slog.New(slog.DiscardHandler))
	client, err := simba.Connect(t.Context(), server.URL, simba.WithMigration(), simba.WithLease(3*time.Second), quiet)
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close(t.Context())
	request := func() (isLocal bool) {
		// A try, because a waiter would also be served after the outage.
		permit, err := client.Semaphore("vendor", 100).OrLocal(3).TryAcquire(t.Context())
		if err != nil {
			t.Fatalf("a request has failed: %v", err)
		}
		defer permit.Release(t.Context())
		time.Sleep(20 * time.Millisecond)
		return permit.Token() == 0
	}
	awaitLease := func() {
		for end := time.Now().Add(time.Minute); request(); {
			if time.Now().After(end) {
				t.Fatal("no request gets a permit from the store")
			}
		}
	}
	awaitLease()
	server.Kill()
	for range 10 {
		if !request() {
			t.Error("a request has a permit of a server that is down")
		}
	}
	if err := server.Start(t.Context()); err != nil {
		t.Fatal(err)
	}
	awaitLease()
}
