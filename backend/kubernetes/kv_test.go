package kubernetes_test

import (
	"bytes"
	"context"
	"encoding/json"
	"encoding/pem"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	neturl "net/url"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/simba-go/simba/backend/cas"
	"github.com/simba-go/simba/backend/internal/drivertest"
	"github.com/simba-go/simba/backend/kubernetes"
	"github.com/simba-go/simba/internal/testkit/testtier"
)

func openRecords(t *testing.T, options kubernetes.Options) kubernetes.NotifyingKV {
	t.Helper()
	if options.Client == nil {
		options.Client = &http.Client{Transport: &http.Transport{}}
	}
	t.Cleanup(options.Client.CloseIdleConnections)
	records, err := kubernetes.OpenRecords(options)
	if err != nil {
		t.Fatal(err)
	}
	return records
}

// openSmallServer returns the records of the namespace test of a server that the test controls.
func openSmallServer(t *testing.T, s *apiServer) kubernetes.NotifyingKV {
	t.Helper()
	address, _ := s.start(t, "127.0.0.1:0")
	return openRecords(t, kubernetes.Options{Namespace: "test", Server: "http://" + address})
}

// callAPI sends a request for a Lease object, as another tool does. The answer replaces object.
func callAPI(t *testing.T, options kubernetes.Options, method, name string, object any) {
	t.Helper()
	body, err := json.Marshal(object)
	if err != nil {
		t.Fatal(err)
	}
	url := fmt.Sprintf("%s/apis/coordination.k8s.io/v1/namespaces/%s/leases/%s", options.Server, options.Namespace, name)
	request, err := http.NewRequestWithContext(drivertest.Context(t), method, url, bytes.NewReader(body))
	if err != nil {
		t.Fatal(err)
	}
	request.Header.Set("Content-Type", "application/json")
	client := options.Client
	if client == nil {
		client = http.DefaultClient
	}
	defer client.CloseIdleConnections()
	response, err := client.Do(request)
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close()
	if err := json.NewDecoder(response.Body).Decode(object); err != nil || response.StatusCode != 200 {
		t.Fatalf("%s %s: %s, %v: %v", method, name, response.Status, object, err)
	}
}

func mustPut(t *testing.T, kv cas.KV, key, value, version string) string {
	t.Helper()
	version, err := kv.Put(drivertest.Context(t), key, []byte(value), version)
	if err != nil {
		t.Fatal(err)
	}
	return version
}

// An update of a Lease that was deleted must not create it again: a renewal would revive a session that has ended.
func TestDeletedRecordsStayDeleted(t *testing.T) {
	ctx := drivertest.Context(t)
	kv := openRecords(t, startServer(t).newNamespace(t))
	version := mustPut(t, kv, "session/A", `{"renewals":1}`, "")
	if err := kv.Delete(ctx, "session/A", version); err != nil {
		t.Fatal(err)
	}
	if _, err := kv.Put(ctx, "session/A", []byte(`{"renewals":2}`), version); err != cas.ErrChanged {
		t.Errorf("an update of a deleted record returns %v", err)
	}
	if err := kv.Delete(ctx, "session/A", version); err != cas.ErrChanged {
		t.Errorf("a second deletion returns %v", err)
	}
	if e, err := kv.Get(ctx, "session/A"); err != nil || e.Version != "" {
		t.Errorf("the record exists again: %v, %v", e, err)
	}
}

// Writes with another version than the current one are refused.
func TestVersions(t *testing.T) {
	ctx := drivertest.Context(t)
	kv := openRecords(t, startServer(t).newNamespace(t))
	first := mustPut(t, kv, "lease/a", `{"token":1}`, "")
	if _, err := kv.Put(ctx, "lease/a", []byte(`{}`), ""); err != cas.ErrChanged {
		t.Errorf("creating the record again returns %v", err)
	}
	second := mustPut(t, kv, "lease/a", `{"token":2}`, first)
	if _, err := kv.Put(ctx, "lease/a", []byte(`{}`), first); err != cas.ErrChanged {
		t.Errorf("an update of an old version returns %v", err)
	}
	if err := kv.Delete(ctx, "lease/a", first); err != cas.ErrChanged {
		t.Errorf("a deletion of an old version returns %v", err)
	}
	if e, err := kv.Get(ctx, "lease/a"); err != nil || e.Key != "lease/a" || string(e.Value) != `{"token":2}` || e.Version != second {
		t.Errorf("got %v, %v", e, err)
	}
}

// An object is being deleted, but has a finalizer of another tool. The next update removes the finalizer, and so deletes the object: it must
// not count as an update.
func TestFinalizers(t *testing.T) {
	ctx := drivertest.Context(t)
	options := startServer(t).newNamespace(t)
	kv := openRecords(t, options)
	mustPut(t, kv, "session/a", `{"renewals":1}`, "")
	const name = "simba.session.a"
	o := make(map[string]any)
	callAPI(t, options, "GET", name, &o)
	o["metadata"].(map[string]any)["finalizers"] = []string{"example.com/backup"}
	callAPI(t, options, "PUT", name, &o)
	callAPI(t, options, "DELETE", name, &map[string]any{"apiVersion": "v1", "kind": "DeleteOptions"})
	e, err := kv.Get(ctx, "session/a")
	if err != nil {
		t.Fatal(err)
	}
	if _, err := kv.Put(ctx, "session/a", []byte(`{"renewals":2}`), e.Version); err != cas.ErrChanged {
		t.Errorf("the update returns %v", err)
	}
}

// A list has several pages. While it is read, the server forgets the state of which it has sent the first page.
func TestListPages(t *testing.T) {
	const records = kubernetes.PageSize + 10
	server := newAPIServer()
	var forget atomic.Bool
	server.refuse = func(_ http.ResponseWriter, r *http.Request) bool {
		if r.URL.Query().Has("continue") && forget.Load() {
			server.forget()
		}
		return false
	}
	kv := openSmallServer(t, server)
	for i := range records {
		mustPut(t, kv, fmt.Sprintf("lease/%d", i), `{}`, "")
	}
	mustPut(t, kv, "session/a", `{}`, "")
	for _, forgets := range []bool{false, true} {
		forget.Store(forgets)
		entries, err := kv.List(drivertest.Context(t), "lease/")
		if err != nil {
			t.Fatal(err)
		}
		keys := make(map[string]bool)
		for _, e := range entries {
			keys[e.Key] = true
		}
		if len(entries) != records || len(keys) != records || keys["session/a"] {
			t.Errorf("with forget=%v, the list has %d records with %d keys; want %d", forgets, len(entries), len(keys), records)
		}
	}
}

// The watch reports changes, and begins again after the server has ended it.
func TestWatchBeginsAgain(t *testing.T) {
	testtier.Race(t)
	t.Parallel()
	server := newAPIServer()
	kv := openSmallServer(t, server)
	mustPut(t, kv, "lease/old", `{}`, "")
	ctx, cancel := context.WithCancel(context.Background())
	changes, ended := make(chan string, 100), make(chan error, 1)
	go func() { ended <- kv.Watch(ctx, "lease/", func(e cas.Entry) { changes <- e.Key }) }()
	expect := func(want string) {
		t.Helper()
		select {
		case got := <-changes:
			if got != want {
				t.Errorf("the watch reports %q; want %q", got, want)
			}
		case <-time.After(drivertest.Timeout):
			t.Fatalf("the watch does not report %q", want)
		}
	}
	expect("")
	mustPut(t, kv, "session/a", `{}`, "")
	version := mustPut(t, kv, "lease/a", `{}`, "")
	expect("lease/a")
	time.Sleep(1100 * time.Millisecond) // a watch that ends sooner has failed
	server.endWatches()
	expect("")
	mustPut(t, kv, "lease/a", `{"token":1}`, version)
	expect("lease/a")
	server.endWatches()
	if err := <-ended; err == nil || !strings.Contains(err.Error(), "too old resource version") {
		t.Errorf("a watch that ends at once returns %v", err)
	}
	go func() { ended <- kv.Watch(ctx, "lease/", func(e cas.Entry) { changes <- e.Key }) }()
	expect("")
	cancel()
	if err := <-ended; err != nil {
		t.Errorf("a cancelled watch returns %v", err)
	}
}

func TestObjectNames(t *testing.T) {
	for key, want := range map[string]string{
		"store/state":                       "simba.store.state",
		"lease/nightly-report":              "simba.lease.nightly-report",
		"lease/orders.eu":                   "simba.lease.orders.eu",
		"lease/" + strings.Repeat("a", 128): "simba.lease." + strings.Repeat("a", 128),
		"lease/Report":                      "simba.lease-hash.",
		"lease/report_1":                    "simba.lease-hash.",
		"lease/-a":                          "simba.lease-hash.",
		"lease/a..b":                        "simba.lease-hash.",
		"lease/a.-b":                        "simba.lease-hash.",
		"session/ABC":                       "simba.session-hash.",
	} {
		name := kubernetes.ObjectName(key)
		if strings.Contains(want, "-hash.") {
			if !strings.HasPrefix(name, want) || len(name) < 64+len("simba.") {
				t.Errorf("the name of %s is %s; want %s and a hash", key, name, want)
			}
		} else if name != want {
			t.Errorf("the name of %s is %s; want %s", key, name, want)
		}
		if len(name) > 253 || !validName.MatchString(name) {
			t.Errorf("%s is not the name of an object", name)
		}
	}
}

// kubectl get leases shows who owns a lease.
func TestHolderIdentity(t *testing.T) {
	options := startServer(t).newNamespace(t)
	store := openStore(t, options)
	client := drivertest.NewClient(t, store)
	grant, err := store.Open(drivertest.Context(t), 15*time.Second, "worker-1")
	if err != nil {
		t.Fatal(err)
	}
	holder := func() string {
		var o object
		callAPI(t, options, "GET", "simba.lease.job", &o)
		if o.Spec.HolderIdentity == nil {
			return ""
		}
		return *o.Spec.HolderIdentity
	}
	token := client.MustAcquire(grant.Session, "job")
	if got := holder(); got != "worker-1" {
		t.Errorf("the holder is %q", got)
	}
	client.MustRelease(grant.Session, "job", token)
	if got := holder(); got != "" {
		t.Errorf("after the release, the holder is %q", got)
	}
	var o object
	callAPI(t, options, "GET", kubernetes.ObjectName("session/"+grant.Session), &o)
	session := o.Spec
	if session.HolderIdentity == nil || *session.HolderIdentity != "worker-1" || *session.LeaseDurationSeconds != 15 || session.RenewTime == "" {
		t.Errorf("the session has %+v", session)
	}
}

// Each error says what to do.
func TestErrors(t *testing.T) {
	answer := func(code int, reason, message string) func(http.ResponseWriter, *http.Request) bool {
		return func(w http.ResponseWriter, _ *http.Request) bool {
			writeStatus(w, code, reason, "", message)
			return true
		}
	}
	for _, c := range []struct {
		refuse func(http.ResponseWriter, *http.Request) bool
		want   string
	}{
		{answer(401, "Unauthorized", "Unauthorized"), "the credentials are missing, wrong or expired"},
		{answer(403, "Forbidden", `leases.coordination.k8s.io is forbidden: User "u" cannot get resource "leases" in API group "coordination.k8s.io" in the namespace "test"`),
			`a Role in the namespace test must allow it: apiGroups: ["coordination.k8s.io"], resources: ["leases"], verbs: ["get"]`},
		{answer(404, "NotFound", "the server could not find the requested resource"), "check the URL of the API server"},
		{answer(429, "TooManyRequests", "too many requests"), "FlowSchema"},
		{answer(500, "InternalError", "etcdserver: request timed out"), "500 InternalError: etcdserver: request timed out"},
		{func(w http.ResponseWriter, _ *http.Request) bool {
			http.Error(w, "<html>not Kubernetes</html>", 404)
			return true
		}, "not Kubernetes"},
	} {
		server := newAPIServer()
		server.refuse = c.refuse
		kv := openSmallServer(t, server)
		ctx, cancel := context.WithTimeout(context.Background(), 900*time.Millisecond) // less than the pause after 429
		e, err := kv.Get(ctx, "lease/a")
		cancel()
		if err == nil || !strings.Contains(err.Error(), c.want) || errors.Is(err, cas.ErrChanged) {
			t.Errorf("got %v, %v; want an error with %q", e, err, c.want)
		}
	}
	address, _ := newAPIServer().start(t, "127.0.0.1:0")
	store, err := kubernetes.Open(context.Background(), "kubernetes:missing?server=http://"+address)
	if err != nil {
		t.Fatal(err)
	}
	defer store.Close()
	if err := store.MigrateNew(drivertest.Context(t)); err == nil || !strings.Contains(err.Error(), "kubectl create namespace missing") {
		t.Errorf("without the namespace, got %v", err)
	}
}

// In a namespace without the role, the error says what to add.
func TestMissingRole(t *testing.T) {
	if !*kubeAPIServer {
		t.Skip("needs a real API server: make matrix")
	}
	options := startServer(t).newNamespace(t)
	options.Namespace = "default"
	kv := openRecords(t, options)
	_, err := kv.Put(drivertest.Context(t), "lease/a", []byte(`{}`), "")
	if err == nil || !strings.Contains(err.Error(), `a Role in the namespace default must allow it: apiGroups: ["coordination.k8s.io"], resources: ["leases"], verbs: ["create"]`) {
		t.Errorf("got %v", err)
	}
}

func TestInvalidURLs(t *testing.T) {
	t.Setenv("KUBERNETES_SERVICE_HOST", "")
	for url, want := range map[string]string{
		"kubernetes:test":                        "kubectl proxy",
		"kubernetes://test?server=http://host":   `invalid namespace "//test"`,
		"kubernetes:?server=http://host":         `invalid namespace ""`,
		"kubernetes:Test?server=http://host":     `invalid namespace "Test"`,
		"kubernetes:test?server=host":            "want https://HOST:PORT",
		"kubernetes:test?context=prod":           `unknown parameter "context"`,
		"kubernetes:test?server=http://host;a=b": "invalid parameters",
		"k8s:test":                               "want kubernetes:NAMESPACE",
	} {
		if _, err := kubernetes.Open(context.Background(), url); !errors.Is(err, kubernetes.ErrURL) || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v; want ErrURL with %q", url, err, want)
		}
	}
	if _, err := kubernetes.New(kubernetes.Options{Client: http.DefaultClient}); !errors.Is(err, kubernetes.ErrURL) {
		t.Errorf("a client without a server: got %v", err)
	}
}

// In a pod, the store uses the service account. Kubernetes replaces the token from time to time.
func TestInPod(t *testing.T) {
	api, token := newAPIServer(), atomic.Value{}
	api.refuse = func(w http.ResponseWriter, r *http.Request) bool {
		if r.Header.Get("Authorization") == "Bearer "+token.Load().(string) {
			return false
		}
		writeStatus(w, 401, "Unauthorized", "", "Unauthorized")
		return true
	}
	server := httptest.NewTLSServer(api)
	defer server.Close()
	url, err := neturl.Parse(server.URL)
	if err != nil {
		t.Fatal(err)
	}
	t.Setenv("KUBERNETES_SERVICE_HOST", url.Hostname())
	t.Setenv("KUBERNETES_SERVICE_PORT", url.Port())
	folder := t.TempDir()
	write := func(name, text string) {
		if err := os.WriteFile(filepath.Join(folder, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	if _, err := kubernetes.OpenFromPod(folder); err == nil || !strings.Contains(err.Error(), "automountServiceAccountToken") {
		t.Errorf("without a service account, got %v", err)
	}
	write("ca.crt", string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw})))
	write("namespace", "billing")
	store, err := kubernetes.OpenFromPod(folder)
	if err != nil {
		t.Fatal(err)
	}
	defer store.Close()
	for _, secret := range []string{"first", "second"} {
		token.Store(secret)
		write("token", secret+"\n")
		if err := store.MigrateNew(drivertest.Context(t)); err != nil {
			t.Errorf("with the %s token: %v", secret, err)
		}
	}
	if _, ok := api.objects["billing/simba.store.state"]; !ok {
		t.Error("the namespace of the pod has no record")
	}
}

// An acquisition and a release are two requests, and a renewal is one.
func TestRequests(t *testing.T) {
	server := newAPIServer()
	address, _ := server.start(t, "127.0.0.1:0")
	client := drivertest.NewClient(t, openStore(t, smallServer(address).newNamespace(t)))
	session := client.OpenSession(drivertest.Timeout)
	client.MustRelease(session, "job", client.MustAcquire(session, "job"))
	count := func() int {
		server.mu.Lock()
		defer server.mu.Unlock()
		return server.requests["get"] + server.requests["POST"] + server.requests["PUT"] + server.requests["DELETE"]
	}
	// The first attempts may also count requests of the sweep that a new session starts.
	drivertest.Eventually(t, "an acquisition and a release are 2 requests", func() bool {
		before := count()
		client.MustRelease(session, "job", client.MustAcquire(session, "job"))
		return count()-before == 2
	})
	drivertest.Eventually(t, "a renewal is 1 request", func() bool {
		before := count()
		client.MustRenew(session)
		return count()-before == 1
	})
}
