package kubernetes_test

import (
	"context"
	"crypto/tls"
	"encoding/pem"
	"errors"
	"io"
	"log"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/backend/cas"
	"github.com/simba-go/simba/backend/internal/drivertest"
	"github.com/simba-go/simba/backend/kubernetes"
	"github.com/simba-go/simba/internal/testkit/servers"
)

func TestNewStore(t *testing.T) {
	address, _ := newAPIServer().start(t, "127.0.0.1:0")
	drivertest.CheckNewStore(t, "kubernetes:test?server=http://"+address+"&", kubernetes.Open, kubernetes.MigrateURL)
}

// A real API server stamps each update, and not only the creation.
func TestAge(t *testing.T) {
	t.Parallel()
	options := realServer{sharedServer.For(t)}.newNamespace(t)
	kv := openRecords(t, options)
	age := func(version string) time.Duration {
		age, err := kv.(cas.Ager).Age(t.Context(), "session/A", version)
		if err != nil {
			t.Fatal(err)
		}
		return age
	}
	first := mustPut(t, kv, "session/A", `{"renewals":1}`, "")
	drivertest.Eventually(t, "the record has an age", func() bool {
		time.Sleep(200 * time.Millisecond)
		return age(first) >= time.Second
	})
	if _, err := kv.(cas.Ager).Age(t.Context(), "session/A", "other"); !errors.Is(err, cas.ErrChanged) {
		t.Errorf("a different version: got %v", err)
	}
	sent := time.Now()
	if got := age(mustPut(t, kv, "session/A", `{"renewals":2}`, first)); got > time.Since(sent) {
		t.Errorf("after an update, the age is %v", got)
	}
	options.Namespace = "default"
	if _, err := openRecords(t, options).Get(t.Context(), "session/A"); !errors.Is(err, backend.ErrPermission) {
		t.Errorf("without a role: got %v, want ErrPermission", err)
	}
}

func TestRotatedCA(t *testing.T) {
	server := httptest.NewUnstartedServer(newAPIServer())
	server.Config.ErrorLog = log.New(io.Discard, "", 0)
	server.StartTLS()
	defer server.Close()
	host, port, _ := net.SplitHostPort(server.Listener.Addr().String())
	t.Setenv("KUBERNETES_SERVICE_HOST", host)
	t.Setenv("KUBERNETES_SERVICE_PORT", port)
	old, err := servers.NewCertificate()
	if err != nil {
		t.Fatal(err)
	}
	defer old.Remove()
	folder := filepath.Dir(old.File)
	write := func(name string, text []byte) error { return os.WriteFile(filepath.Join(folder, name), text, 0o600) }
	if err := errors.Join(os.Rename(old.File, filepath.Join(folder, "ca.crt")), write("namespace", []byte("test")), write("token", nil)); err != nil {
		t.Fatal(err)
	}
	store, err := kubernetes.OpenFromPod(folder)
	if err != nil {
		t.Fatal(err)
	}
	defer store.Close()
	if err := store.MigrateNew(t.Context()); !errors.As(err, new(*tls.CertificateVerificationError)) {
		t.Errorf("with the old CA: got %v", err)
	}
	for _, text := range [][]byte{pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw}), []byte("half written")} {
		if err := errors.Join(write("ca.crt", text), store.MigrateNew(t.Context())); err != nil {
			t.Errorf("with the file %.20q: %v", text, err)
		}
	}
}

// The caller's client speaks HTTP/2, as that of client-go does, and its only connection is silent.
func TestSilentConnectionOfCallersClient(t *testing.T) {
	api, silent := newAPIServer(), atomic.Value{}
	api.refuse = func(_ http.ResponseWriter, r *http.Request) bool {
		if silent.CompareAndSwap(nil, r.RemoteAddr); silent.Load() != r.RemoteAddr {
			return false
		}
		<-r.Context().Done()
		return true
	}
	server := httptest.NewUnstartedServer(api)
	server.EnableHTTP2 = true
	server.StartTLS()
	t.Cleanup(server.Close)
	kv := openRecords(t, kubernetes.Options{Namespace: "test", Server: server.URL, Client: server.Client()})
	go kv.Watch(t.Context(), "lease/", func(cas.Entry) {})
	drivertest.Eventually(t, "the watch uses the connection", func() bool { return silent.Load() != nil })
	drivertest.Eventually(t, "a request uses a new one", func() bool {
		ctx, cancel := context.WithTimeout(t.Context(), 500*time.Millisecond)
		defer cancel()
		_, err := kv.Get(ctx, "lease/a")
		return err == nil
	})
}

func FuzzURL(f *testing.F) {
	f.Setenv("KUBERNETES_SERVICE_HOST", "")
	f.Add("test?server=https://127.0.0.1&max_lease=1m")
	f.Add(strings.Repeat("x", 3000) + "?server=http://127.0.0.1")
	f.Fuzz(func(t *testing.T, rest string) {
		store, err := kubernetes.Open(t.Context(), "kubernetes:"+rest) // sends no requests
		if err == nil {
			store.Close()
		} else if !errors.Is(err, backend.ErrURL) || len(err.Error()) > 1000 {
			t.Errorf("got %v, want a short ErrURL", err)
		}
	})
}
