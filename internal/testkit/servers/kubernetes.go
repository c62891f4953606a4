package servers

import (
	"bytes"
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strconv"

	"github.com/simba-go/simba/internal/testkit/testprogram"
)

// KubeAPIServer starts an API server of Kubernetes and an etcd server for it. The token "admin" may
// do everything. args are appended to its command line.
func KubeAPIServer(args ...string) (*Server, error) {
	spec := singleEtcd("etcd", "logger: zap")
	spec.conda = testprogram.KubeEtcdPackage
	spec.args = func(*Server) []string { return []string{"--config-file", "etcd.yaml"} }
	storage, err := start(spec)
	if err != nil {
		return nil, err
	}
	return start(serverSpec{
		program:    "kube-apiserver",
		conda:      testprogram.KubernetesPackage,
		storage:    storage,
		stopSignal: os.Kill,
		prepare:    writeKubeCredentials,
		args: func(s *Server) []string {
			return append([]string{
				"--bind-address=127.0.0.1", "--advertise-address=127.0.0.1", "--secure-port=" + strconv.Itoa(s.port),
				"--cert-dir=.", "--etcd-servers=http://" + storage.Addr,
				"--authorization-mode=RBAC", "--token-auth-file=" + kubeTokens,
				"--service-account-issuer=https://kubernetes.default.svc",
				"--service-account-key-file=" + kubeSigningKey, "--service-account-signing-key-file=" + kubeSigningKey,
				"--service-cluster-ip-range=10.0.0.0/24",
				"--endpoint-reconciler-type=none", // it refuses addresses of the loopback interface
			}, args...)
		},
		url: func(s *Server) string { return "https://" + s.Addr },
		ping: func(ctx context.Context, s *Server) error {
			_, err := s.KubeCall(ctx, "GET", "/readyz", "")
			return err
		},
	})
}

const kubeTokens, kubeSigningKey = "tokens.csv", "service-accounts.key"

func writeKubeCredentials(_ context.Context, s *Server) error {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return err
	}
	der, err := x509.MarshalECPrivateKey(key) // the server cannot take the public key from PKCS #8
	if err != nil {
		return err
	}
	text := pem.EncodeToMemory(&pem.Block{Type: "EC PRIVATE KEY", Bytes: der})
	if err := os.WriteFile(s.Path(kubeSigningKey), text, 0o600); err != nil {
		return err
	}
	return os.WriteFile(s.Path(kubeTokens), []byte("admin,admin,admin,system:masters\n"), 0o600)
}

// KubeCertificate returns the certificate of an API server, in the PEM format.
func (s *Server) KubeCertificate() ([]byte, error) {
	return os.ReadFile(filepath.Join(s.dir, "apiserver.crt"))
}

// KubeCall sends a request to an API server as an administrator. The body is YAML or JSON.
func (s *Server) KubeCall(ctx context.Context, method, path, body string) (answer []byte, err error) {
	certificate, err := s.KubeCertificate()
	if err != nil {
		return nil, err
	}
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(certificate)
	request, err := http.NewRequestWithContext(ctx, method, s.URL+path, bytes.NewReader([]byte(body)))
	if err != nil {
		return nil, err
	}
	request.Header.Set("Authorization", "Bearer admin")
	request.Header.Set("Content-Type", "application/yaml")
	request.Header.Set("Accept", "application/json")
	client := http.Client{Transport: &http.Transport{DisableKeepAlives: true, TLSClientConfig: &tls.Config{RootCAs: roots}}}
	response, err := client.Do(request)
	if err != nil {
		return nil, err
	}
	defer response.Body.Close()
	answer, err = io.ReadAll(response.Body)
	if err == nil && response.StatusCode >= 300 {
		err = fmt.Errorf("%s %s: %s: %s", method, path, response.Status, answer)
	}
	return answer, err
}
