package nats_test

import (
	"errors"
	"strings"
	"testing"
	"time"

	natsclient "github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/backend/internal/drivertest"
	"github.com/simba-go/simba/backend/nats"
)

func TestBucketsThatLoseRecordsAreNotDurable(t *testing.T) {
	t.Parallel()
	ctx := drivertest.Context(t)
	address := startServer(t, t.TempDir(), -1).Addr().String()
	conn := must(natsclient.Connect(address))
	defer conn.Close()
	for _, tt := range []struct {
		bucket  string
		config  jetstream.StreamConfig
		setting string // in the refusal; empty if there is none
	}{
		{bucket: "file"},
		{"memory", jetstream.StreamConfig{Storage: jetstream.MemoryStorage}, "storage: memory"},
		{"async", jetstream.StreamConfig{PersistMode: jetstream.AsyncPersistMode}, "persist_mode: async"},
	} {
		tt.config.Name, tt.config.Subjects = "KV_"+tt.bucket, []string{"$KV." + tt.bucket + ".>"}
		tt.config.MaxMsgsPerSubject = 1
		must(must(jetstream.New(conn)).CreateStream(ctx, tt.config))
		for parameter, refused := range map[string]bool{"": tt.setting != "", "&durability=optional": false} {
			store := must(nats.Open(ctx, "nats://"+address+"/?bucket="+tt.bucket+parameter))
			defer store.Close()
			grant := must(store.Open(ctx, time.Hour, ""))
			renewal := must(store.Renew(ctx, grant.Session, 0, false))
			for _, err := range []error{grant.NotDurable, renewal.NotDurable} {
				if errors.Is(err, backend.ErrNotDurable) != refused || refused && !strings.Contains(err.Error(), tt.setting) {
					t.Errorf("%s%s: got %v", tt.bucket, parameter, err)
				}
			}
		}
	}
	if _, err := nats.Open(ctx, "nats://"+address+"/?durability=no"); !errors.Is(err, backend.ErrURL) {
		t.Errorf("an invalid value: %v", err)
	}
}
