//go:build unix

package processes_test

import (
	"context"
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/backend/redis"
	"github.com/simba-go/simba/internal/testkit/servers"
	"github.com/simba-go/simba/internal/testkit/testprocess"
)

// A server that is new to a namespace grants no lease for a while. Errors and the log say so, and for how long. After
// MigrateNew, which declares the namespace new, the first attempt succeeds.
func TestFirstLockOnRedis(t *testing.T) {
	server, err := servers.Redis()
	servers.Check(t, err)
	defer server.Stop()
	store, err := redis.Open(t.Context(), server.URL)
	if err != nil {
		t.Fatal(err)
	}
	defer store.Close()
	logs, err := os.Create(filepath.Join(t.TempDir(), "log"))
	if err != nil {
		t.Fatal(err)
	}
	defer logs.Close()
	client, err := simba.Open(t.Context(), store, simba.WithLease(time.Minute), simba.WithLogger(slog.New(slog.NewTextHandler(logs, nil))))
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close(context.Background())
	withheld := func(err error) bool {
		var refusal *backend.WithheldError
		return errors.As(err, &refusal) && refusal.For > time.Second && refusal.For <= time.Minute && errors.Is(err, simba.ErrNotAcquired)
	}
	if _, err = client.TryLock(t.Context(), "name"); !withheld(err) {
		t.Errorf("TryLock returned %v", err)
	}
	testprocess.Eventually(t, "a message that the store grants no lease yet", func() bool {
		text, err := os.ReadFile(logs.Name())
		return err == nil && strings.Contains(string(text), "grants no lease yet")
	})
	err = nil
	for timeout := 10 * time.Millisecond; !withheld(err); timeout *= 2 { // the first may be too short for an answer
		ctx, cancel := context.WithTimeout(t.Context(), timeout)
		_, err = client.Lock(ctx, "name")
		cancel()
		if timeout > 10*time.Second {
			t.Fatalf("Lock returned %v", err)
		}
	}
	if err := store.MigrateNew(t.Context()); err != nil {
		t.Fatal(err)
	}
	if _, err := client.TryLock(t.Context(), "name"); err != nil {
		t.Error(err)
	}
}
