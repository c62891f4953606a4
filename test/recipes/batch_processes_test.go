//go:build unix

package recipes_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"os/signal"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/backend"
	_ "github.com/simba-go/simba/backend/postgres"
	"github.com/simba-go/simba/backend/registry"
	"github.com/simba-go/simba/internal/testkit/servers"
	"github.com/simba-go/simba/internal/testkit/testprocess"
)

// batchStoreVariable has the URL of the store. If it is set, the test runs as a replica.
const batchStoreVariable = "SIMBA_TEST_BATCH_STORE"

// Each deployment sends SIGTERM in the middle of an invoice, to the process that has the batch.
func TestABatchSurvivesTwelveDeployments(t *testing.T) {
	useManyCustomers(t)
	if url := os.Getenv(batchStoreVariable); url != "" {
		serveBatch(t, url)
		return
	}
	server, err := servers.Postgres()
	servers.Check(t, err)
	t.Cleanup(func() { server.Stop() })
	_, err = registry.Migrate(t.Context(), server.URL, backend.MigrateOptions{New: true})
	check(t, err)
	start := func() *testprocess.Process {
		return testprocess.Start(t, testprocess.Self(batchStoreVariable+"="+server.URL, "-test.run=^"+t.Name()+"$"))
	}
	sent := map[string]int{}
	leader := start()
	sent[leader.SkipTo("sending ")]++
	for range 12 {
		next := start()
		for range 10 {
			leader.Send("accepted")
			sent[leader.SkipTo("sending ")]++
		}
		leader.Signal(syscall.SIGTERM)
		testprocess.Eventually(t, "the drain", func() bool {
			return strings.Contains(leader.Stderr.String(), "the handover waits for a run")
		})
		leader.Send("accepted")
		if rest := leader.Rest(); strings.Contains(rest, "sending") {
			t.Fatalf("the run has begun a further invoice in its drain: %s", rest)
		}
		check(t, leader.Wait())
		leader = next
		sent[leader.SkipTo("sending ")]++
	}
	for len(sent) < batchSize {
		leader.Send("accepted")
		sent[leader.SkipTo("sending ")]++
	}
	for key, times := range sent {
		if times > 1 {
			t.Errorf("%s was sent %d times", key, times)
		}
	}
}

// serveBatch is a replica. It prints each invoice, and waits for the answer on its input.
func serveBatch(t *testing.T, url string) {
	ctx, stop := signal.NotifyContext(t.Context(), syscall.SIGTERM)
	defer stop()
	store, err := registry.Open(ctx, url)
	check(t, err)
	defer store.Close()
	client, err := simba.Open(ctx, store, simba.WithLogger(slog.Default()), simba.WithLease(time.Minute))
	check(t, err)
	_, err = client.Schedule("invoices", simba.Rate(24*time.Hour), invoiceEach(client, func(ctx context.Context, key string) error {
		fmt.Println("sending", key)
		_, err := fmt.Scanln(new(string))
		return errors.Join(err, ctx.Err())
	}), simba.Reliable())
	check(t, err)
	<-ctx.Done()
	check(t, client.Close(ctx))
}
