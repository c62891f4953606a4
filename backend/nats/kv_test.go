package nats

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/backend/cas"
	"github.com/simba-go/simba/backend/internal/drivertest"
	"github.com/simba-go/simba/internal/testkit/ratio"
)

// openTestBucket opens a bucket of a new server. syncAlways makes the server wait for the disk after each write.
func openTestBucket(tb testing.TB, syncAlways bool) *bucket {
	b, _ := openBucketIn(tb, tb.TempDir(), syncAlways)
	return b
}

// openBucketIn is openTestBucket with the server's data in folder. stop ends that server.
func openBucketIn(tb testing.TB, folder string, syncAlways bool) (b *bucket, stop func()) {
	s, err := server.NewServer(&server.Options{
		Host: "127.0.0.1", Port: -1, JetStream: true, StoreDir: folder, NoSigs: true, NoLog: true, SyncAlways: syncAlways,
	})
	if err != nil {
		tb.Fatal(err)
	}
	s.Start()
	stop = func() {
		s.Shutdown()
		s.WaitForShutdown()
	}
	tb.Cleanup(stop)
	if !s.ReadyForConnections(drivertest.Timeout) {
		tb.Fatal("the server does not accept connections")
	}
	conn, err := nats.Connect(s.ClientURL())
	if err != nil {
		tb.Fatal(err)
	}
	tb.Cleanup(conn.Close)
	b, err = openBucket(drivertest.Context(tb), conn, Options{Bucket: "test"})
	if err != nil {
		tb.Fatal(err)
	}
	return b, stop
}

// Keys that were deleted leave nothing behind.
func TestMarkersOfDeletedKeysExpire(t *testing.T) {
	b := openTestBucket(t, false)
	b.markerTTL = time.Second // the shortest that servers accept
	ctx := drivertest.Context(t)
	for _, key := range []string{"lease/a.b:c", "lease/..."} {
		version, err := b.Put(ctx, key, []byte("{}"), "")
		if err != nil {
			t.Fatal(err)
		}
		if e, err := b.Get(ctx, key); err != nil || e.Key != key || e.Version != version {
			t.Errorf("Get(%q) returned %+v, %v", key, e, err)
		}
		if err := b.Delete(ctx, key, version); err != nil {
			t.Fatal(err)
		}
	}
	drivertest.Eventually(t, "the markers are deleted", func() bool {
		status, err := b.kv.Status(ctx)
		return err == nil && status.Values() == 0
	})
}

// A list ends even if the server deletes markers while it is read.
func TestListWhileMarkersExpire(t *testing.T) {
	b := openTestBucket(t, false)
	b.markerTTL = time.Second
	ctx := drivertest.Context(t)
	end := time.Now().Add(4 * time.Second)
	var writing sync.WaitGroup
	writing.Go(func() {
		for i := 0; time.Now().Before(end); i++ {
			key := fmt.Sprint("lease/", i)
			version, err := b.Put(ctx, key, []byte("{}"), "")
			if err == nil {
				err = b.Delete(ctx, key, version)
			}
			if err != nil {
				t.Error(err)
				return
			}
			time.Sleep(time.Millisecond)
		}
	})
	defer writing.Wait()
	for time.Now().Before(end.Add(2 * time.Second)) { // until the last marker has expired
		if _, err := b.List(ctx, "lease/"); err != nil {
			t.Fatal(err)
		}
	}
}

// Compares an acquisition and a release with two updates of a key by the library alone.
func BenchmarkAcquireRelease(b *testing.B) {
	for name, syncAlways := range map[string]bool{"sync=always": true, "sync=default": false} {
		b.Run(name, func(b *testing.B) {
			bucket := openTestBucket(b, syncAlways)
			store := cas.New(bucket)
			defer store.Close()
			if err := store.MigrateNew(context.Background()); err != nil {
				b.Fatal(err)
			}
			driver := drivertest.NewBench(b, store)
			ctx := context.Background()
			value := []byte(`{"token":1735689600000000,"session":"LQ2QRJ3TLF5AOYEUEMVMRWDP47"}`)
			revision, err := bucket.kv.Create(ctx, "plain", value)
			if err != nil {
				b.Fatal(err)
			}
			ratio.Report(b, 10, driver.AcquireRelease, func(n int) {
				for range 2 * n {
					if revision, err = bucket.kv.Update(ctx, "plain", value, revision); err != nil {
						b.Fatal(err)
					}
				}
			})
		})
	}
}

// Compares a renewal with 10,000 leases to one with a single lease.
func BenchmarkRenewMany(b *testing.B) {
	drivertest.RenewMany(b, func() backend.Driver {
		store := cas.New(openTestBucket(b, false))
		b.Cleanup(func() { store.Close() })
		if err := store.MigrateNew(context.Background()); err != nil {
			b.Fatal(err)
		}
		return store
	})
}

func TestAge(t *testing.T) {
	b, sent := openTestBucket(t, false), time.Now()
	version, err := b.Put(t.Context(), "session/A", []byte("{}"), "")
	if err != nil {
		t.Fatal(err)
	}
	time.Sleep(100 * time.Millisecond)
	if age, err := b.Age(t.Context(), "session/A", version); err != nil || age < 50*time.Millisecond || age > time.Since(sent) {
		t.Errorf("the age is %v, %v after %v", age, err, time.Since(sent))
	}
	if age, err := b.Age(t.Context(), "session/A", "99"); !errors.Is(err, cas.ErrChanged) {
		t.Errorf("a different version has the age %v, %v", age, err)
	}
}

func TestLongListNeedsFewRequests(t *testing.T) {
	b, names := openTestBucket(t, false), drivertest.Names(1100)
	for _, name := range names {
		if _, err := b.Put(t.Context(), "lease/"+name, []byte("{}"), ""); err != nil {
			t.Fatal(err)
		}
	}
	drivertest.Eventually(t, "a list uses a consumer", func() bool { // a slow server makes it read each key
		before := b.conn.Stats().OutMsgs
		if entries, err := b.List(t.Context(), "lease/"); err != nil || len(entries) != len(names) {
			t.Fatalf("got %d records, %v", len(entries), err)
		}
		return b.conn.Stats().OutMsgs-before < 20
	})
}

// silentBatch is a fetch whose messages do not arrive.
type silentBatch struct{ jetstream.MessageBatch }

func (silentBatch) Messages() <-chan jetstream.Msg { return nil }

func TestFetchEndsWithItsContext(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), time.Millisecond)
		defer cancel()
		began := time.Now()
		for m := range messagesOf(ctx, silentBatch{}) {
			t.Errorf("got %v", m)
		}
		if took := time.Since(began); took != time.Millisecond {
			t.Errorf("the fetch has ended after %v", took)
		}
	})
}
