package redis

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	goredis "github.com/redis/go-redis/v9"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/backend/internal/maxlease"
	"github.com/simba-go/simba/internal/startup/passwordfile"
)

// Store stores the leases of one namespace. It is safe for concurrent use, and all clients of a process can share one.
//
// A call returns at the deadline of its context. If the context is cancelled earlier, the call returns at the latest after the
// timeout of the connection (read_timeout, 5 s by default). The server may still execute the call after that.
type Store struct {
	addr         string // for error messages
	namespace    string
	keys         []string // the keys that every script gets; see lua/prelude.lua
	replicas     int
	maxLease     time.Duration
	acceptsLoss  bool          // see Options.OptionalDurability
	pingInterval time.Duration // the constant pingInterval, except in tests
	pingTimeout  time.Duration // the constant pingTimeout, except in tests

	router   *router
	received receivedTokens
	identity identitySource // constant after checkServer
	server   serverWatch

	hasOpened atomic.Bool // the store has opened a session, so it does not only observe

	lifetime context.Context // cancelled by Close
	cancel   context.CancelFunc

	mu      sync.Mutex
	closed  bool           // calls fail from now on
	running sync.WaitGroup // calls, watches and background cleanup

	closeOnce sync.Once
	closeErr  error // the result of Close
}

var (
	_ backend.Store      = (*Store)(nil)
	_ backend.Driver     = (*Store)(nil)
	_ backend.Watcher    = (*Store)(nil)
	_ backend.NoteStore  = (*Store)(nil)
	_ backend.TokenClock = (*Store)(nil)
	_ backend.Exchanger  = (*Store)(nil)
	_ backend.Taker      = (*Store)(nil)

	_ backend.ExtendedNoteStore = (*Store)(nil)
	_ backend.NoteExchanger     = (*Store)(nil)
	_ backend.CountingStore     = (*Store)(nil)
)

// Options configure a store that [New] opens. The zero value is ready to use.
type Options struct {
	// Namespace separates the users of one server: all keys begin with it, in braces. It has the form of a
	// lease name. The default is "simba".
	Namespace string
	// Replicas is the number of replicas that must confirm a new session, an acquisition, a renewal or a note (the store uses
	// the command WAIT). If fewer replicas confirm within a second, the outcome of the call is unknown, as if the answer was
	// lost. This makes it less likely that a failover loses writes; it is not consensus. The default is 0: the store does not
	// wait for replicas. The calls of a rate limit wait too, unless a key regains its burst within a second.
	Replicas int
	// MaxLease is the longest lease duration of all clients of the namespace. The store refuses
	// longer leases, and a server that may have lost data withholds grants for this long. Set it in
	// every client if their durations differ. The default is 0: no limit.
	MaxLease time.Duration
	// OptionalFailoverDetection accepts a server that does not report master_replid, as some hosted
	// services do. If such a server loses its latest writes in a restart or a failover, two clients
	// can hold one lease for up to a lease duration. Other servers are not affected. In a URL, it is
	// failover_detection=optional.
	OptionalFailoverDetection bool
	// OptionalDurability accepts keys of Once and checkpoints on a server without appendonly. After
	// a crash of that server, completed keys run again, and checkpoints go back. In a URL, it is
	// durability=optional.
	OptionalDurability bool
}

// Open opens a namespace of the server at a URL. The URL has the form that go-redis reads:
//
//	redis://user:password@host:6379/0?namespace=orders
//	rediss://host:6380                                            with TLS
//	redis://host:26379/0?master_name=mymaster&addr=host2:26379    behind Sentinel
//	redis://host:7000?addr=host2:7000&addr=host3:7000             a cluster
//
// The URL accepts the parameters of go-redis; namespace, replicas, max_lease, failover_detection and
// durability, as in [Options]; and for TLS the files ca, cert and key. The parameters addr of a cluster are optional: Open
// detects that a server belongs to a cluster.
//
// Open connects and checks that the server can be used. ctx limits only this check. Errors match [ErrURL], [ErrEviction],
// [ErrPermission] and the others of this package, and never contain the password.
func Open(ctx context.Context, url string) (*Store, error) {
	s, err := openURL(ctx, url)
	if err != nil {
		return nil, err
	}
	return s.checkFormat(ctx)
}

// openURL does what Open does, but accepts keys of any format.
func openURL(ctx context.Context, url string) (*Store, error) {
	config, err := parseURL(url, false)
	if err != nil {
		return nil, err
	}
	s, err := open(ctx, config)
	if errors.Is(err, ErrCluster) { // the URL of one node of a cluster looks like that of a single server
		if config, err = parseURL(url, true); err != nil {
			return nil, err
		}
		return open(ctx, config)
	}
	return s, err
}

// New opens a namespace of the server that client is connected to. client is a [*goredis.Client], which may use Sentinel, or a
// [*goredis.ClusterClient].
//
// The store copies the options of client and opens its own connections, because leases must not wait for a free connection, and
// their commands must not be sent twice. Hooks of client do not see the calls of the store. client must stay open until
// the store is closed. The application can use it for anything.
//
// Prefer a URL for Sentinel. With a Sentinel client, each renewal and each call for job records
// opens a short connection, a silent Sentinel costs several read timeouts, and a custom dialer must
// report the server as RemoteAddr. logging.Disable of go-redis silences that client's log.
func New(ctx context.Context, client goredis.UniversalClient, options Options) (*Store, error) {
	config, err := configOf(client)
	if err != nil {
		return nil, err
	}
	config.options = options
	s, err := open(ctx, config)
	if errors.Is(err, ErrCluster) {
		return nil, fmt.Errorf("%w; use a redis.ClusterClient", err)
	}
	if err != nil {
		return nil, err
	}
	return s.checkFormat(ctx)
}

func open(ctx context.Context, config clientConfig) (*Store, error) {
	namespace := config.options.Namespace
	if namespace == "" {
		namespace = DefaultNamespace
	}
	var nameErr *backend.NameError
	if errors.As(backend.CheckName(namespace), &nameErr) {
		return nil, fmt.Errorf("simba: redis: %w; got %q: %s", ErrNamespace, nameErr.Name, nameErr.Why)
	}
	if config.options.Replicas < 0 {
		return nil, backend.NewError(ErrURL, fmt.Sprintf("simba: redis: invalid number of replicas %d: want 0 or more", config.options.Replicas))
	}
	if err := maxlease.Validate(config.options.MaxLease); err != nil {
		return nil, backend.NewError(ErrURL, "simba: redis: "+err.Error())
	}
	s := &Store{
		addr: config.addr, namespace: namespace, replicas: config.options.Replicas,
		pingInterval: pingInterval, pingTimeout: pingTimeout,
		maxLease: config.options.MaxLease, acceptsLoss: config.options.OptionalDurability,
	}
	s.keys = []string{s.key(""), s.key("leases")}
	s.lifetime, s.cancel = context.WithCancel(context.Background())
	if file := passwordfile.FromContext(ctx); file != nil {
		config.usePasswordFile(file)
	}
	s.router = config.newRouter(s.lifetime, namespace)
	if err := s.checkServer(ctx, config.cluster != nil, config.options.OptionalFailoverDetection); err != nil {
		return nil, errors.Join(err, s.Close())
	}
	return s, nil
}

// DefaultNamespace is the namespace if the options do not name one.
const DefaultNamespace = "simba"

// key returns a key of the namespace. The braces are a hash tag: they put all keys of the namespace into one slot of a cluster,
// so that one script can use them.
func (s *Store) key(name string) string { return "{" + s.namespace + "}:" + name }

// leaseChannel returns the channel that announces that a lease is free.
func (s *Store) leaseChannel(name string) string { return s.key("leases:" + name) }

// handoverChannel returns the channel that announces that a lease has passed to another session.
func (s *Store) handoverChannel(name string) string { return s.key("handover:" + name) }

// sessionChannel returns the channel that announces the leases that a session gets from queues.
func (s *Store) sessionChannel(session string) string { return s.key("session:" + session) }

// Behavior implements [backend.Store].
func (s *Store) Behavior() actor.Behavior { return backend.ServeCounting(s) }

// TokensAreTimes implements [backend.TokenClock].
func (s *Store) TokensAreTimes() bool { return true }

// Close closes all connections and waits for all goroutines of the store. Running calls return [ErrClosed]. Open sessions
// are not closed; they expire. Further calls of Close return the result of the first one.
func (s *Store) Close() error {
	s.closeOnce.Do(func() {
		s.mu.Lock()
		s.closed = true
		s.mu.Unlock()
		s.cancel()
		s.closeErr = s.wrapErr(s.router.close())
		s.running.Wait()
	})
	return s.closeErr
}

// track makes Close wait until done is called. It fails if the store is closed.
func (s *Store) track() (done func(), err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closed {
		return nil, ErrClosed
	}
	s.running.Add(1)
	return s.running.Done, nil
}
