// Package s3 keeps leases as objects in a bucket of Amazon S3, or of a compatible server that has conditional writes. See
// docs/backends/s3.md for the guarantees and their limits, the costs, the permissions, and the objects.
package s3

import (
	"context"
	"fmt"
	"regexp"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/aws/retry"
	"github.com/aws/aws-sdk-go-v2/service/s3"

	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/backend/cas"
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
}

// Open opens the store of a URL:
//
//	s3://bucket
//	s3://bucket/prefix?region=eu-central-1
//	s3://bucket/prefix?endpoint=https://minio:9000
//
// The credentials, and the region if the URL has none, come from the environment, the files in ~/.aws or the machine, as for the
// command aws. ctx limits the opening.
func Open(ctx context.Context, url string) (*Store, error) {
	options, parameters, err := parseURL(url)
	if err != nil {
		return nil, fmt.Errorf("simba: s3: %w", err)
	}
	client, err := newClient(ctx, parameters)
	if err != nil {
		return nil, fmt.Errorf("simba: s3: %w", err)
	}
	return New(ctx, client, options)
}

// New opens a store with a client of the caller. It writes an object to find out whether the server obeys the conditions of writes, and
// deletes it.
func New(ctx context.Context, client *s3.Client, options Options) (*Store, error) {
	b, err := openBucket(ctx, client, options)
	if err != nil {
		return nil, fmt.Errorf("simba: s3: bucket %s: %w", options.Bucket, err)
	}
	return &Store{cas.New(b)}, nil
}

var validPrefix = regexp.MustCompile(`^[A-Za-z0-9_.-]+(/[A-Za-z0-9_.-]+)*$`)

func openBucket(ctx context.Context, client *s3.Client, options Options) (*bucket, error) {
	if options.Bucket == "" {
		return nil, fmt.Errorf("%w: the bucket has no name", ErrURL)
	}
	if options.Prefix == "" {
		options.Prefix = "simba"
	}
	if !validPrefix.MatchString(options.Prefix) {
		return nil, fmt.Errorf("%w: invalid prefix %q: want characters of A-Z a-z 0-9 . _ - and single slashes between them", ErrURL, options.Prefix)
	}
	client = s3.New(client.Options(), func(o *s3.Options) {
		// The answer to a write while another one for the same object is in flight. It says nothing about the version.
		o.Retryer = retry.AddWithErrorCodes(o.Retryer, "ConditionalRequestConflict")
		// Not all servers know the checksums that the client adds by default.
		o.RequestChecksumCalculation = aws.RequestChecksumCalculationWhenRequired
		o.ResponseChecksumValidation = aws.ResponseChecksumValidationWhenRequired
	})
	b := &bucket{client: client, name: options.Bucket, prefix: strings.TrimSuffix(options.Prefix, "/") + "/"}
	return b, b.check(ctx)
}
