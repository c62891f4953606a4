package zookeeper

import (
	"cmp"
	"context"
	"crypto/tls"
	"fmt"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/go-zookeeper/zk"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/backend/internal/hosturl"
	"github.com/simba-go/simba/backend/internal/lifetime"
	"github.com/simba-go/simba/backend/internal/maxlease"
	"github.com/simba-go/simba/backend/internal/pace"
	"github.com/simba-go/simba/backend/internal/room"
	"github.com/simba-go/simba/internal/startup/passwordfile"
)

// Store stores the leases of one namespace in an ensemble. It is safe for concurrent use, and all clients of a process can share
// one. Each session has its own connection. All other reads share one connection.
//
// A call returns soon after its context is done. The servers may still execute it after that.
type Store struct {
	servers      []string // host:port
	delays       *serverDelays
	tree         tree
	acl          atomic.Pointer[acl]
	passwordFile *passwordfile.File // may be nil
	dial         dialer
	clock        actor.Clock
	maxLease     time.Duration

	lastNumber uint32 // the constant lastNumber, except in tests
	manyNotes  int    // likewise

	leaderTime atomic.Pointer[reading] // the last one
	capacity   pace.Check
	room       room.Maker
	loss       lossDetector

	lifetime *lifetime.Lifetime // ended by Close, with mu held

	readers atomic.Pointer[[]zk.ACL] // see nodeACL

	held heldNames // names that must be read, or whose queue must be joined, to acquire them

	mu            sync.Mutex
	sessions      map[string]*session
	currentReader *reader              // the shared connection for reads, nil until it is needed
	listeners     map[*eventPaths]bool // running watches
}

var (
	_ backend.Store      = (*Store)(nil)
	_ backend.Driver     = (*Store)(nil)
	_ backend.Watcher    = (*Store)(nil)
	_ backend.TokenClock = (*Store)(nil)
	_ backend.NoteStore  = (*Store)(nil)

	_ backend.ExtendedNoteStore = (*Store)(nil)
)

// Options configure a store that [New] opens. The zero value is ready to use.
type Options struct {
	// Namespace is the path of the node below which the store keeps its data. The default is "/simba". The store
	// creates the node if it does not exist, and then grants no lease for 17 seconds: see [Store.MigrateNew]. Its elements have
	// the form of lease names. The path can have up to 128 bytes.
	Namespace string
	// User and Password are for the digest scheme. With a user, only that user can access the nodes. Without one, every
	// client can.
	User, Password string
	// TLS is the configuration for TLS, nil for connections without TLS. The default of ServerName is the host of each server.
	TLS *tls.Config
	// Dial opens connections, for example through a proxy. The default is a [net.Dialer]. The store adds TLS itself.
	Dial func(ctx context.Context, network, address string) (net.Conn, error)
	// MaxLease is the longest lease duration of all clients of the namespace. The store refuses
	// longer leases, and a namespace that it had to create withholds grants for this long instead of
	// 17 seconds. Give every client the same value. The default is 0: no limit.
	MaxLease time.Duration

	tlsFiles     *hosturl.TLSFiles  // from which TLS was loaded, if the options come from a URL
	passwordFile *passwordfile.File // from which Password was read; may be nil
}

// usePasswordOf replaces the password of a URL with that of its file, if ctx has one.
func (o *Options) usePasswordOf(ctx context.Context) {
	if o.passwordFile = passwordfile.FromContext(ctx); o.passwordFile != nil {
		o.Password = o.passwordFile.Password()
	}
}

// Open opens a namespace of the ensemble at a URL:
//
//	zookeeper://host1:2181,host2:2181,host3:2181/namespace
//	zookeeper://user:password@host1,host2/apps/billing?tls=true&ca=/etc/ssl/zookeeper.pem
//
// The default port is 2181, and the default namespace is "/simba". User and password are as in [Options]; special characters in
// them are escaped with %. The parameter tls=true turns on TLS. For TLS, there are the parameters ca, a file with the authorities
// to trust instead of those of the system, and cert and key, the files of a client certificate.
// The parameter max_lease is [Options.MaxLease].
//
// ctx limits the opening, as with [New]. Errors never contain the password.
func Open(ctx context.Context, url string) (*Store, error) {
	servers, options, err := parseURL(url)
	if err != nil {
		return nil, fmt.Errorf("simba: zookeeper: %w: %w", ErrURL, err)
	}
	options.usePasswordOf(ctx)
	return New(ctx, servers, options)
}

// New opens a namespace of an ensemble. Each server is a host or a host:port. Give several servers, so that the store can use
// another one if one does not answer.
//
// New connects and checks that the namespace can be used. ctx limits only this check. Errors match [ErrURL], [ErrPermission] and
// the others of this package.
func New(ctx context.Context, servers []string, options Options) (*Store, error) {
	s, err := newStore(servers, options)
	if err != nil {
		return nil, fmt.Errorf("simba: zookeeper: %w", err)
	}
	if err := s.prepare(ctx); err != nil {
		s.closeWithin(ctx)
		return nil, s.wrapErr(err)
	}
	return s, nil
}

// closeWithin calls Close, but does not wait for it longer than ctx. If a server does not answer, Close takes a second.
func (s *Store) closeWithin(ctx context.Context) {
	closed := make(chan struct{})
	go func() {
		defer close(closed)
		s.Close()
	}()
	select {
	case <-closed:
	case <-ctx.Done():
	}
}

func newStore(servers []string, options Options) (*Store, error) {
	addresses, err := hosturl.Addresses(servers, defaultPort)
	if err := cmp.Or(err, maxlease.Validate(options.MaxLease)); err != nil {
		return nil, fmt.Errorf("%w: %w", ErrURL, err)
	}
	root, err := checkNamespace(options.Namespace)
	if err != nil {
		return nil, err
	}
	acl, err := newACL(options.User, options.Password)
	if err != nil {
		return nil, err
	}
	s := &Store{
		servers: addresses, tree: tree{root}, passwordFile: options.passwordFile, dial: newDialer(options), clock: actor.SystemClock{}, lastNumber: lastNumber,
		sessions: make(map[string]*session), listeners: make(map[*eventPaths]bool),
		delays: newServerDelays(), maxLease: options.MaxLease, lifetime: lifetime.New(), manyNotes: manyNotes,
	}
	s.acl.Store(&acl)
	return s, nil
}

// BatchLimits implements [backend.BatchLimiter]. The requests of a session share one connection, on
// which renewals wait behind them, and a call has only 2 s by default.
func (s *Store) BatchLimits() backend.BatchLimits {
	return backend.BatchLimits{Candidates: maxParallel, Releases: maxRemoved, Notes: 128}
}

// Behavior implements [backend.Store].
func (s *Store) Behavior() actor.Behavior { return backend.ServeExtended(s) }

// Close closes all connections and waits for all goroutines of the store. Running calls return [ErrClosed]. Close does not end open
// sessions, because their clients may still rely on them; the servers let them expire. Close can be called again, and always
// returns nil.
func (s *Store) Close() error {
	s.mu.Lock()
	s.lifetime.End()
	sessions, reader := s.sessions, s.currentReader
	s.sessions, s.currentReader = nil, nil
	s.mu.Unlock()
	for _, open := range sessions {
		open.abandon(ErrClosed)
	}
	if reader != nil {
		reader.client.close(ErrClosed)
	}
	s.lifetime.Wait()
	return nil
}

// TokensAreTimes implements [backend.TokenClock].
func (s *Store) TokensAreTimes() bool { return false }

// wrapErr adds the servers and the namespace to an error.
func (s *Store) wrapErr(err error) error {
	if err == nil || isExpired(err) {
		return err
	}
	return fmt.Errorf("simba: zookeeper: %s%s: %w", strings.Join(s.servers, ","), s.tree.root, explain(err))
}
