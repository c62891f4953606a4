package deployment

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"os"
	"strings"
	"time"

	"github.com/simba-go/simba/backend/kubernetes"
	"github.com/simba-go/simba/internal/testkit/servers"
	"github.com/simba-go/simba/internal/testkit/testprogram"
)

// controlPlane is an API server of Kubernetes with its etcd. A URL cannot have the credentials of a
// service account, so the URL of this deployment is only the namespace.
type controlPlane struct {
	*Deployment
	roots  *x509.CertPool
	tokens map[string]string // by user
}

const kubeRBAC = "/apis/rbac.authorization.k8s.io/v1/"

func startKubernetes(ctx context.Context, d *Deployment, _ int) error {
	if err := d.add(servers.KubeAPIServer()); err != nil {
		return err
	}
	k := &controlPlane{d, x509.NewCertPool(), make(map[string]string)}
	d.lack("Kubernetes has no command that ends a call", KillCalls)
	d.OneByOne, d.create, d.Refuse, d.Backup, d.Records = true, k.createNamespace, k.refuse, k.backup, k.records
	d.WhileFull = k.whileFull
	d.openThrough = func(_ context.Context, replace func(string) string) (Store, error) {
		return k.openAt(replace(k.nodes[0].URL), "app", namespace, false)
	}
	d.open = func(_ context.Context, name string) (Store, error) { return k.openAs("app", name, false) }
	d.OpenReader = func(context.Context) (Store, error) { return k.openAs("reader", namespace, false) }
	d.OpenOwn = func(context.Context) (Store, error) { return k.openAs("app", namespace, true) } // like client-go
	d.leads = func(ctx context.Context, _ int) error { return k.call(ctx, "GET", "/readyz", "") }
	authority, err := d.nodes[0].KubeCertificate()
	k.roots.AppendCertsFromPEM(authority)
	err = errors.Join(err, k.call(ctx, "POST", "/api/v1/namespaces", "metadata: {name: users}"),
		k.addUser(ctx, "app", "get, list, watch, create, update, delete"), k.addUser(ctx, "reader", "get, list, watch"))
	if err == nil {
		d.URL, err = d.create(ctx, namespace)
	}
	return err
}

func (k *controlPlane) call(ctx context.Context, method, path, body string) error {
	return failure(k.nodes[0].KubeCall(ctx, method, path, body))
}

// addUser creates a service account and a role with the same name.
func (k *controlPlane) addUser(ctx context.Context, user, verbs string) error {
	const accounts = "/api/v1/namespaces/users/serviceaccounts"
	name := "metadata: {name: " + user + "}\n"
	err := errors.Join(k.call(ctx, "POST", accounts, name),
		k.call(ctx, "POST", kubeRBAC+"clusterroles", name+"rules: [{apiGroups: [coordination.k8s.io], resources: [leases], verbs: ["+verbs+"]}]"))
	answer, failed := k.nodes[0].KubeCall(ctx, "POST", accounts+"/"+user+"/token", "spec: {audiences: []}")
	var request struct{ Status struct{ Token string } }
	err = errors.Join(err, failed, json.Unmarshal(answer, &request))
	k.tokens[user] = request.Status.Token
	return err
}

// bind gives a user its role in a namespace, and waits until that has an effect.
func (k *controlPlane) bind(ctx context.Context, user, name string) error {
	err := k.call(ctx, "POST", kubeRBAC+"namespaces/"+name+"/rolebindings", fmt.Sprintf(`metadata: {name: %[1]s}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: %[1]s}
subjects: [{kind: ServiceAccount, name: %[1]s, namespace: users}]`, user))
	if err != nil {
		return err
	}
	return await(ctx, "the role is bound", func(ctx context.Context) error {
		answer, err := k.nodes[0].KubeCall(ctx, "POST", "/apis/authorization.k8s.io/v1/subjectaccessreviews", fmt.Sprintf(
			`spec: {user: "system:serviceaccount:users:%s", resourceAttributes: {namespace: %s, verb: get, group: coordination.k8s.io, resource: leases}}`,
			user, name))
		var review struct{ Status struct{ Allowed bool } }
		err = errors.Join(err, json.Unmarshal(answer, &review))
		return expect(review.Status.Allowed, "access is denied", err)
	})
}

func (k *controlPlane) createNamespace(ctx context.Context, name string) (string, error) {
	err := errors.Join(k.call(ctx, "POST", "/api/v1/namespaces", "metadata: {name: "+name+"}"), k.bind(ctx, "app", name), k.bind(ctx, "reader", name))
	if err != nil {
		return "", err
	}
	store, err := k.openAs("app", name, false)
	if err != nil {
		return "", err
	}
	return name, errors.Join(store.MigrateNew(ctx), store.Close())
}

func (k *controlPlane) openAs(user, name string, http2 bool) (*kubernetes.Store, error) {
	return k.openAt(k.nodes[0].URL, user, name, http2)
}

func (k *controlPlane) openAt(server, user, name string, http2 bool) (*kubernetes.Store, error) {
	const idle = 128 // as in the store's own transport; with fewer, handshakes fill a slow link
	transport := &http.Transport{TLSClientConfig: &tls.Config{RootCAs: k.roots}, MaxIdleConnsPerHost: idle, ForceAttemptHTTP2: http2}
	client := &http.Client{Transport: Bearer{transport, k.tokens[user]}}
	return kubernetes.New(kubernetes.Options{Namespace: name, Server: server, Client: client})
}

// Bearer is a transport that adds a token to each request.
type Bearer struct {
	*http.Transport
	// Token identifies the user.
	Token string
}

// RoundTrip implements [http.RoundTripper].
func (b Bearer) RoundTrip(request *http.Request) (*http.Response, error) {
	request = request.Clone(request.Context())
	request.Header.Set("Authorization", "Bearer "+b.Token)
	return b.Transport.RoundTrip(request)
}

func (k *controlPlane) refuse(ctx context.Context, refuse bool) error {
	if refuse {
		return k.call(ctx, "DELETE", kubeRBAC+"namespaces/"+namespace+"/rolebindings/app", "")
	}
	return k.bind(ctx, "app", namespace)
}

func (k *controlPlane) records(ctx context.Context) (int, error) {
	answer, err := k.nodes[0].KubeCall(ctx, "GET", "/apis/coordination.k8s.io/v1/namespaces/"+namespace+"/leases", "")
	var list struct{ Items []struct{} }
	err = errors.Join(err, json.Unmarshal(answer, &list))
	return len(list.Items), err
}

func (k *controlPlane) backup(ctx context.Context) (Restore, error) {
	etcd := k.nodes[0].Storage()
	return func(ctx context.Context, lease time.Duration) error {
		return restartAll(ctx, k.nodes, func(int) error {
			time.Sleep(lease)
			return errors.Join(os.RemoveAll(etcd.Path("data")), etcd.RunTool(ctx, "etcdctl", "snapshot", "restore", "backup", "--data-dir=data"))
		})
	}, etcd.RunTool(ctx, "etcdctl", "--endpoints="+etcd.Addr, "snapshot", "save", "backup")
}

// whileFull sets a ResourceQuota. Only the controller manager lowers its count after a deletion.
func (k *controlPlane) whileFull(ctx context.Context, f func()) error {
	const quotas = "/api/v1/namespaces/" + namespace + "/resourcequotas"
	const leases = "/apis/coordination.k8s.io/v1/namespaces/" + namespace + "/leases"
	controller, err := k.startQuotaController()
	if err != nil {
		return err
	}
	defer controller.Stop()
	count, err := k.records(ctx)
	if err != nil {
		return err
	}
	quota := fmt.Sprintf("metadata: {name: leases}\nspec: {hard: {count/leases.coordination.k8s.io: %d}}", count)
	if err := k.call(ctx, "POST", quotas, quota); err != nil {
		return err
	}
	err = await(ctx, "the quota is enforced", func(ctx context.Context) error {
		refusal := k.call(ctx, "POST", leases+"?dryRun=All", "metadata: {name: probe}")
		return expect(strings.Contains(fmt.Sprint(refusal), "exceeded quota"), fmt.Sprint("got ", refusal), nil)
	})
	if err == nil {
		f()
	}
	return errors.Join(err, k.call(ctx, "DELETE", quotas+"/leases", ""))
}

func (k *controlPlane) startQuotaController() (*servers.Server, error) {
	port, err := servers.FreePort()
	authority, failed := k.nodes[0].KubeCertificate()
	if err := errors.Join(err, failed); err != nil {
		return nil, err
	}
	config := fmt.Sprintf(`apiVersion: v1
kind: Config
clusters: [{name: main, cluster: {server: %q, certificate-authority: authority.crt}}]
users: [{name: admin, user: {token: admin}}]
contexts: [{name: main, context: {cluster: main, user: admin}}]
current-context: main
`, k.nodes[0].URL)
	return servers.Custom{
		Program: "kube-controller-manager", Package: testprogram.KubernetesPackage, Port: port,
		Files: map[string]string{"kubeconfig": config, "authority.crt": string(authority)},
		Args: []string{"--kubeconfig=kubeconfig", "--controllers=resourcequota-controller", "--leader-elect=false",
			"--bind-address=127.0.0.1", fmt.Sprint("--secure-port=", port)},
	}.Start()
}
