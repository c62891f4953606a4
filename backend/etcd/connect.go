package etcd

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"sync"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc/connectivity"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/status"

	"github.com/simba-go/simba/backend/internal/hosturl"
)

// connect makes the first request of a store. The library waits for a connection until the context
// ends and then drops the reason why there was none, so connect finds that out.
func (s *Store) connect(ctx context.Context) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	if s.tls != nil {
		defer context.AfterFunc(s.tls.hopeless, cancel)()
	}
	err := s.readClock(ctx)
	if untrusted := s.tls.failure(); err != nil && ctx.Err() != nil && untrusted != nil {
		return untrusted
	}
	if conn := s.client.ActiveConnection(); unanswered(err) && conn.GetState() == connectivity.TransientFailure {
		ctx, cancel := context.WithTimeout(s.life.Context(), 100*time.Millisecond)
		defer cancel()
		// Without the library, a request fails immediately with the last error of the connection.
		if _, cause := pb.NewKVClient(conn).Range(ctx, &pb.RangeRequest{Key: []byte(s.keys.clock())}); cause != nil {
			err = fmt.Errorf("%w; %s", err, status.Convert(cause).Message())
		}
	}
	return err
}

// handshaker makes TLS connections. It reads the files of a URL again for each, so certificates can
// be rotated, and remembers the members that it does not trust.
type handshaker struct {
	credentials.TransportCredentials
	files    *hosturl.TLSFiles // may be nil
	members  int
	hopeless context.Context // ends when no member is trusted
	giveUp   context.CancelFunc

	mu        sync.Mutex
	untrusted map[string]error // by member
}

func newHandshaker(options Options, members int) *handshaker {
	h := &handshaker{
		TransportCredentials: credentials.NewTLS(options.TLS), files: options.tlsFiles,
		members: members, untrusted: make(map[string]error),
	}
	h.hopeless, h.giveUp = context.WithCancel(context.Background())
	return h
}

// Clone implements [credentials.TransportCredentials]. All connections share one handshaker.
func (h *handshaker) Clone() credentials.TransportCredentials { return h }

// ClientHandshake implements [credentials.TransportCredentials].
func (h *handshaker) ClientHandshake(ctx context.Context, member string, raw net.Conn) (net.Conn, credentials.AuthInfo, error) {
	current := h.TransportCredentials // also while the files are being replaced
	if config, err := h.files.Load(); err == nil && config != nil {
		current = credentials.NewTLS(config)
	}
	conn, info, err := current.ClientHandshake(ctx, member, raw)
	h.mu.Lock()
	defer h.mu.Unlock()
	delete(h.untrusted, member)
	if _, ok := errors.AsType[*tls.CertificateVerificationError](err); ok {
		h.untrusted[member] = err
	}
	if len(h.untrusted) >= h.members {
		h.giveUp()
	}
	return conn, info, err
}

// failure returns an error if the last certificate of a member was not trusted. h may be nil.
func (h *handshaker) failure() error {
	if h == nil {
		return nil
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	for member, err := range h.untrusted {
		return fmt.Errorf("the certificate of %s is not trusted; check the host name and the parameter ca: %w", member, err)
	}
	return nil
}
