package kubernetes_test

import (
	"encoding/json"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"go.uber.org/goleak"

	"github.com/simba-go/simba/backend/internal/drivertest"
	"github.com/simba-go/simba/backend/kubernetes"
	"github.com/simba-go/simba/internal/testkit/servers"
	_ "github.com/simba-go/simba/internal/testkit/testseed/rapidseed"
)

var kubeAPIServer = flag.Bool("kube-apiserver", false, "run all tests on a real API server, as make matrix does")

// sharedServer is the real API server of all tests that do not stop it.
var sharedServer = servers.Share(servers.KubeAPIServer)

func TestMain(m *testing.M) {
	drivertest.RunInParallel()
	if flag.Parse(); *kubeAPIServer {
		drivertest.ContendLease = 3 * time.Second
	}
	goleak.VerifyTestMain(servers.StopAfter(m, sharedServer))
}

// server serves the Kubernetes API to a test. It is an [apiServer] or, with the flag -kube-apiserver, a real API server.
type server interface {
	// newNamespace creates a namespace, and returns the options of a store in it.
	newNamespace(tb testing.TB) kubernetes.Options
}

var namespaces atomic.Int64

// startServer returns a server, which the test may share with others.
func startServer(tb testing.TB) server {
	tb.Helper()
	if *kubeAPIServer {
		return realServer{sharedServer.For(tb)}
	}
	address, _ := newAPIServer().start(tb, "127.0.0.1:0")
	return smallServer(address)
}

// startOwnServer returns a server that the test may stop and start again.
func startOwnServer(tb testing.TB) (s server, stop, start func()) {
	tb.Helper()
	if !*kubeAPIServer {
		small := newAPIServer()
		address, end := small.start(tb, "127.0.0.1:0")
		return smallServer(address), func() { end() }, func() { _, end = small.start(tb, address) }
	}
	own, err := servers.KubeAPIServer()
	servers.Check(tb, err)
	tb.Cleanup(func() {
		if err := own.Stop(); err != nil {
			tb.Error(err)
		}
	})
	return realServer{own}, own.Kill, func() {
		if err := own.Start(tb.Context()); err != nil {
			tb.Fatal(err)
		}
	}
}

// smallServer is the address of an [apiServer].
type smallServer string

func (s smallServer) newNamespace(testing.TB) kubernetes.Options {
	return kubernetes.Options{Namespace: fmt.Sprint("test-", namespaces.Add(1)), Server: "http://" + string(s)}
}

type realServer struct{ *servers.Server }

// newNamespace lets the service account of the pods in a new namespace use the store, with the role of the manual.
func (s realServer) newNamespace(tb testing.TB) kubernetes.Options {
	tb.Helper()
	namespace := fmt.Sprint("test-", namespaces.Add(1))
	s.create(tb, "/api/v1/namespaces", "apiVersion: v1\nkind: Namespace\nmetadata: {name: "+namespace+"}")
	accounts := "/api/v1/namespaces/" + namespace + "/serviceaccounts"
	s.create(tb, accounts, "apiVersion: v1\nkind: ServiceAccount\nmetadata: {name: default}")
	manifest, err := os.ReadFile("../../examples/deploy/kubernetes-role.yaml")
	if err != nil {
		tb.Fatal(err)
	}
	_, objects, _ := strings.Cut(string(manifest), "\napiVersion:") // after the comment
	role, binding, ok := strings.Cut(strings.ReplaceAll("apiVersion:"+objects, "billing", namespace), "---\n")
	if !ok {
		tb.Fatalf("the manifest has no role and no binding, but %q", manifest)
	}
	s.create(tb, "/apis/rbac.authorization.k8s.io/v1/namespaces/"+namespace+"/roles", role)
	s.create(tb, "/apis/rbac.authorization.k8s.io/v1/namespaces/"+namespace+"/rolebindings", binding)
	s.waitForRole(tb, namespace)

	var request struct{ Status struct{ Token string } }
	answer := s.create(tb, accounts+"/default/token", "apiVersion: authentication.k8s.io/v1\nkind: TokenRequest\nspec: {audiences: []}")
	if err := json.Unmarshal(answer, &request); err != nil {
		tb.Fatal(err)
	}
	token := filepath.Join(tb.TempDir(), "token")
	if err := os.WriteFile(token, []byte(request.Status.Token), 0o600); err != nil {
		tb.Fatal(err)
	}
	certificate, err := s.KubeCertificate()
	if err != nil {
		tb.Fatal(err)
	}
	return kubernetes.Options{Namespace: namespace, Server: s.URL, Client: kubernetes.PodClient(certificate, token)}
}

// waitForRole waits until the service account of a namespace may use leases. The server authorizes
// from a cache, which learns of a new role and its binding a moment later.
func (s realServer) waitForRole(tb testing.TB, namespace string) {
	tb.Helper()
	review := fmt.Sprintf(`apiVersion: authorization.k8s.io/v1
kind: SubjectAccessReview
spec:
  user: system:serviceaccount:%[1]s:default
  resourceAttributes: {namespace: %[1]s, group: coordination.k8s.io, resource: leases, verb: create}`, namespace)
	drivertest.Eventually(tb, "the role is in effect", func() bool {
		var result struct{ Status struct{ Allowed bool } }
		answer := s.create(tb, "/apis/authorization.k8s.io/v1/subjectaccessreviews", review)
		if err := json.Unmarshal(answer, &result); err != nil {
			tb.Fatal(err)
		}
		return result.Status.Allowed
	})
}

func (s realServer) create(tb testing.TB, path, object string) (answer []byte) {
	tb.Helper()
	answer, err := s.KubeCall(drivertest.Context(tb), "POST", path, object)
	if err != nil {
		tb.Fatal(err)
	}
	return answer
}
