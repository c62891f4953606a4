package nats

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/simba-go/simba/backend/cas"
)

// bucket implements [cas.KV] on a key-value bucket of JetStream. The version of a record is the sequence number of its message.
//
// Records have no TTL: JetStream drops the TTL of a key when the key is updated.
type bucket struct {
	js       jetstream.JetStream
	config   jetstream.StreamConfig // of the stream when it was opened
	kv       jetstream.KeyValue
	stream   jetstream.Stream // has the records as messages
	subjects string           // the beginning of their subjects
	// markerTTL is how long the marker of a deleted key stays in the bucket. It is 0 if the bucket keeps markers for good.
	markerTTL time.Duration
}

var (
	_ cas.KV       = (*bucket)(nil)
	_ cas.Notifier = (*bucket)(nil)
)

// toBucket and fromBucket translate keys: those of a bucket have no colons, and dots only between their parts.
var (
	toBucket   = strings.NewReplacer("/", ".", ".", "/", ":", "=")
	fromBucket = strings.NewReplacer(".", "/", "/", ".", "=", ":")
)

// Get implements [cas.KV].
func (b *bucket) Get(ctx context.Context, key string) (cas.Entry, error) {
	e, err := b.kv.Get(ctx, toBucket.Replace(key))
	if errors.Is(err, jetstream.ErrKeyNotFound) {
		return cas.Entry{Key: key}, nil
	}
	if err != nil {
		return cas.Entry{}, explain(err)
	}
	return entry(e), nil
}

func entry(e jetstream.KeyValueEntry) cas.Entry {
	return cas.Entry{Key: fromBucket.Replace(e.Key()), Value: e.Value(), Version: strconv.FormatUint(e.Revision(), 10)}
}

// Put implements [cas.KV].
func (b *bucket) Put(ctx context.Context, key string, value []byte, version string) (string, error) {
	var written uint64
	var err error
	if version == "" {
		written, err = b.create(ctx, toBucket.Replace(key), value)
	} else {
		var revision uint64
		if revision, err = strconv.ParseUint(version, 10, 64); err == nil {
			written, err = b.kv.Update(ctx, toBucket.Replace(key), value, revision)
		}
	}
	if err != nil {
		return "", explain(err)
	}
	return strconv.FormatUint(written, 10), nil
}

// create creates a record. If the servers have lost the bucket, it creates that again first. Each session begins with a new record.
func (b *bucket) create(ctx context.Context, key string, value []byte) (revision uint64, err error) {
	revision, err = b.kv.Create(ctx, key, value)
	if !errors.Is(err, jetstream.ErrNoStreamResponse) {
		return revision, err
	}
	if _, err := openStream(ctx, b.js, b.config); err != nil {
		return 0, fmt.Errorf("opening the bucket again: %w", err)
	}
	return b.kv.Create(ctx, key, value)
}

// Delete implements [cas.KV]. It replaces the record by a marker: a server that leads a group of replicas compares the versions only
// of messages that are written.
func (b *bucket) Delete(ctx context.Context, key, version string) error {
	revision, err := strconv.ParseUint(version, 10, 64)
	if err != nil {
		return err
	}
	options := []jetstream.KVDeleteOpt{jetstream.LastRevision(revision)}
	if b.markerTTL > 0 {
		options = append(options, jetstream.PurgeTTL(b.markerTTL))
	}
	return explain(b.kv.Purge(ctx, toBucket.Replace(key), options...))
}

// List implements [cas.KV]. It does not use the watch of package jetstream, which waits for ever if the server deletes a marker while it
// sends the records.
func (b *bucket) List(ctx context.Context, prefix string) (entries []cas.Entry, err error) {
	consumer, err := b.stream.CreateConsumer(ctx, jetstream.ConsumerConfig{
		FilterSubject: b.subjects + toBucket.Replace(prefix) + "*", DeliverPolicy: jetstream.DeliverLastPerSubjectPolicy,
		AckPolicy: jetstream.AckNonePolicy, MemoryStorage: true, Replicas: 1, InactiveThreshold: listTimeout,
	})
	if err != nil {
		return nil, err
	}
	defer b.stream.DeleteConsumer(ctx, consumer.CachedInfo().Name) // if this fails, the server deletes it after listTimeout
	for received, empty := uint64(0), 0; ; {
		before := received
		batch, err := consumer.FetchNoWait(1000)
		if err != nil {
			return nil, err
		}
		for message := range batch.Messages() {
			received++
			header := message.Headers()
			if header.Get("KV-Operation") != "" || header.Get(jetstream.MarkerReasonHeader) != "" {
				continue // the marker of a deleted key
			}
			metadata, err := message.Metadata()
			if err != nil {
				return nil, err
			}
			entries = append(entries, cas.Entry{
				Key: fromBucket.Replace(strings.TrimPrefix(message.Subject(), b.subjects)), Value: message.Data(),
				Version: strconv.FormatUint(metadata.Sequence.Stream, 10),
			})
		}
		// A batch also ends without an error if the connection was lost.
		info, err := consumer.Info(ctx)
		if err != nil {
			return nil, err
		}
		if info.Delivered.Consumer != received {
			return nil, fmt.Errorf("the connection lost %d of %d records", info.Delivered.Consumer-received, info.Delivered.Consumer)
		}
		if received == before {
			empty++
		}
		if info.NumPending == 0 || empty > 1 {
			return entries, nil
		}
	}
}

// listTimeout is how long the server keeps a list that no client reads.
const listTimeout = 10 * time.Second

// Watch implements [cas.Notifier].
func (b *bucket) Watch(ctx context.Context, prefix string, changed func(cas.Entry)) error {
	watcher, err := b.kv.Watch(ctx, toBucket.Replace(prefix)+"*", jetstream.UpdatesOnly(), jetstream.IgnoreDeletes())
	if err != nil {
		return explain(err)
	}
	defer watcher.Stop()
	changed(cas.Entry{})
	for {
		select {
		case e, open := <-watcher.Updates():
			if !open && ctx.Err() == nil {
				return errors.New("the watch of the bucket has ended")
			}
			if e != nil {
				changed(entry(e))
			}
		case <-ctx.Done():
			return nil
		}
	}
}

// explain replaces the errors of JetStream for a wrong version by [cas.ErrChanged].
func explain(err error) error {
	if errors.Is(err, jetstream.ErrKeyExists) || errors.Is(err, jetstream.ErrKeyRevisionMismatch) {
		return cas.ErrChanged
	}
	return err
}
