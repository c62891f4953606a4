package etcd

import (
	"encoding/json"
	"fmt"
	"sync"
	"time"

	"go.etcd.io/etcd/api/v3/mvccpb"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/simba-go/simba/actor"
)

// A token is the sum of an offset and the revision of the store at which the session got the lease. So tokens increase with the revisions
// while the cluster keeps its data.
//
// The offset is a key. It only grows. When tokens reach the wall clock, in microseconds since 1970, the next transaction moves them ahead of it. So
// tokens also increase (R19) if the cluster has lost its data, or has data that are older than headStart. ADR 32 has the proof.
const headStart = time.Minute

// maxOffset limits the offset, so that tokens stay below 2^53 for a trillion revisions.
const maxOffset = 1<<53 - 1<<40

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
	if len(kvs) > 0 {
		if err := json.Unmarshal(kvs[0].Value, &data); err != nil {
			return data, fmt.Errorf("the key %s has an invalid value: %w", kvs[0].Key, err)
		}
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

// adjust returns what the key must be for tokens at revisions after the given one. changed is false if it is so already.
func (c *tokenClock) adjust(state clockState, revision int64) (data clockData, changed bool, err error) {
	data = state.clockData
	now := c.wall()
	if int64(data.Offset)+revision < now {
		data.Offset, changed = uint64(now+headStart.Microseconds()-revision), true
	}
	if state.revision == 0 {
		data.Created, data.Undeclared, changed = now, true, true
	}
	if data.Offset > maxOffset {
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
