package nats_test

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	natsgo "github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/backend/internal/drivertest"
	"github.com/simba-go/simba/backend/nats"
)

func TestInvalidURLs(t *testing.T) {
	for url, want := range map[string]string{
		"redis://host":                      "want nats://HOST:4222/?bucket=NAME",
		"nats://":                           "the URL has no host",
		"nats://u:secret@host1,,host2":      "the URL has no host",
		"nats://u:secret%zz@host":           "invalid host, user or password",
		"nats://u:secret@host/billing":      "write ?bucket=NAME",
		"nats://u:secret@host/?namespace=x": `unknown parameter "namespace"`,
		"nats://u:secret@host/?replicas=0":  "want 1 to 5",
	} {
		_, err := nats.Open(drivertest.Context(t), url)
		if !errors.Is(err, nats.ErrURL) || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "secret") {
			t.Errorf("Open(%q) returned %v, want ErrURL with %q and without the password", url, err, want)
		}
	}
}

func TestUnreachableServer(t *testing.T) {
	_, err := nats.Open(drivertest.Context(t), "nats://user:secret@127.0.0.1:1")
	if err == nil || !strings.Contains(err.Error(), "nats://127.0.0.1:1") || strings.Contains(err.Error(), "secret") {
		t.Errorf("Open returned %v, want an error with the address and without the password", err)
	}
}

// The manual lists the subjects that a user needs.
func TestPermissions(t *testing.T) {
	options := serverOptions(t.TempDir(), -1)
	options.Users = []*server.User{{Username: "app", Password: "p@ss", Permissions: &server.Permissions{
		Publish: &server.SubjectPermission{Allow: []string{
			"$KV.billing.>", "$JS.API.INFO", "$JS.API.STREAM.INFO.KV_billing", "$JS.API.STREAM.MSG.GET.KV_billing",
			"$JS.API.CONSUMER.CREATE.KV_billing.>", "$JS.API.CONSUMER.DELETE.KV_billing.>",
			"$JS.API.CONSUMER.INFO.KV_billing.>", "$JS.API.CONSUMER.MSG.NEXT.KV_billing.>", "$JS.API.STREAM.CREATE.KV_billing",
		}},
		Subscribe: &server.SubjectPermission{Allow: []string{"_INBOX.>"}},
	}}}
	s := startWith(t, options)
	store := openStore(t, "nats://app:p%40ss@"+s.Addr().String()+"/?bucket=billing")
	ctx := drivertest.Context(t)
	grant, err := store.Open(ctx, time.Minute, "")
	if err != nil {
		t.Fatal(err)
	}
	outcomes, err := store.Acquire(ctx, grant.Session, []string{"a"}, backend.EachOrQueue)
	if err != nil || !outcomes[0].Won {
		t.Fatalf("Acquire returned %+v, %v", outcomes, err)
	}
	if holders, err := store.Inspect(ctx, nil); err != nil || len(holders) != 1 {
		t.Errorf("Inspect returned %+v, %v, want one lease", holders, err)
	}
	if err := store.CloseSession(ctx, grant.Session); err != nil {
		t.Error(err)
	}
}

// A bucket that deletes its keys would end sessions too early.
func TestBucketWithTTL(t *testing.T) {
	s := startServer(t, t.TempDir(), -1)
	conn, err := natsgo.Connect(s.ClientURL())
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	js, err := jetstream.New(conn)
	if err != nil {
		t.Fatal(err)
	}
	ctx := drivertest.Context(t)
	if _, err := js.CreateKeyValue(ctx, jetstream.KeyValueConfig{Bucket: "expiring", TTL: time.Hour}); err != nil {
		t.Fatal(err)
	}
	if _, err := nats.New(ctx, conn, nats.Options{Bucket: "expiring"}); !errors.Is(err, nats.ErrURL) {
		t.Errorf("New returned %v, want ErrURL", err)
	}
	if _, err := js.CreateKeyValue(ctx, jetstream.KeyValueConfig{Bucket: "own"}); err != nil {
		t.Fatal(err)
	}
	store, err := nats.New(ctx, conn, nats.Options{Bucket: "own"})
	if err != nil {
		t.Fatal(err)
	}
	store.Close()
	if conn.IsClosed() {
		t.Error("Close has closed the connection of the caller")
	}
}

// In a cluster that has just started, a new bucket can exist before writes reach it.
func TestMigrateWaitsUntilTheBucketTakesWrites(t *testing.T) {
	t.Parallel()
	ctx, address := drivertest.Context(t), startServer(t, t.TempDir(), -1).Addr().String()
	store := must(nats.Open(ctx, "nats://"+address+"/?bucket=late"))
	defer store.Close()
	conn := must(natsgo.Connect(address))
	defer conn.Close()
	js := must(jetstream.New(conn))
	config := must(js.Stream(ctx, "KV_late")).CachedInfo().Config
	elsewhere := config
	elsewhere.Subjects = []string{"elsewhere"}
	must(js.UpdateStream(ctx, elsewhere))

	lookups := 0 // the store looks for its bucket after each write without a response
	must(conn.Subscribe("$JS.API.STREAM.INFO.KV_late", func(*natsgo.Msg) {
		if lookups++; lookups == 2 {
			js.UpdateStream(ctx, config) // otherwise Migrate fails
		}
	}))
	must(0, conn.Flush())
	if err := store.MigrateNew(ctx); err != nil {
		t.Error(err)
	}
}
