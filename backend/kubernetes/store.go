// Package kubernetes keeps leases as Lease objects of the Kubernetes API, in one namespace. It needs no library of Kubernetes. See
// docs/backends/kubernetes.md for the limits and the role.
//
// In a pod, the store follows rotations of the service account's token and of the CA. The API
// server goes through all objects of a namespace for each list, so clients warn from 5,000 objects
// on.
package kubernetes

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"net/http"
	neturl "net/url"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"time"

	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/backend/cas"
	"github.com/simba-go/simba/backend/internal/fanout"
	"github.com/simba-go/simba/backend/internal/hosturl"
	"github.com/simba-go/simba/backend/internal/maxlease"
)

// parameterNames are the parameters of a URL.
var parameterNames = []string{"server", maxlease.Parameter}

// ErrURL is the error for a URL or an option that is invalid.
var ErrURL = backend.NewError(backend.ErrURL, "invalid configuration")

// Store keeps leases in one namespace. It is safe for concurrent use, and all clients of a process can share one.
type Store struct {
	*cas.Store
	client *http.Client
}

// Options configure a store that [New] opens. The zero value is for a pod that keeps its leases in its own namespace.
type Options struct {
	// Namespace is the namespace of the Lease objects, by default that of the pod. It must exist.
	Namespace string
	// Server is the URL of the API server, such as https://10.0.0.1:6443. If it is empty, the process must run in a pod, and uses the API
	// server and the service account of the pod.
	Server string
	// Client sends the requests to Server, and adds the credentials. The default has none, which suits kubectl proxy. It must
	// not have a Timeout, because watches last for minutes.
	Client *http.Client
	// MaxLease is the longest lease duration that the store accepts, and the time for which it
	// withholds leases after a loss of all data; see [cas.Options]. In a URL, it is max_lease.
	MaxLease time.Duration
}

// Open opens the store of a URL:
//
//	kubernetes:billing                                the namespace billing, from a pod
//	kubernetes:                                       the namespace of the pod
//	kubernetes:billing?server=http://127.0.0.1:8001   through kubectl proxy
//
// Open sends no requests.
func Open(_ context.Context, url string) (*Store, error) {
	options, err := parseURL(url)
	if err != nil {
		return nil, fmt.Errorf("simba: kubernetes: %w", err)
	}
	return New(options)
}

func parseURL(url string) (Options, error) {
	rest, ok := strings.CutPrefix(url, "kubernetes:")
	if !ok {
		return Options{}, fmt.Errorf("%w: want kubernetes:NAMESPACE", ErrURL)
	}
	namespace, query, _ := strings.Cut(rest, "?")
	parameters, err := hosturl.ParseParameters(query, parameterNames...)
	options := Options{Namespace: namespace, Server: parameters.Get("server")}
	if err == nil {
		options.MaxLease, err = parameters.MaxLease()
	}
	if err == nil && strings.Contains(namespace, "@") {
		err = errors.New("the URL has a user or a password; want kubernetes:NAMESPACE")
	}
	if err != nil {
		return Options{}, fmt.Errorf("%w: %w", ErrURL, err)
	}
	return options, nil
}

// MigrateURL does the work of [cas.Store.Migrate] for the store of a URL, and lists the steps.
func MigrateURL(ctx context.Context, url string, options backend.MigrateOptions) (backend.Migration, error) {
	store, err := Open(ctx, url)
	if err != nil {
		return backend.Migration{}, err
	}
	defer store.Close()
	return store.MigrateWithOptions(ctx, options)
}

// serviceAccount is the folder with the credentials of a pod.
const serviceAccount = "/var/run/secrets/kubernetes.io/serviceaccount"

// New opens a store. It sends no requests.
//
// A program with a *rest.Config of client-go can use its credentials. Its Timeout must be 0, and
// its Host must begin with https://.
//
//	client, err := rest.HTTPClientFor(config)
//	// ...
//	store, err := kubernetes.New(kubernetes.Options{Namespace: "billing", Server: config.Host, Client: client})
func New(options Options) (*Store, error) {
	store, err := open(options, serviceAccount)
	if err != nil {
		return nil, fmt.Errorf("simba: kubernetes: %w", err)
	}
	return store, nil
}

var validNamespace = regexp.MustCompile(`^[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?$`)

func open(options Options, account string) (*Store, error) {
	r, err := openRecords(options, account)
	if err != nil {
		return nil, err
	}
	store, err := cas.NewWithOptions(r, cas.Options{MaxLease: options.MaxLease})
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrURL, err)
	}
	return &Store{Store: store, client: r.api.client}, nil
}

func openRecords(options Options, account string) (*records, error) {
	if options.Server == "" {
		if options.Client != nil {
			return nil, fmt.Errorf("%w: a Client needs a Server", ErrURL)
		}
		if err := fromPod(&options, account); err != nil {
			return nil, err
		}
	}
	if !validNamespace.MatchString(options.Namespace) {
		return nil, fmt.Errorf("%w: invalid namespace %.80q; want kubernetes:NAMESPACE", ErrURL, options.Namespace)
	}
	server, err := neturl.Parse(options.Server)
	if err != nil || server.Scheme != "http" && server.Scheme != "https" || server.Host == "" {
		return nil, fmt.Errorf("%w: invalid server; want https://HOST:PORT", ErrURL)
	}
	if strings.Contains(server.Path+server.RawQuery+server.Fragment, "@") { // the host may be a part of a password
		return nil, fmt.Errorf("%w: invalid server: an @ follows its host", ErrURL)
	}
	if options.Client == nil {
		if err := hosturl.CheckPorts(server.Host); err != nil {
			return nil, fmt.Errorf("%w: %w", ErrURL, err)
		}
		options.Client = &http.Client{Transport: newTransport(nil)}
	}
	login := server.User
	server.User = nil // errors quote the URL
	a := &api{
		client: options.Client, login: login, namespace: options.Namespace, window: fanout.NewWindow(callWindow),
		leases: server.JoinPath("apis/coordination.k8s.io/v1/namespaces", options.Namespace, "leases"),
	}
	return &records{api: a, labels: make(map[string]string)}, nil
}

// newTransport returns a transport that speaks HTTP/1.1: each request has a connection of its own, so a renewal does not wait for others.
func newTransport(roots *x509.CertPool) *http.Transport {
	return &http.Transport{
		Proxy:               http.ProxyFromEnvironment,
		DialContext:         (&net.Dialer{Timeout: 10 * time.Second}).DialContext,
		TLSHandshakeTimeout: 10 * time.Second,
		TLSClientConfig:     &tls.Config{RootCAs: roots},
		MaxIdleConnsPerHost: 128, // as many as a batch uses
		IdleConnTimeout:     90 * time.Second,
	}
}

// fromPod completes the options with what Kubernetes gives to each pod: the address of the API server, and a folder with the credentials.
func fromPod(options *Options, account string) error {
	host, port := os.Getenv("KUBERNETES_SERVICE_HOST"), os.Getenv("KUBERNETES_SERVICE_PORT")
	if host == "" || port == "" {
		return fmt.Errorf("%w: this process does not run in a pod of Kubernetes: KUBERNETES_SERVICE_HOST is not set; "+
			"elsewhere, run kubectl proxy and use kubernetes:NAMESPACE?server=http://127.0.0.1:8001", ErrURL)
	}
	transport := &podTransport{caFile: filepath.Join(account, "ca.crt")}
	if _, err := transport.current(); err != nil {
		return err
	}
	if options.Namespace == "" {
		namespace, err := os.ReadFile(filepath.Join(account, "namespace"))
		if err != nil {
			return err
		}
		options.Namespace = strings.TrimSpace(string(namespace))
	}
	options.Server = "https://" + net.JoinHostPort(host, port)
	options.Client = &http.Client{Transport: &withToken{transport, filepath.Join(account, "token")}}
	return nil
}

// withToken adds the token of a service account to each request. Kubernetes replaces the file with the token about every hour.
type withToken struct {
	transport
	file string
}

// RoundTrip implements [http.RoundTripper].
func (t *withToken) RoundTrip(request *http.Request) (*http.Response, error) {
	token, err := os.ReadFile(t.file)
	if err != nil {
		return nil, err
	}
	request = request.Clone(request.Context())
	request.Header.Set("Authorization", "Bearer "+strings.TrimSpace(string(token)))
	return t.transport.RoundTrip(request)
}

// Close ends the store's goroutines. It does not end open sessions, because their clients may still rely on them: they expire. Close can be
// called again, and always returns nil.
func (s *Store) Close() error {
	s.Store.Close()
	s.client.CloseIdleConnections()
	return nil
}
