package nats_test

import (
	"errors"
	"fmt"
	"testing"
	"time"

	natsgo "github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/backend/cas"
	"github.com/simba-go/simba/backend/internal/drivertest"
)

// Kept keys fill a bucket, their process ends, and they expire. The next process makes room.
func TestFullBucketFreesItself(t *testing.T) {
	t.Parallel()
	single, replicated := startServer(t, t.TempDir(), -1).Addr().String(), startCluster(t).addresses()
	limitBytes := func(c *jetstream.StreamConfig, s jetstream.StreamState) { c.MaxBytes = int64(s.Bytes) }
	limitMessages := func(c *jetstream.StreamConfig, s jetstream.StreamState) { c.MaxMsgs = int64(s.Msgs) }
	for name, c := range map[string]struct {
		address  string
		replicas int
		limit    func(*jetstream.StreamConfig, jetstream.StreamState)
	}{
		"bytes":                  {single, 1, limitBytes},
		"bytes with replicas":    {replicated, 3, limitBytes},
		"messages with replicas": {replicated, 3, limitMessages},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			ctx, bucket := drivertest.Context(t), fmt.Sprint("full-", buckets.Add(1))
			url := fmt.Sprintf("nats://%s/?bucket=%s&replicas=%d", c.address, bucket, c.replicas)
			earlier, later := openStore(t, url), openStore(t, url)
			client := drivertest.NewClient(t, earlier)
			session := client.OpenSession(time.Hour)
			note := backend.Note{Version: 1, Text: "done 1790000000000 web-7d9c6b5f4-x2k8q-12345"}
			var writes []backend.NoteWrite
			for _, l := range client.MustAcquireMany(session, 40) {
				writes = append(writes, backend.NoteWrite{Lease: l, Note: note, Lifetime: 3 * time.Second})
			}
			writes[0].Lifetime = time.Hour
			must(earlier.WriteNotes(ctx, session, writes))
			client.MustClose(session)
			earlier.Close()

			conn := must(natsgo.Connect(c.address))
			defer conn.Close()
			js := must(jetstream.New(conn))
			info := must(js.Stream(ctx, "KV_"+bucket)).CachedInfo()
			c.limit(&info.Config, info.State)
			must(js.UpdateStream(ctx, info.Config))
			if _, err := js.Publish(ctx, "$KV."+bucket+".probe", nil); err == nil {
				t.Fatal("the bucket is not full")
			}

			drivertest.Eventually(t, "a session is opened", func() bool {
				grant, err := later.Open(ctx, time.Hour, "")
				if err != nil && !errors.Is(err, cas.ErrFull) {
					t.Fatal(err)
				}
				session = grant.Session
				return err == nil
			})
			drivertest.NewClient(t, later).MustAcquire(session, "new")
			if got := must(later.ReadNotes(ctx, []string{writes[0].Lease.Name})); got[0].Note != note {
				t.Errorf("the note that has not expired is %+v", got)
			}
		})
	}
}
