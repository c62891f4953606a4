package zookeeper

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/simba-go/simba/backend/internal/drivertest"
	"github.com/simba-go/simba/internal/testkit/servers"
)

// newCertificate returns a certificate that is removed when the test ends.
func newCertificate(t *testing.T) *servers.Certificate {
	c, err := servers.NewCertificate()
	servers.Check(t, err)
	t.Cleanup(func() { c.Remove() })
	return c
}

// The store connects to a server that uses TLS and requires a client certificate.
func TestTLS(t *testing.T) {
	t.Parallel()
	own, client, keyStore := newCertificate(t), newCertificate(t), filepath.Join(t.TempDir(), "server.pem")
	key, keyErr := os.ReadFile(own.KeyFile)
	certificate, err := os.ReadFile(own.File)
	servers.Check(t, errors.Join(keyErr, err, os.WriteFile(keyStore, append(key, certificate...), 0o600)))
	port, err := servers.FreePort()
	servers.Check(t, err)
	secure := fmt.Sprint("127.0.0.1:", port)
	server, err := servers.ZooKeeper(
		"serverCnxnFactory=org.apache.zookeeper.server.NettyServerCnxnFactory",
		fmt.Sprintf("secureClientPort=%d", port), "secureClientPortAddress=127.0.0.1",
		"ssl.keyStore.location="+keyStore, "ssl.trustStore.location="+client.File, "ssl.clientAuth=need",
	)
	servers.Check(t, err)
	defer server.Stop()
	ctx, cancel := context.WithTimeout(context.Background(), waitLimit)
	defer cancel()
	url := fmt.Sprintf("zookeeper://%s/simba?tls=true&ca=%s", secure, own.File)
	opened, err := Open(ctx, url+"&cert="+client.File+"&key="+client.KeyFile)
	if err != nil {
		t.Fatal(err)
	}
	defer opened.Close()
	s := &store{opened, drivertest.NewClient(t, opened)}
	session := s.OpenSession(time.Minute)
	if err := s.MigrateNew(ctx); err != nil {
		t.Fatal(err)
	}
	s.MustAcquire(session, "a")
	s.MustRenew(session)

	// A new connection reads the files again.
	rotated := newCertificate(t).File
	_, options, err := parseURL(strings.Replace(url, own.File, rotated, 1))
	if err := errors.Join(err, os.Remove(rotated), os.Link(own.File, rotated)); err != nil {
		t.Fatal(err)
	}
	conn, err := newDialer(options)(ctx, secure)
	if errors.As(err, new(*tls.CertificateVerificationError)) {
		t.Errorf("after a rotation of the CA: %v", err)
	} else if err == nil {
		conn.Close()
	}

	for url, want := range map[string]string{
		url: "", // the server closes the connection without a reason
		fmt.Sprintf("zookeeper://%s/simba?tls=true", secure):                       "unknown authority",
		fmt.Sprintf("zookeeper://0.0.0.0:%d/simba?tls=true&ca=%s", port, own.File): "not 0.0.0.0", // this machine, by a name that the certificate lacks
	} {
		var last error
		drivertest.Eventually(t, url, func() bool { // on a slow machine, the first handshakes can time out
			ctx, cancel := context.WithTimeout(ctx, time.Second)
			defer cancel()
			other, err := Open(ctx, url)
			if err == nil {
				other.Close()
				t.Fatalf("Open(%q) succeeded", url)
			}
			last = err
			return strings.Contains(err.Error(), want) && (want == "" || ctx.Err() == nil) // without waiting for the deadline
		})
		t.Logf("%s: %v", url, last)
	}
}
