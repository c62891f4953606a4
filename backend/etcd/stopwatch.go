package etcd

import (
	"context"
	"encoding/json"
	"errors"
	"slices"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/simba-go/simba/actor"
)

// etcd tells no time of day, so the lifetimes of notes are measured by a stopwatch: an etcd lease
// that is never renewed, and a key that records how far the lease had run down. A new leader starts
// the lease again, and the stopwatch then continues from its last record. So it can fall behind,
// but never runs faster than the leader's monotonic clock (ADR 32).
//
// An election or a restart delays it by the time since a client last used a lifetime, and up to a
// minute more. A key that had expired can then count as completed again for a while. Otherwise, a
// key expires up to 2 s late.
const (
	// stopwatchLease is the etcd lease of all namespaces: "simba" in ASCII. It has no keys.
	stopwatchLease = 0x73696d6261
	// stopwatchTTL is about 30 years, in seconds.
	stopwatchTTL = 1_000_000_000
	// stopwatchStart is the first time, in seconds. It keeps all times positive.
	stopwatchStart = 1_000_000_000
	// recordEvery is the number of seconds after which a reader records the time again.
	recordEvery = 60
	// reuseReading is how long a store uses a reading for notes that are not near their end.
	reuseReading = time.Second
)

// stopwatchData is the value of the stopwatch's key, as JSON: the time was Seconds when the lease
// had run for Elapsed seconds in this cluster and raft term. Both are rounded up.
type stopwatchData struct {
	Seconds int64  `json:"seconds"`
	Elapsed int64  `json:"elapsed"`
	Cluster uint64 `json:"cluster"`
	Term    uint64 `json:"term"`
}

// reading is a time of the stopwatch. The true time was up to a second earlier.
type reading struct {
	seconds  int64
	running  bool  // false if it is only the last record, which must not start a lifetime
	revision int64 // of the key; the reading is not valid for notes written after a later one
	sent     actor.Instant
}

// reached returns a time in milliseconds that the stopwatch has reached. A note is gone from then on.
func (r reading) reached() int64 { return max(r.seconds-1, 0) * 1000 }

// latest returns a time in milliseconds that the stopwatch has not passed.
func (r reading) latest(now actor.Instant) int64 {
	return r.seconds*1000 + now.Sub(r.sent).Milliseconds() + 1
}

// notesRead is the result of a read of notes together with the stopwatch's key.
type notesRead struct {
	notes []storedNote
	key   *pb.RangeResponse
	term  uint64
}

// withTime calls read, and returns the reading by which to judge the notes of its last call. A note
// counts as gone only by a reading from before that call: it may have been replaced in time.
// mustRun is as with readStopwatch.
func (s *Store) withTime(ctx context.Context, mustRun bool, read func() (notesRead, error)) (reading, error) {
	last := s.stopwatch.Load()
	got, err := read()
	if err != nil || !mustRun && !slices.ContainsFunc(got.notes, storedNote.needsTime) {
		return reading{}, err
	}
	endsIn := func(from, to int64) bool {
		return slices.ContainsFunc(got.notes, func(n storedNote) bool { return n.needsTime() && from < n.timed.Ends && n.timed.Ends <= to })
	}
	if now := s.clock.Now(); last != nil && last.running && last.revision == modRevision(got.key.Kvs) &&
		now.Sub(last.sent) < reuseReading && !endsIn(last.reached(), last.latest(now)) {
		return *last, nil
	}
	for {
		r, err := s.readStopwatch(ctx, got.key, got.term, mustRun)
		if err != nil || !endsIn(0, r.reached()) {
			return r, err
		}
		if got, err = read(); err != nil || modRevision(got.key.Kvs) <= r.revision {
			return r, err
		}
	}
}

// readStopwatch returns a new reading. key is the answer to a read of the stopwatch's key in the given
// raft term. With mustRun, a failure to start the stopwatch is an error. If a race prevents the
// start, the reading is not running.
func (s *Store) readStopwatch(ctx context.Context, key *pb.RangeResponse, term uint64, mustRun bool) (reading, error) {
	r := reading{revision: modRevision(key.Kvs), sent: s.clock.Now()}
	record := stopwatchData{Seconds: stopwatchStart}
	if err := decode(key.Kvs, &record); err != nil {
		return r, err
	}
	lease, err := s.readStopwatchLease(ctx)
	if err == nil && lease.TTL < 0 {
		if err = s.grantStopwatchLease(ctx); err != nil && !mustRun {
			err = nil // the last record still tells which notes are gone
		} else if err == nil {
			lease, err = s.readStopwatchLease(ctx)
		}
	}
	if err != nil {
		return r, err
	}
	r.seconds = record.Seconds
	next := stopwatchData{Seconds: record.Seconds - 1, Elapsed: lease.GrantedTTL - lease.TTL, Cluster: lease.ClusterId, Term: term}
	counts := lease.TTL >= 0 && next.Elapsed >= 0 && lease.RaftTerm == term // not during an election
	if counts && record.Cluster == next.Cluster && record.Term == term && next.Elapsed >= record.Elapsed {
		next.Seconds = record.Seconds + next.Elapsed - record.Elapsed
		r.seconds, r.running = next.Seconds, true
	}
	if counts && (!r.running || next.Seconds >= record.Seconds+recordEvery) {
		revision, err := s.recordStopwatch(ctx, r.revision, next)
		if err != nil && mustRun && !r.running { // others may lack the permission, or the space
			return r, err
		}
		if revision != 0 {
			r.seconds, r.running, r.revision = next.Seconds, true, revision
		}
	}
	s.stopwatch.Store(&r)
	return r, nil
}

func (s *Store) readStopwatchLease(ctx context.Context) (lease *clientv3.LeaseTimeToLiveResponse, err error) {
	err = s.repeat(ctx, func() error {
		return s.once(ctx, func(ctx context.Context) (err error) {
			lease, err = s.client.TimeToLive(ctx, stopwatchLease)
			return err
		})
	})
	return lease, err
}

func (s *Store) grantStopwatchLease(ctx context.Context) error {
	err := s.repeat(ctx, func() error {
		return s.once(ctx, func(ctx context.Context) error {
			// Grant of the library cannot choose the id.
			_, err := clientv3.RetryLeaseClient(s.client).LeaseGrant(ctx, &pb.LeaseGrantRequest{ID: stopwatchLease, TTL: stopwatchTTL})
			return clientv3.ContextError(ctx, err)
		})
	})
	if errors.Is(err, rpctypes.ErrLeaseExist) {
		return nil
	}
	return err
}

// recordStopwatch writes the key if it still has the given revision. It returns the new one, or 0.
func (s *Store) recordStopwatch(ctx context.Context, revision int64, record stopwatchData) (written int64, err error) {
	data, err := json.Marshal(record)
	if err != nil {
		return 0, err
	}
	key := s.keys.stopwatch()
	resp, err := s.commit(ctx, clientv3.OpTxn([]clientv3.Cmp{unchanged(key, revision)}, []clientv3.Op{clientv3.OpPut(key, string(data))}, nil))
	if err != nil || !resp.Succeeded {
		return 0, err
	}
	return resp.Header.Revision, nil
}

// commit executes a transaction that is safe to repeat, without the conditions of transact.
func (s *Store) commit(ctx context.Context, txn clientv3.Op) (resp *clientv3.TxnResponse, err error) {
	err = s.repeat(ctx, func() error {
		return s.once(ctx, func(ctx context.Context) error {
			answer, err := s.client.Do(ctx, txn)
			resp = answer.Txn()
			return err
		})
	})
	return resp, err
}
