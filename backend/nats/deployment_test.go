package nats_test

import (
	"context"
	"crypto/tls"
	"encoding/pem"
	"errors"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	natsgo "github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/backend/internal/drivertest"
	"github.com/simba-go/simba/backend/nats"
	"github.com/simba-go/simba/internal/testkit/proxy"
)

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func TestNewStore(t *testing.T) {
	drivertest.CheckNewStore(t, newBucket(startServer(t, t.TempDir(), -1).Addr().String())+"&", nats.Open, nats.MigrateURL)
}

func TestMigrationWaits(t *testing.T) {
	t.Parallel()
	address := startServer(t, t.TempDir(), -1).Addr().String()
	drivertest.CheckMigrationWaits(t, func() string { return newBucket(address) }, nats.Open, nats.MigrateURL)
}

// The bucket is as nats kv add makes it, with direct reads, which the users may not use.
func TestOwnBucketAndReadOnlyUser(t *testing.T) {
	t.Parallel()
	user := func(name string, subjects ...string) *server.User {
		subjects = append(subjects, "$JS.API.STREAM.INFO.KV_own", "$JS.API.STREAM.MSG.GET.KV_own")
		return &server.User{Username: name, Password: "p", Permissions: &server.Permissions{Publish: &server.SubjectPermission{Allow: subjects}}}
	}
	options := serverOptions(t.TempDir(), -1)
	options.Users = []*server.User{user("admin", ">"), user("app", "$KV.own.>"), user("viewer")}
	address, ctx := startWith(t, options).Addr().String(), drivertest.Context(t)
	admin := must(natsgo.Connect("nats://admin:p@" + address))
	defer admin.Close()
	must(must(jetstream.New(admin)).CreateKeyValue(ctx, jetstream.KeyValueConfig{Bucket: "own"}))
	app := drivertest.NewClient(t, openStore(t, "nats://app:p@"+address+"?bucket=own"))
	for _, name := range []string{"a", "a", "b"} { // the second time, the key has a marker
		session := app.OpenSession(time.Hour)
		if app.MustAcquire(session, name); name == "a" {
			must(0, app.Driver.CloseSession(ctx, session))
		}
	}
	viewer := openStore(t, "nats://viewer:p@"+address+"?bucket=own")
	if holders, err := viewer.Inspect(ctx, nil); err != nil || len(holders) != 1 {
		t.Errorf("Inspect returned %+v, %v", holders, err)
	}
	if got := drivertest.Statuses(t, viewer); got["markers"] != backend.Warning {
		t.Errorf("got %v, want a warning about markers", got)
	}
	if _, err := viewer.Open(ctx, time.Hour, ""); !errors.Is(err, backend.ErrPermission) || !strings.Contains(err.Error(), "$KV.own.") {
		t.Errorf("got %v, want ErrPermission with the subject", err)
	}
}

// gate accepts all clients, except for a number of logins.
type gate struct{ refusals atomic.Int64 }

func (g *gate) Check(server.ClientAuthentication) bool { return g.refusals.Add(-1) < 0 }

func TestCredentialsRefusedForAWhile(t *testing.T) {
	t.Parallel()
	options, g := serverOptions(t.TempDir(), -1), &gate{}
	options.CustomClientAuthentication = g
	network := must(proxy.New(startWith(t, options).Addr().String()))
	defer network.Close()
	g.refusals.Store(1)
	if _, err := nats.Open(t.Context(), newBucket(network.Addr)); !errors.Is(err, backend.ErrPermission) {
		t.Errorf("got %v, want ErrPermission", err)
	}
	store := openStore(t, newBucket(network.Addr))
	g.refusals.Store(4)
	network.Cut()
	drivertest.Eventually(t, "the store opens a session", func() bool {
		_, err := store.Open(t.Context(), time.Hour, "")
		return err == nil
	})
}

// One of two addresses is silent: under a connection of the caller, and when a store is opened.
func TestSilentAddress(t *testing.T) {
	t.Parallel()
	address, ctx := startServer(t, t.TempDir(), -1).Addr().String(), drivertest.Context(t)
	network := must(proxy.New(address))
	defer network.Close()
	conn := must(natsgo.Connect(network.Addr+","+address, natsgo.DontRandomize()))
	defer conn.Close()
	store := must(nats.New(ctx, conn, nats.Options{}))
	defer store.Close()
	network.Stall()
	drivertest.NewClient(t, store).OpenSession(time.Hour)
	for range 4 { // the order of the addresses is random
		openStore(t, newBucket(network.Addr+","+address))
	}
	ctx, cancel := context.WithCancel(ctx)
	cancel()
	if _, err := nats.Open(ctx, newBucket(network.Addr)); !errors.Is(err, context.Canceled) {
		t.Errorf("with a cancelled context: got %v", err)
	}
}

func TestTLS(t *testing.T) {
	t.Parallel()
	plain := startServer(t, t.TempDir(), -1)
	if _, err := nats.Open(t.Context(), newBucket(plain.Addr().String())+"&tls=true"); !errors.Is(err, natsgo.ErrSecureConnWanted) {
		t.Errorf("a server without TLS: got %v", err)
	}
	issuer := httptest.NewTLSServer(nil) // only for its certificate
	issuer.Close()
	options := serverOptions(t.TempDir(), -1)
	options.TLSConfig, options.TLSTimeout = &tls.Config{Certificates: issuer.TLS.Certificates}, 30
	url := "tls://" + startWith(t, options).Addr().String()
	if _, err := nats.Open(t.Context(), url); !errors.As(err, new(*tls.CertificateVerificationError)) {
		t.Errorf("an unknown CA: got %v", err)
	}
	ca := filepath.Join(t.TempDir(), "ca.pem")
	must(0, os.WriteFile(ca, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: issuer.Certificate().Raw}), 0o600))
	openStore(t, url+"?ca="+ca)
}

func TestReplicasOfANewBucket(t *testing.T) {
	t.Parallel()
	three := startCluster(t).addresses()
	for url, want := range map[string]string{
		newBucket(three):                                           "3",
		newBucket(three) + "&replicas=1":                           "1",
		newBucket(startClusterOf(t, 2).addresses()):                "1",
		newBucket(startServer(t, t.TempDir(), -1).Addr().String()): "1",
	} {
		findings := must(openStore(t, url).Diagnose(drivertest.Context(t)))
		i := slices.IndexFunc(findings, func(f backend.Finding) bool { return f.Check == "replicas" })
		if !strings.HasPrefix(findings[i].Text, want) {
			t.Errorf("%s: got %+v, want %s replicas", url, findings[i], want)
		}
	}
}

// With three replicas, a list has each answered write, and racing creations of a deleted key are
// no error.
func TestThreeReplicas(t *testing.T) {
	t.Parallel()
	url := newBucket(startCluster(t).addresses()) + "&replicas=3"
	c := drivertest.NewClient(t, openStore(t, url))
	session := c.OpenSession(time.Hour)
	for i, name := range drivertest.Names(30) {
		c.MustAcquire(session, name)
		if holders, err := c.Driver.Inspect(c.Ctx, nil); err != nil || len(holders) != i+1 {
			t.Fatalf("Inspect returned %d leases, %v; want %d", len(holders), err, i+1)
		}
	}
	must(0, c.Driver.CloseSession(c.Ctx, session))
	var results []<-chan drivertest.AcquireResult
	for _, session := range []string{c.OpenSession(time.Hour), c.OpenSession(time.Hour), c.OpenSession(time.Hour)} {
		results = append(results, c.StartAcquire(c.Ctx, session, drivertest.Names(30)...))
	}
	won := 0
	for _, result := range results {
		r := <-result
		won += len(drivertest.Won(must(r.Outcomes, r.Err)))
	}
	if won != 30 {
		t.Errorf("30 names were won %d times", won)
	}
}

// account accepts one user with a password, or a token if user is empty.
type account struct {
	user   string
	secret atomic.Value
}

func (a *account) Check(c server.ClientAuthentication) bool {
	if a.user == "" {
		return c.GetOpts().Token == a.secret.Load()
	}
	return c.GetOpts().Username == a.user && c.GetOpts().Password == a.secret.Load()
}

func TestPasswordFile(t *testing.T) {
	t.Parallel()
	for prefix, user := range map[string]string{"nats://app@": "app", "nats://": ""} {
		options, a := serverOptions(t.TempDir(), -1), &account{user: user}
		a.secret.Store(drivertest.FirstPassword)
		options.CustomClientAuthentication = a
		network := drivertest.NewProxy(t, startWith(t, options).Addr().String())
		drivertest.CheckRotation(t, prefix+network.Addr+"?", func() {
			a.secret.Store(drivertest.SecondPassword)
			network.Cut()
		})
	}
}
