package s3

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/aws/retry"
	"github.com/aws/aws-sdk-go-v2/service/s3"

	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/backend/cas"
	"github.com/simba-go/simba/backend/internal/maxlease"
)

// ErrURL is the error for a URL or an option that is invalid, and for a server that cannot keep leases.
var ErrURL = backend.NewError(backend.ErrURL, "invalid configuration")

// Store keeps leases in one bucket. It is safe for concurrent use, and all clients of a process can share one.
type Store struct{ *cas.Store }

// Options configure a store that [New] opens.
type Options struct {
	// Bucket is the name of the bucket, which must exist.
	Bucket string
	// Prefix begins the keys of all objects, "simba" by default. A slash follows it. Stores with different prefixes are independent.
	Prefix string
	// MaxLease is the longest lease duration that the store accepts, and the time for which it
	// withholds leases after a loss of all data; see [cas.Options]. In a URL, it is max_lease.
	MaxLease time.Duration
}

// Open opens the store of a URL:
//
//	s3://bucket
//	s3://bucket/prefix?region=eu-central-1
//	s3://bucket/prefix?endpoint=https://minio:9000
//
// The credentials come from the environment, the files in ~/.aws or the machine's role. If the URL has
// no region, it comes from the environment or ~/.aws, but not from the machine. ctx limits the opening.
func Open(ctx context.Context, url string) (*Store, error) {
	client, options, err := clientOf(ctx, url)
	if err != nil {
		return nil, err
	}
	return New(ctx, client, options)
}

// clientOf returns the client and the options that a URL describes.
func clientOf(ctx context.Context, url string) (client *s3.Client, options Options, err error) {
	options, parameters, err := parseURL(url)
	if err == nil {
		client, err = newClient(ctx, parameters)
	}
	if err != nil {
		return nil, options, fmt.Errorf("simba: s3: %w", err)
	}
	return client, options, nil
}

// New opens a store with a client of the caller. It writes an object to find out whether the server obeys the conditions of writes, and
// deletes it. If the user may only read, or the bucket is full, that check is put off until the
// first write.
//
// If the program's transfers can exhaust the client's MaxConnsPerHost, give the store a separate
// client.
func New(ctx context.Context, client *s3.Client, options Options) (*Store, error) {
	b, err := openBucket(ctx, client, options)
	if err != nil {
		return nil, fmt.Errorf("simba: s3: bucket %.100s: %w", options.Bucket, err)
	}
	store, err := cas.NewWithOptions(b, cas.Options{MaxLease: options.MaxLease})
	if err != nil {
		return nil, err
	}
	return &Store{store}, nil
}

// MigrateURL does the work of [cas.Store.Migrate] for the store of a URL, and lists the steps. A
// dry run writes nothing, so it does not check the server's conditional writes.
func MigrateURL(ctx context.Context, url string, options backend.MigrateOptions) (backend.Migration, error) {
	client, location, err := clientOf(ctx, url)
	if err != nil {
		return backend.Migration{}, err
	}
	b, err := newBucket(client, location)
	if err == nil && !options.DryRun {
		err = b.ensureChecked(ctx)
	}
	if err != nil {
		return backend.Migration{}, fmt.Errorf("simba: s3: bucket %.100s: %w", location.Bucket, err)
	}
	store, err := cas.NewWithOptions(b, cas.Options{MaxLease: location.MaxLease})
	if err != nil {
		return backend.Migration{}, err
	}
	defer store.Close()
	return store.MigrateWithOptions(ctx, options)
}

var validPrefix = regexp.MustCompile(`^[A-Za-z0-9_.-]+(/[A-Za-z0-9_.-]+)*$`)

func openBucket(ctx context.Context, client *s3.Client, options Options) (*bucket, error) {
	b, err := newBucket(client, options)
	if err != nil {
		return nil, err
	}
	if err = b.ensureChecked(ctx); errors.Is(err, backend.ErrPermission) || errors.Is(err, cas.ErrFull) {
		_, err = b.read(ctx, "store/state")
	}
	return b, err
}

// newBucket checks the options, and sends no requests.
func newBucket(client *s3.Client, options Options) (*bucket, error) {
	if err := maxlease.Validate(options.MaxLease); err != nil {
		return nil, fmt.Errorf("%w: %w", ErrURL, err)
	}
	if options.Bucket == "" {
		return nil, fmt.Errorf("%w: the bucket has no name", ErrURL)
	}
	if options.Prefix == "" {
		options.Prefix = "simba"
	}
	if !validPrefix.MatchString(options.Prefix) {
		return nil, fmt.Errorf("%w: invalid prefix %.100q: want characters of A-Z a-z 0-9 . _ - and single slashes between them", ErrURL, options.Prefix)
	}
	client = s3.New(client.Options(), func(o *s3.Options) {
		// The answer to a write while another one for the same object is in flight. It says nothing about the version.
		o.Retryer = retry.AddWithErrorCodes(o.Retryer, "ConditionalRequestConflict")
		if retryer, ok := o.Retryer.(aws.RetryerV2); ok {
			o.Retryer = quickWhenFull{retryer}
		}
		// Not all servers know the checksums that the client adds by default.
		o.RequestChecksumCalculation = aws.RequestChecksumCalculationWhenRequired
		o.ResponseChecksumValidation = aws.ResponseChecksumValidationWhenRequired
		o.HTTPClient = withRedial(o.HTTPClient, "")
	})
	return &bucket{client: client, name: options.Bucket, prefix: options.Prefix + "/", checking: make(chan struct{}, 1)}, nil
}
