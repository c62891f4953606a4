package nats

import (
	"context"
	"encoding/json"
	"errors"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/simba-go/simba/backend"
)

// The server answers "no message found" after each error of its storage, for example if it has no
// file descriptor left, or is stopping. So last and next confirm that answer.

// errUnreadable counts as unreachable, because its usual causes pass.
var errUnreadable = backend.NewError(backend.ErrUnreachable, "the server has a record, but cannot read it; see its log")

// maxReads is how often a message is read before it counts as unreadable. One contradiction proves
// nothing, because the message can be written or removed between two requests.
const maxReads = 3

// last asks the leader for the last message of a subject, which may have wildcards. It returns nil
// if there is none.
func (b *bucket) last(ctx context.Context, subject string) (*jetstream.RawStreamMsg, error) {
	for range maxReads {
		if message, err := b.lastUnconfirmed(ctx, subject); message != nil || err != nil {
			return message, err
		}
		if listed, err := b.isListed(ctx, subject); !listed || err != nil {
			return nil, err
		}
	}
	return nil, errUnreadable
}

// lastUnconfirmed is like last, but also returns nil if the server cannot read the message.
func (b *bucket) lastUnconfirmed(ctx context.Context, subject string) (*jetstream.RawStreamMsg, error) {
	return orNone(call(ctx, b.link, func(ctx context.Context) (*jetstream.RawStreamMsg, error) {
		return b.stream.GetLastMsgForSubject(ctx, subject)
	}))
}

// next asks the leader for the first message that matches filter, from a sequence number on. It
// returns nil if there is none.
func (b *bucket) next(ctx context.Context, filter string, from uint64) (*jetstream.RawStreamMsg, error) {
	for range maxReads {
		message, err := orNone(call(ctx, b.link, func(ctx context.Context) (*jetstream.RawStreamMsg, error) {
			return b.stream.GetMsg(ctx, from, jetstream.WithGetMsgSubject(filter))
		}))
		if message != nil || err != nil {
			return message, err
		}
		if newest, err := b.last(ctx, filter); newest == nil || newest.Sequence < from {
			return nil, err
		}
	}
	return nil, errUnreadable
}

// orNone removes the error "no message found".
func orNone(message *jetstream.RawStreamMsg, err error) (*jetstream.RawStreamMsg, error) {
	if errors.Is(err, jetstream.ErrMsgNotFound) {
		return nil, nil
	}
	return message, err
}

// isListed reports whether the index of the stream has a subject. The server keeps that in memory.
// It sends the request itself, because info would need two round trips.
func (b *bucket) isListed(ctx context.Context, subject string) (bool, error) {
	request, err := json.Marshal(map[string]string{"subjects_filter": subject})
	if err != nil {
		return false, err
	}
	return call(ctx, b.link, func(ctx context.Context) (bool, error) {
		reply, err := b.conn.RequestWithContext(ctx, jetstream.DefaultAPIPrefix+"STREAM.INFO."+b.config.Name, request)
		if err != nil {
			return false, err
		}
		var answer struct {
			Error   *jetstream.APIError    `json:"error"`
			State   jetstream.StreamState  `json:"state"`
			Cluster *jetstream.ClusterInfo `json:"cluster"`
		}
		if err := json.Unmarshal(reply.Data, &answer); err != nil {
			return false, err
		}
		if answer.Error != nil {
			return false, answer.Error
		}
		if answer.Cluster != nil && answer.Cluster.Leader == "" { // a replica has answered, and may be behind
			return false, errNoLeader
		}
		return len(answer.State.Subjects) > 0, nil
	})
}
