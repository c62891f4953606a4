package main

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"sync/atomic"

	"github.com/simba-go/simba/backend/kubernetes"
	"github.com/simba-go/simba/internal/testkit/servers"
)

// kubernetesPeer is nil without the build tag kubernetes, because client-go takes long to compile.
var kubernetesPeer func(connect func() http.RoundTripper) library

const namespace = "bench"

func startKubernetes(c config) (*store, error) {
	server, err := atDistance(c.rtt)(servers.KubeAPIServer())
	if err != nil {
		return nil, err
	}
	certificate, err := server.KubeCertificate()
	if err != nil {
		return nil, err
	}
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(certificate)
	var calls atomic.Int64
	connect := func() http.RoundTripper {
		return &transport{&http.Transport{TLSClientConfig: &tls.Config{RootCAs: roots}, MaxIdleConnsPerHost: goroutines}, &calls}
	}
	open := func(_ context.Context, url string) (*kubernetes.Store, error) {
		return kubernetes.New(kubernetes.Options{Namespace: namespace, Server: url, Client: &http.Client{Transport: connect()}})
	}
	libraries := []library{simbaOn(open)}
	if kubernetesPeer != nil {
		libraries = append(libraries, kubernetesPeer(connect))
	}
	// Like kubectl proxy, the gateway adds the credentials for other processes.
	gateway := httptest.NewServer(&httputil.ReverseProxy{
		Rewrite:   func(r *httputil.ProxyRequest) { r.SetURL(&url.URL{Scheme: "https", Host: server.Addr}) },
		Transport: &transport{&http.Transport{TLSClientConfig: &tls.Config{RootCAs: roots}, ForceAttemptHTTP2: true}, &calls},
		ErrorLog:  slog.NewLogLogger(slog.DiscardHandler, slog.LevelError),
	})
	return &store{
		server: server,
		prepare: func(ctx context.Context) error {
			if _, err := server.KubeCall(ctx, "POST", "/api/v1/namespaces", "apiVersion: v1\nkind: Namespace\nmetadata: {name: "+namespace+"}"); err != nil {
				return err
			}
			s, err := open(ctx, server.URL)
			if err != nil {
				return err
			}
			defer s.Close()
			return s.MigrateNew(ctx)
		},
		libraries:  libraries,
		url:        "kubernetes:" + namespace + "?server=" + gateway.URL,
		maxClients: 101,
		calls:      func(context.Context) (float64, error) { return float64(calls.Load()), nil },
		stop: func() error {
			defer gateway.Close()
			return server.Stop()
		},
	}, nil
}

// transport sends requests as an administrator, and counts them.
type transport struct {
	*http.Transport
	calls *atomic.Int64
}

func (t *transport) RoundTrip(request *http.Request) (*http.Response, error) {
	t.calls.Add(1)
	request = request.Clone(request.Context())
	request.Header.Set("Authorization", "Bearer admin")
	return t.Transport.RoundTrip(request)
}
