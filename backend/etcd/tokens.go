package etcd

import (
	"encoding/json"
	"fmt"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"go.etcd.io/etcd/api/v3/mvccpb"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/backend"
)

// A token is the sum of an offset and the revision of the store at which the session got the lease. So tokens increase with the revisions
// while the cluster keeps its data.
//
// The offset is a key. It only grows. When tokens reach the wall clock, in microseconds since 1970, the next transaction moves them ahead of it. So
// tokens also increase (R19) if the cluster has lost its data, or has data that are older than headStart.
//
// That holds because revisions grow more slowly than microseconds. Each change of the offset costs
// every client two requests, so headStart is not shorter.
const headStart = time.Minute

// maxOffset limits the offset, so that tokens stay below 2^53 for a trillion revisions.
const maxOffset = backend.MaxToken + 1 - 1<<40

// clockData is the value of the key of the offset, as JSON.
type clockData struct {
	Offset uint64 `json:"offset"`
	// Created is the wall clock of the client that created the key. It tells the key from one that the cluster has lost, which may have
	// had the same revision.
	Created int64 `json:"created"`
	// Undeclared means that a client has created the key because it did not exist. The cluster may have lost its data, or may have replaced
	// another one, whose leases may still be valid.
	Undeclared bool `json:"undeclared,omitempty"`
}

// tokenClock is what a store knows about the key of the offset. It is safe for concurrent use.
type tokenClock struct {
	wall func() int64 // microseconds since 1970
	// saved is the last known value of a second key with the offset. A restore with --bump-revision
	// moves tokens far ahead of the clock, and the copy keeps them there when the operator deletes
	// the first key.
	saved atomic.Uint64

	mu      sync.Mutex
	current clockState
}

// clockState is the key of the offset as it was read.
type clockState struct {
	clockData
	revision int64         // at which the key was written, 0 if it does not exist
	since    actor.Instant // when this store first read that the key is undeclared
}

func (c *tokenClock) state() clockState {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.current
}

// learn records the key as it was read, and returns its value.
func (c *tokenClock) learn(kvs []*mvccpb.KeyValue, now actor.Instant) (data clockData, err error) {
	if err := decode(kvs, &data); err != nil {
		return data, err
	}
	c.set(data, modRevision(kvs), now)
	return data, nil
}

func (c *tokenClock) set(data clockData, revision int64, now actor.Instant) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.current.Undeclared && data.Undeclared && c.current.Created == data.Created {
		now = c.current.since
	}
	c.current = clockState{data, revision, now}
}

// backdate records that the undeclared key with this time of creation existed at since.
func (c *tokenClock) backdate(created int64, since actor.Instant) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.current.Created == created && since.Before(c.current.since) {
		c.current.since = since
	}
}

// adjust returns what the key must be for tokens at revisions after the given one. changed is false if it is so already.
func (c *tokenClock) adjust(state clockState, revision int64) (data clockData, changed bool, err error) {
	data = state.clockData
	now := c.wall()
	if state.revision == 0 {
		data.Offset = c.saved.Load()
	}
	if data.Offset <= maxOffset && (int64(data.Offset)+revision < now || state.revision == 0) {
		data.Offset, changed = uint64(max(now+headStart.Microseconds()-revision, int64(data.Offset), 1)), true
	}
	if state.revision == 0 {
		data.Created, data.Undeclared, changed = now, true, true
	}
	if data.Offset > maxOffset || data.Offset+uint64(revision) > maxOffset {
		return data, false, fmt.Errorf("the next token would be above %d: the clock of a client was in the far future", uint64(maxOffset))
	}
	return data, changed, nil
}

// putClock returns an operation that writes the key of the offset.
func (s *Store) putClock(data clockData) clientv3.Op {
	value, err := json.Marshal(data)
	if err != nil {
		panic(err) // it has only numbers
	}
	return clientv3.OpPut(s.keys.clock(), string(value))
}

// saveOffset returns an operation that writes the copy of the offset.
func (s *Store) saveOffset(offset uint64) clientv3.Op {
	return clientv3.OpPut(s.keys.offset(), strconv.FormatUint(offset, 10))
}
