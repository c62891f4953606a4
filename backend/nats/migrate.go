package nats

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/backend/cas"
)

// MigrateURL creates the bucket of a URL if it is missing, does the work of [cas.Store.Migrate],
// and lists the steps.
func MigrateURL(ctx context.Context, url string, options backend.MigrateOptions) (backend.Migration, error) {
	conn, location, err := connect(ctx, url)
	if err != nil {
		return backend.Migration{}, err
	}
	defer conn.Close()
	missing, err := isMissing(ctx, conn, location.Bucket)
	if err != nil {
		return backend.Migration{}, fmt.Errorf("simba: nats: bucket %s: %w", location.Bucket, err)
	}
	var kv cas.KV = cas.NewMemory() // stands for the empty bucket that a dry run does not create
	if !missing || !options.DryRun {
		b, err := openBucket(ctx, conn, location)
		if err != nil {
			return backend.Migration{}, fmt.Errorf("simba: nats: bucket %s: %w", location.Bucket, err)
		}
		defer b.close()
		kv = b
	}
	store, err := cas.NewWithOptions(kv, cas.Options{MaxLease: location.MaxLease})
	if err != nil {
		return backend.Migration{}, err
	}
	defer store.Close()
	m, err := store.MigrateWithOptions(ctx, options)
	if missing {
		m.Steps = slices.Insert(m.Steps, 0, "create the bucket "+location.Bucket)
	}
	return m, err
}

// isMissing reports whether the servers have no bucket of this name.
func isMissing(ctx context.Context, conn *nats.Conn, name string) (bool, error) {
	js, err := jetstream.New(conn)
	if err != nil {
		return false, err
	}
	l := newLink(conn, name)
	defer l.close()
	_, err = call(ctx, l, func(ctx context.Context) (jetstream.Stream, error) { return js.Stream(ctx, "KV_"+name) })
	if errors.Is(err, jetstream.ErrStreamNotFound) {
		return true, nil
	}
	return false, err
}
