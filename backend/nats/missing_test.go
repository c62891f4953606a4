package nats

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/backend/cas"
	"github.com/simba-go/simba/backend/internal/drivertest"
	"github.com/simba-go/simba/internal/testkit/testtier"
)

func mustPut(t *testing.T, b *bucket, key, value string) {
	t.Helper()
	if _, err := b.Put(t.Context(), key, []byte(value), ""); err != nil {
		t.Fatal(err)
	}
}

// unreadableBucket returns a bucket whose server cannot open the file with the records lease/old and
// note/old. It can read note/recent. repair makes the file readable again.
func unreadableBucket(t *testing.T) (b *bucket, repair func()) {
	folder := t.TempDir()
	b, stop := openBucketIn(t, folder, false)
	mustPut(t, b, "lease/old", `{"token":1,"note":{"version":1,"text":"done"}}`)
	mustPut(t, b, "note/old", `{"version":1,"text":"done"}`)
	for _, name := range drivertest.Names(20) { // so that the server begins further files
		mustPut(t, b, "filler/"+name, strings.Repeat("x", 500_000))
	}
	mustPut(t, b, "note/recent", `{"version":1,"text":"done"}`)
	stop() // which empties its cache
	b, _ = openBucketIn(t, folder, false)

	file := filepath.Join(folder, "jetstream", "$G", "streams", "KV_test", "msgs", "1.blk")
	saved := filepath.Join(folder, "saved")
	if err := errors.Join(os.Rename(file, saved), os.Mkdir(file, 0o700)); err != nil {
		t.Fatal(err)
	}
	if _, err := b.stream.GetLastMsgForSubject(t.Context(), b.subject("note/old")); !errors.Is(err, jetstream.ErrMsgNotFound) {
		t.Fatalf("the server answers %v for a record that it cannot read, want ErrMsgNotFound", err)
	}
	return b, func() {
		if err := errors.Join(os.Remove(file), os.Rename(saved, file)); err != nil {
			t.Fatal(err)
		}
	}
}

func TestUnreadableRecordIsNotMissing(t *testing.T) {
	testtier.Long(t)
	ctx := drivertest.Context(t)
	b, repair := unreadableBucket(t)
	store := cas.New(b)
	defer store.Close()
	calls := map[string]func() error{
		"Get":                           func() error { _, err := b.Get(ctx, "note/old"); return err },
		"List":                          func() error { _, err := b.List(ctx, "note/"); return err },
		"ListPage":                      func() error { _, _, err := b.ListPage(ctx, "lease/", "1", 10); return err },
		"ListPage with a readable last": func() error { _, _, err := b.ListPage(ctx, "note/", "1", 10); return err },
		"ReadNotes":                     func() error { _, err := store.ReadNotes(ctx, []string{"old"}); return err },
		"ListNotes":                     func() error { _, err := store.ListNotes(ctx, backend.NoteQuery{Limit: 10}); return err },
		"Inspect":                       func() error { _, err := store.Inspect(ctx, []string{"old"}); return err },
	}
	for name, call := range calls {
		if err := call(); !errors.Is(err, errUnreadable) {
			t.Errorf("%s returned %v, want %v", name, err, errUnreadable)
		}
	}
	if _, err := b.Put(ctx, "lease/old", []byte("{}"), ""); !errors.Is(err, errUnreadable) {
		t.Errorf("creating the record again returned %v, want %v", err, errUnreadable)
	}
	if e, err := b.Get(ctx, "note/never"); err != nil || e.Version != "" {
		t.Errorf("a missing record is %+v, %v", e, err)
	}
	repair()
	for name, call := range calls {
		if err := call(); err != nil {
			t.Errorf("after the repair, %s returned %v", name, err)
		}
	}
}

// The write of a grant fails if the name has a record, so the read before it needs no confirmation.
func TestGrantConfirmsNothing(t *testing.T) {
	b := openTestBucket(t, false)
	store := cas.New(b)
	defer store.Close()
	if err := store.MigrateNew(t.Context()); err != nil {
		t.Fatal(err)
	}
	c := drivertest.NewClient(t, store)
	session := c.OpenSession(time.Hour)
	requests, err := b.conn.SubscribeSync(jetstream.DefaultAPIPrefix + "STREAM.INFO.*")
	if err != nil {
		t.Fatal(err)
	}
	c.MustAcquire(session, "unused")
	if _, err := b.Get(t.Context(), "note/last"); err != nil {
		t.Fatal(err)
	}
	for {
		request, err := requests.NextMsg(drivertest.Timeout)
		if err != nil {
			t.Fatal(err)
		}
		if strings.Contains(string(request.Data), "lease.unused") {
			t.Error("the grant has confirmed that the name has no record")
		}
		if strings.Contains(string(request.Data), "note.last") {
			return
		}
	}
}

// Measures the cost of the confirmation that a record is missing.
func BenchmarkMissingRecord(b *testing.B) {
	bucket := openTestBucket(b, false)
	ctx := b.Context()
	for _, name := range drivertest.Names(10_000) {
		if _, err := bucket.Put(ctx, "note/"+name, []byte("{}"), ""); err != nil {
			b.Fatal(err)
		}
	}
	for name, read := range map[string]func() error{
		"Peek":       func() error { _, err := bucket.Peek(ctx, "note/missing"); return err },
		"Get":        func() error { _, err := bucket.Get(ctx, "note/missing"); return err },
		"EndOfPages": func() error { _, err := bucket.next(ctx, bucket.subject("note/")+"*", 10_001); return err },
	} {
		b.Run(name, func(b *testing.B) {
			for b.Loop() {
				if err := read(); err != nil {
					b.Fatal(err)
				}
			}
		})
	}
}

// A server of a cluster can deny a bucket that a different one has just created.
func TestNewBucketIsAwaited(t *testing.T) {
	b := openTestBucket(t, false)
	b.opened.Store(new(time.Now().Add(time.Hour))) // so that a slow machine does not end the wait
	denials := 2
	_, err := call(t.Context(), b.link, func(context.Context) (struct{}, error) {
		if denials--; denials >= 0 {
			return struct{}{}, jetstream.ErrStreamNotFound
		}
		return struct{}{}, nil
	})
	if err != nil {
		t.Error(err)
	}
}
