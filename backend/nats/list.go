package nats

import (
	"context"
	"iter"
	"maps"
	"slices"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/simba-go/simba/backend/cas"
	"github.com/simba-go/simba/backend/internal/fanout"
)

const (
	// consumeAbove is the number of keys above which List creates a consumer.
	consumeAbove = 256
	// maxParallel is the largest number of keys that List reads at the same time.
	maxParallel = 64
	// listTimeout is how long the server keeps a consumer that no client reads.
	listTimeout = 10 * time.Second
)

// List implements [cas.KV]. It asks the leader for the keys, and reads each. A consumer is faster
// for many keys, but the cluster may place it on a replica that is behind or silent.
func (b *bucket) List(ctx context.Context, prefix string) (entries []cas.Entry, err error) {
	filter := b.subject(prefix) + "*"
	info, err := b.info(ctx, jetstream.WithSubjectFilter(filter))
	if err != nil {
		return nil, err
	}
	subjects := slices.Collect(maps.Keys(info.State.Subjects))
	var consumed map[string]*jetstream.RawStreamMsg
	if len(subjects) > consumeAbove {
		consumed = b.consume(ctx, filter)
	}
	messages := make([]*jetstream.RawStreamMsg, len(subjects))
	var missing []int
	for i, subject := range subjects {
		if messages[i] = consumed[subject]; messages[i] == nil {
			missing = append(missing, i)
		}
	}
	err = fanout.Run(len(missing), maxParallel, func(k int) (err error) {
		i := missing[k]
		messages[i], err = b.last(ctx, subjects[i])
		return err
	})
	if err != nil {
		return nil, err
	}
	for _, message := range messages {
		if isRecord(message) {
			entries = append(entries, b.entryOf(message))
		}
	}
	return entries, nil
}

// consume returns the last message of each subject, or nil if it cannot show that they are up to
// date. It does not use the watch of package jetstream, which waits forever if the server deletes a
// marker while it sends the records.
func (b *bucket) consume(ctx context.Context, filter string) map[string]*jetstream.RawStreamMsg {
	newest, err := b.last(ctx, filter)
	if err != nil || newest == nil {
		return nil
	}
	consumer, remove, err := b.newConsumer(ctx, jetstream.ConsumerConfig{FilterSubject: filter, DeliverPolicy: jetstream.DeliverLastPerSubjectPolicy})
	if err != nil {
		return nil
	}
	defer remove()
	messages := make(map[string]*jetstream.RawStreamMsg)
	for received := uint64(0); ctx.Err() == nil; {
		before, complete := received, false
		batch, err := consumer.FetchNoWait(1000)
		if err != nil {
			return nil
		}
		for m := range messagesOf(ctx, batch) {
			received++
			metadata, err := m.Metadata()
			if err != nil || metadata.Sequence.Consumer != received { // the connection has lost some
				return nil
			}
			messages[m.Subject()] = rawMessage(m, metadata)
			complete = complete || metadata.NumPending == 0 && metadata.Sequence.Stream >= newest.Sequence
		}
		if complete {
			return messages
		}
		if received == before {
			break
		}
	}
	return nil
}

// messagesOf returns the messages of a batch until ctx is done. The library waits a second for
// them, which would make a renewal late.
func messagesOf(ctx context.Context, batch jetstream.MessageBatch) iter.Seq[jetstream.Msg] {
	messages := batch.Messages()
	return func(yield func(jetstream.Msg) bool) {
		for {
			select {
			case m, open := <-messages:
				if !open || !yield(m) {
					return
				}
			case <-ctx.Done():
				return
			}
		}
	}
}

// newConsumer creates a consumer for one list. remove deletes it in the background.
func (b *bucket) newConsumer(ctx context.Context, config jetstream.ConsumerConfig) (consumer jetstream.Consumer, remove func(), err error) {
	ctx, cancel := context.WithTimeout(ctx, answerTimeout/2)
	defer cancel()
	config.AckPolicy, config.MemoryStorage, config.Replicas, config.InactiveThreshold = jetstream.AckNonePolicy, true, 1, listTimeout
	consumer, err = b.stream.CreateConsumer(ctx, config)
	return consumer, func() {
		b.life.Go(func(ctx context.Context) {
			_ = b.stream.DeleteConsumer(ctx, consumer.CachedInfo().Name) // or the server does, after listTimeout
		})
	}, err
}

func rawMessage(m jetstream.Msg, metadata *jetstream.MsgMetadata) *jetstream.RawStreamMsg {
	return &jetstream.RawStreamMsg{Subject: m.Subject(), Sequence: metadata.Sequence.Stream, Header: m.Headers(), Data: m.Data()}
}
