// Package nats keeps leases in a key-value bucket of NATS JetStream. See docs/backends/nats.md for the limits and
// the permissions.
//
// The client discovers the other servers of a cluster. A bucket needs only a history of 1. Clients
// warn at 80% of its max_bytes or max_msgs.
//
// Each key of Once leaves a marker for a minute. Starts and simba jobs read the markers, so they
// are slower right after thousands of new keys.
package nats

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"regexp"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/backend/cas"
	"github.com/simba-go/simba/backend/internal/maxlease"
)

// ErrURL is the error for a URL or an option that is invalid.
var ErrURL = backend.NewError(backend.ErrURL, "invalid configuration")

// Store keeps leases in one bucket. It is safe for concurrent use, and all clients of a process can share one.
type Store struct {
	*cas.Store
	link  *link
	close func() // closes the connection if Open has made it
}

// Options configure a store that [New] opens. The zero value is ready to use.
type Options struct {
	// Bucket is the name of the key-value bucket, "simba" by default. New creates the bucket if it does not exist.
	Bucket string
	// Replicas is the number of servers that have the data of a new bucket. By default it is 3,
	// or 1 if the servers cannot place three.
	Replicas int
	// MaxLease is the longest lease duration that the store accepts, and the time for which it
	// withholds leases after a loss of all data; see [cas.Options]. In a URL, it is max_lease.
	MaxLease time.Duration
	// OptionalDurability accepts keys of Once and checkpoints in a bucket with storage: memory or
	// persist_mode: async. After a crash of the servers, completed keys run again, and checkpoints go
	// back. In a URL, it is durability=optional.
	OptionalDurability bool
}

// Open connects to the servers of a URL, and opens a bucket:
//
//	nats://host:4222
//	nats://user:password@host1:4222,host2:4222/?bucket=billing&replicas=3
//	tls://host:4222/?creds=/etc/nats/billing.creds
//
// The parameters are those of [Options], and creds, a file with the credentials of a user. With
// TLS, ca is a file with the CAs to trust, and cert and key are a client certificate.
//
// ctx limits the opening. Errors never contain the password.
func Open(ctx context.Context, url string) (*Store, error) {
	conn, options, err := connect(ctx, url)
	if err != nil {
		return nil, err
	}
	store, err := New(ctx, conn, options)
	if err != nil {
		conn.Close()
		return nil, err
	}
	store.close = conn.Close
	return store, nil
}

// New opens a bucket over a connection of the caller, who closes the connection after the store.
//
// Give the connection the options MaxReconnects(-1) and IgnoreAuthErrorAbort(), or an outage can
// close it forever.
func New(ctx context.Context, conn *nats.Conn, options Options) (*Store, error) {
	options.Bucket = cmp.Or(options.Bucket, defaultBucket)
	b, err := openBucket(ctx, conn, options)
	if err != nil {
		return nil, fmt.Errorf("simba: nats: bucket %.100s: %w", options.Bucket, err)
	}
	casOptions := cas.Options{MaxLease: options.MaxLease}
	if !options.OptionalDurability {
		casOptions.NotDurable = notDurable(b.config)
	}
	store, err := cas.NewWithOptions(b, casOptions)
	if err != nil {
		b.close()
		return nil, err
	}
	return &Store{Store: store, link: b.link, close: func() {}}, nil
}

const defaultBucket = "simba"

var validBucket = regexp.MustCompile(`^[A-Za-z0-9_-]{1,252}$`)

// check returns an error for an invalid option.
func (o Options) check() error {
	if !validBucket.MatchString(o.Bucket) {
		return fmt.Errorf("invalid bucket %.40q: want 1 to 252 characters of A-Z a-z 0-9 _ -", o.Bucket)
	}
	return maxlease.Validate(o.MaxLease)
}

// openBucket opens a bucket, and creates it if it does not exist.
func openBucket(ctx context.Context, conn *nats.Conn, options Options) (*bucket, error) {
	if err := options.check(); err != nil {
		return nil, fmt.Errorf("%w: %w", ErrURL, err)
	}
	l := newLink(conn, options.Bucket)
	b, err := call(ctx, l, func(ctx context.Context) (*bucket, error) { return bindBucket(ctx, l, options) })
	if err != nil {
		l.close()
	}
	return b, err
}

// bindBucket is one attempt of openBucket.
func bindBucket(ctx context.Context, l *link, options Options) (*bucket, error) {
	js, err := jetstream.New(l.conn)
	if err != nil {
		return nil, err
	}
	name, subjects := "KV_"+options.Bucket, "$KV."+options.Bucket+"."
	stream, err := openStream(ctx, js, jetstream.StreamConfig{
		Name: name, Subjects: []string{subjects + ">"}, Replicas: options.Replicas,
		MaxMsgsPerSubject: 1, Discard: jetstream.DiscardNew, DenyDelete: true, AllowRollup: true,
		AllowMsgTTL: true,  // only for the markers of deleted keys
		AllowDirect: false, // direct reads may be answered by a replica that is behind
	})
	if err != nil {
		return nil, err
	}
	l.markOpened()
	config := stream.CachedInfo().Config
	if config.MaxAge != 0 {
		return nil, fmt.Errorf("%w: the bucket deletes its keys after %v; want a bucket without a TTL", ErrURL, config.MaxAge)
	}
	kv, err := js.KeyValue(ctx, options.Bucket)
	if err != nil {
		return nil, err
	}
	// This makes the library ask the leader, even if the bucket allows direct reads. A leader that
	// is cut off can show old records until it steps down, but confirms no write.
	stream.CachedInfo().Config.AllowDirect = false
	b := &bucket{link: l, js: js, config: config, kv: kv, stream: stream, subjects: subjects}
	if config.AllowMsgTTL {
		// Markers count for max_msgs. So in a full bucket on a single server, room appears only a
		// minute after keys were removed.
		b.markerTTL = time.Minute
	}
	return b, nil
}

// openStream opens the stream of a bucket, and creates it if it does not exist.
func openStream(ctx context.Context, js jetstream.JetStream, config jetstream.StreamConfig) (jetstream.Stream, error) {
	stream, err := js.Stream(ctx, config.Name)
	if errors.Is(err, jetstream.ErrStreamNotFound) {
		stream, err = createStream(ctx, js, config)
	}
	if errors.Is(err, jetstream.ErrStreamNameAlreadyInUse) { // another process has just created it
		return js.Stream(ctx, config.Name)
	}
	return stream, err
}

// Close ends the store's goroutines, and closes the connection if [Open] has made it. It does not end open sessions, because their
// clients may still rely on them: they expire. Close can be called again, and always returns nil.
func (s *Store) Close() error {
	s.Store.Close()
	s.link.close()
	s.close()
	return nil
}
