// Command testserver runs a real kube-apiserver for the tests of package kubernetes, with an etcd server in the same process. Its argument is
// the port. It keeps all files in its working directory. The certificate is in apiserver.crt, and the token "admin" may do everything.
//
// It is a module of its own, because it has the dependencies of Kubernetes: the first build takes a quarter of an hour. So only make kubernetes
// builds it, and the other commands leave it out.
package main

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"io/fs"
	neturl "net/url"
	"os"

	"go.etcd.io/etcd/server/v3/embed"
	"k8s.io/component-base/cli"
	"k8s.io/kubernetes/cmd/kube-apiserver/app"
)

func main() {
	etcd, err := prepare()
	if err != nil {
		fmt.Fprintln(os.Stderr, "testserver:", err)
		os.Exit(1)
	}
	server := app.NewAPIServerCommand()
	server.SetArgs([]string{
		"--bind-address=127.0.0.1", "--secure-port=" + os.Args[1], "--cert-dir=.",
		"--etcd-servers=http://" + etcd,
		"--authorization-mode=RBAC", "--token-auth-file=" + tokens,
		"--service-account-issuer=https://kubernetes.default.svc",
		"--service-account-key-file=" + signingKey, "--service-account-signing-key-file=" + signingKey,
		"--service-cluster-ip-range=10.0.0.0/24",
		"--endpoint-reconciler-type=none", // it refuses addresses of the loopback interface
	})
	os.Exit(cli.Run(server))
}

const tokens, signingKey = "tokens.csv", "service-accounts.key"

// prepare writes the files that the API server reads, and starts etcd. It returns the address of etcd.
func prepare() (etcd string, err error) {
	if err := os.WriteFile(tokens, []byte("admin,admin,admin,system:masters\n"), 0o600); err != nil {
		return "", err
	}
	if _, err := os.Stat(signingKey); errors.Is(err, fs.ErrNotExist) { // after a restart, the tokens of service accounts are still valid
		if err := writeKey(signingKey); err != nil {
			return "", err
		}
	}
	config := embed.NewConfig()
	config.Dir, config.LogLevel = "data", "error"
	anyPort := neturl.URL{Scheme: "http", Host: "127.0.0.1:0"}
	config.ListenClientUrls, config.ListenPeerUrls = []neturl.URL{anyPort}, []neturl.URL{anyPort}
	server, err := embed.StartEtcd(config)
	if err != nil {
		return "", err
	}
	<-server.Server.ReadyNotify()
	return server.Clients[0].Addr().String(), nil
}

func writeKey(file string) error {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return err
	}
	der, err := x509.MarshalECPrivateKey(key)
	if err != nil {
		return err
	}
	return os.WriteFile(file, pem.EncodeToMemory(&pem.Block{Type: "EC PRIVATE KEY", Bytes: der}), 0o600)
}
