package nats

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/simba-go/simba/backend/cas"
)

const (
	// pageAbove is the number of keys in the bucket up to which a list has one page.
	pageAbove = 2000
	// maxSteps limits the messages of a page that are read one after the other.
	maxSteps = 32
)

// ListPage implements [cas.Pager]. It goes through the messages in their order, and a cursor is the
// next sequence number. A record that is written meanwhile moves to a later page.
func (b *bucket) ListPage(ctx context.Context, prefix, cursor string, limit int) (entries []cas.Entry, next string, err error) {
	kind, _, _ := strings.Cut(prefix, "/")
	from := uint64(1)
	if cursor != "" {
		if from, err = strconv.ParseUint(cursor, 10, 64); err != nil || from == 0 {
			return nil, "", fmt.Errorf("invalid cursor %.40q: want one from the previous page", cursor)
		}
	}
	size, err := b.Size(ctx)
	switch {
	case err != nil:
	case cursor == "" && size.Records <= pageAbove:
		entries, err = b.List(ctx, kind+"/")
	default:
		entries, next, err = b.readFrom(ctx, b.subject(kind+"/")+"*", from, limit)
	}
	return slices.DeleteFunc(entries, func(e cas.Entry) bool { return !strings.HasPrefix(e.Key, prefix) }), next, err
}

// readFrom returns the records in up to limit messages from a sequence number on. The leader decides
// whether more follow. If a consumer cannot deliver them, it asks the leader for each.
func (b *bucket) readFrom(ctx context.Context, filter string, from uint64, limit int) (entries []cas.Entry, next string, err error) {
	add := func(m *jetstream.RawStreamMsg) {
		if from = m.Sequence + 1; isRecord(m) {
			entries = append(entries, b.entryOf(m))
		}
	}
	for read := 0; ; {
		m, err := b.next(ctx, filter, from)
		if err != nil {
			return nil, "", err
		}
		if m == nil {
			return entries, "", nil
		}
		if read >= min(limit, maxSteps) {
			return entries, strconv.FormatUint(m.Sequence, 10), nil
		}
		add(m)
		if read++; read == 2 && limit > maxSteps { // most lists of a sweep are shorter
			for _, m := range b.consumeFrom(ctx, filter, from, limit-read) {
				add(m)
				read++
			}
		}
	}
}

// consumeFrom returns up to limit messages from a sequence number on, without a gap. It returns fewer
// if it fails, or if the consumer is on a replica that is behind.
func (b *bucket) consumeFrom(ctx context.Context, filter string, from uint64, limit int) (messages []*jetstream.RawStreamMsg) {
	consumer, remove, err := b.newConsumer(ctx, jetstream.ConsumerConfig{
		FilterSubject: filter, DeliverPolicy: jetstream.DeliverByStartSequencePolicy, OptStartSeq: from,
	})
	if err != nil {
		return nil
	}
	defer remove()
	batch, err := consumer.FetchNoWait(limit)
	if err != nil {
		return nil
	}
	for m := range messagesOf(ctx, batch) {
		metadata, err := m.Metadata()
		if err != nil || metadata.Sequence.Consumer != uint64(len(messages)+1) { // the connection has lost some
			break
		}
		messages = append(messages, rawMessage(m, metadata))
	}
	return messages
}
