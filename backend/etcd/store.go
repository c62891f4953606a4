// Package etcd stores leases in etcd.
//
// A session is a key that is attached to an etcd lease, and a lease is valid if and only if the key of its session exists. See
// docs/backends/etcd.md for the guarantees and their limits, and the errors.
//
// While the cluster has no leader, sessions are neither renewed nor ended. A new leader starts the
// time of each session again, and adds an election timeout, so it never shortens a lease.
//
// The package is a module of its own, because etcd's client needs gRPC.
package etcd

import (
	"context"
	"crypto/tls"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
	"google.golang.org/grpc"
	"google.golang.org/grpc/backoff"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/backend/internal/hosturl"
	"github.com/simba-go/simba/backend/internal/lifetime"
	"github.com/simba-go/simba/backend/internal/maxlease"
	"github.com/simba-go/simba/backend/internal/pace"
	"github.com/simba-go/simba/backend/internal/room"
	"github.com/simba-go/simba/internal/startup/passwordfile"
)

// Store stores the leases of one namespace in an etcd cluster. It is safe for concurrent use, and all clients of a process can share
// one. It has one connection to each member.
//
// A call returns soon after its context is done. The cluster may still execute it after that.
type Store struct {
	endpoints []string // host:port
	keys      keys
	client    *clientv3.Client
	clock     actor.Clock
	tokens    tokenClock
	revision  atomic.Int64  // of the last answer
	term      atomic.Uint64 // the raft term of the last read
	maxLease  time.Duration // see Options
	login     *login        // nil without a password
	tls       *handshaker   // nil without TLS
	life      *lifetime.Lifetime

	namespace atomic.Int64            // that of the last session
	stopwatch atomic.Pointer[reading] // the last one
	capacity  pace.Check
	room      room.Maker

	mu       sync.Mutex
	sessions map[string]*session
	watches  map[*watch]context.CancelFunc // nil until the first one; see restartWatches
}

var (
	_ backend.Store      = (*Store)(nil)
	_ backend.Driver     = (*Store)(nil)
	_ backend.Watcher    = (*Store)(nil)
	_ backend.Diagnoser  = (*Store)(nil)
	_ backend.TokenClock = (*Store)(nil)
	_ backend.NoteStore  = (*Store)(nil)

	_ backend.ExtendedNoteStore = (*Store)(nil)
)

// Options configure a store that [New] opens. The zero value is ready to use.
type Options struct {
	// Namespace is the beginning of all keys of the store, without the slash after it. The default is "simba". Its elements, which
	// are separated by slashes, have the form of lease names. It can have up to 128 bytes.
	Namespace string
	// User and Password are for clusters with authentication.
	User, Password string
	// TLS is the configuration for TLS, nil for connections without TLS.
	TLS *tls.Config
	// DialOptions are further options of gRPC, for example a dialer that uses a proxy.
	DialOptions []grpc.DialOption
	// MaxLease is the longest lease duration that the store accepts, and the time for which it
	// withholds leases after a loss of data. Give all clients the same value. With 0, a session
	// waits for its own lease duration. In a URL, it is max_lease.
	MaxLease time.Duration

	tlsFiles     *hosturl.TLSFiles  // from which TLS was loaded, if the options come from a URL
	passwordFile *passwordfile.File // from which Password was read; may be nil
}

// Open opens a namespace of the cluster at a URL:
//
//	etcd://host1:2379,host2:2379,host3:2379/namespace
//	etcd://user:password@host1,host2/apps/billing?tls=true&ca=/etc/ssl/etcd.pem
//
// The default port is 2379, and the default namespace is "simba". User and password are as in [Options]; special characters in
// them are escaped with %. The parameter tls=true turns on TLS. For TLS, there are the parameters ca, a file with the authorities
// to trust instead of those of the system, and cert and key, the files of a client certificate.
//
// ctx limits the opening, as with [New]. Errors never contain the password.
func Open(ctx context.Context, url string) (*Store, error) {
	endpoints, options, err := parseURL(url)
	if err != nil {
		return nil, fmt.Errorf("simba: etcd: %w", err)
	}
	options.passwordFile = passwordfile.FromContext(ctx)
	return New(ctx, endpoints, options)
}

// New opens a namespace of a cluster. Each endpoint is a host or a host:port of a member. Give all members, so that the store can use
// another one if one does not answer.
//
// New connects and checks that the namespace can be read. ctx limits only this check. Errors match [ErrURL], [ErrPermission] and
// the others of this package.
func New(ctx context.Context, endpoints []string, options Options) (*Store, error) {
	s, err := newStore(endpoints, options)
	if err != nil {
		return nil, fmt.Errorf("simba: etcd: %w", err)
	}
	if err := s.connect(ctx); err != nil {
		err = s.wrapErr(err)
		s.Close()
		return nil, err
	}
	return s, nil
}

// readClock reads the offset of tokens.
func (s *Store) readClock(ctx context.Context) error {
	answers, _, err := s.read(ctx, clientv3.OpGet(s.keys.clock()), clientv3.OpGet(s.keys.offset()))
	if err != nil {
		return err
	}
	var saved uint64
	if err := decode(answers[1].Kvs, &saved); err != nil {
		return err
	}
	s.tokens.saved.Store(saved)
	_, err = s.tokens.learn(answers[0].Kvs, s.clock.Now())
	return err
}

// Times after which gRPC closes a connection to a member that does not answer.
const (
	pingAfter   = 10 * time.Second // the shortest time that gRPC allows
	pingTimeout = 3 * time.Second
)

// reconnect makes gRPC try again soon. By default it waits for up to two minutes, and a session would expire.
var reconnect = grpc.ConnectParams{
	Backoff:           backoff.Config{BaseDelay: 50 * time.Millisecond, Multiplier: 1.6, Jitter: 0.2, MaxDelay: time.Second},
	MinConnectTimeout: 2 * time.Second,
}

// window is how many bytes a member may send without an acknowledgement. Without a fixed size, gRPC measures the bandwidth with a ping after
// nearly every answer.
const window = 1 << 20

func newStore(endpoints []string, options Options) (*Store, error) {
	addresses, err := checkEndpoints(endpoints)
	if err != nil {
		return nil, err
	}
	keys, err := newKeys(options.Namespace)
	if err != nil {
		return nil, err
	}
	if err := maxlease.Validate(options.MaxLease); err != nil {
		return nil, fmt.Errorf("%w: %w", ErrURL, err)
	}
	dial := []grpc.DialOption{grpc.WithConnectParams(reconnect), grpc.WithStaticConnWindowSize(window), grpc.WithStaticStreamWindowSize(window)}
	dial = append(dial, useOneMember...)
	s := &Store{
		endpoints: addresses, keys: keys, clock: actor.SystemClock{}, maxLease: options.MaxLease,
		life: lifetime.New(), sessions: make(map[string]*session),
	}
	s.tokens.wall = func() int64 { return time.Now().UnixMicro() }
	if options.User != "" && options.Password != "" {
		s.login = &login{store: s, user: options.User, password: options.Password, file: options.passwordFile}
		dial = append(dial, grpc.WithPerRPCCredentials(s.login))
	}
	if options.TLS != nil {
		s.tls = newHandshaker(options, len(addresses))
		dial = append(dial, grpc.WithTransportCredentials(s.tls))
	}
	s.client, err = clientv3.New(clientv3.Config{
		Endpoints: addresses, TLS: options.TLS, DialOptions: append(dial, options.DialOptions...),
		DialKeepAliveTime: pingAfter, DialKeepAliveTimeout: pingTimeout, Logger: zap.NewNop(),
		MaxUnaryRetries: 1, // counts attempts; the store repeats calls itself
	})
	return s, err
}

// TokensAreTimes implements [backend.TokenClock]. It returns false: tokens run ahead of the clock.
func (s *Store) TokensAreTimes() bool { return false }

// BatchLimits implements [backend.BatchLimiter].
func (s *Store) BatchLimits() backend.BatchLimits {
	return backend.BatchLimits{Candidates: 100}
}

// Behavior implements [backend.Store].
func (s *Store) Behavior() actor.Behavior { return backend.ServeExtended(s) }

// Close closes all connections and waits for all goroutines of the store. Running calls return an error. Close does not end open
// sessions, because their clients may still rely on them; the cluster lets them expire. Close can be called again, and always
// returns nil.
func (s *Store) Close() error {
	s.life.End()
	s.mu.Lock()
	s.sessions = nil
	s.mu.Unlock()
	s.client.Close() // returns the error of its own context
	s.life.Wait()
	return nil
}

// wrapErr adds the endpoints and the namespace to an error.
func (s *Store) wrapErr(err error) error {
	if err == nil || isExpired(err) {
		return err
	}
	if s.life.Ended() {
		err = ErrClosed
	} else if untrusted := s.tls.failure(); untrusted != nil && unanswered(err) {
		err = fmt.Errorf("%w; %w", err, untrusted)
	}
	return fmt.Errorf("simba: etcd: %s/%s: %w", strings.Join(s.endpoints, ","), strings.TrimSuffix(s.keys.prefix, "/"), explain(err))
}
