package redis

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"net"
	"time"

	goredis "github.com/redis/go-redis/v9"

	"github.com/simba-go/simba/backend/internal/hosturl"
)

// tlsSource is what a URL says about TLS.
type tlsSource struct {
	files    hosturl.TLSFiles
	host     string // the first one in the URL
	insecure bool
}

func (s *tlsSource) load() (*tls.Config, error) {
	config, err := s.files.Load()
	if err == nil {
		config.ServerName, config.InsecureSkipVerify = s.host, s.insecure
	}
	return config, err
}

// defaultDialTimeout is that of go-redis.
const defaultDialTimeout = 5 * time.Second

// dialer returns a dialer for go-redis, or nil if s is nil. It reads the files for each connection,
// because certificates are replaced while programs run. It accepts a certificate for the host of
// the URL, which all nodes may share, and one for the node itself.
func (s *tlsSource) dialer(timeout time.Duration) func(ctx context.Context, network, addr string) (net.Conn, error) {
	if s == nil {
		return nil
	}
	return func(ctx context.Context, network, addr string) (net.Conn, error) {
		config, err := s.load()
		if err != nil {
			return nil, err
		}
		dial := goredis.NewDialer(&goredis.Options{DialTimeout: cmp.Or(timeout, defaultDialTimeout), TLSConfig: config})
		conn, err := dial(ctx, network, addr)
		if node, _, _ := net.SplitHostPort(addr); node != s.host && errors.As(err, new(x509.HostnameError)) {
			config.ServerName = node
			return dial(ctx, network, addr)
		}
		return conn, err
	}
}
