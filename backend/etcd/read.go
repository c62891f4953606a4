package etcd

import (
	"context"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/simba-go/simba/backend"
)

// readNames reads the session's entries of names, its key and the offset of tokens. It returns ErrExpired if the session has ended. The header is that of
// the last answer.
func (sess *session) readNames(ctx context.Context, names []string) (*pb.ResponseHeader, error) {
	header, _, err := sess.readEntries(ctx, names, true)
	return header, err
}

// checkNames is readNames for queues that have probably not changed. It searches only those whose known entry ahead is gone. A search goes through all
// entries of a name, so searches in each renewal would cost the cluster the square of the number of waiting sessions.
func (sess *session) checkNames(ctx context.Context, names []string) (*pb.ResponseHeader, error) {
	header, moved, err := sess.readEntries(ctx, names, false)
	if err != nil || len(moved) == 0 {
		return header, err
	}
	return sess.readNames(ctx, moved)
}

// checkInTime is checkNames in batches. It begins no further batch after half of the time that ctx
// has left, because a cluster that is too busy for these reads must not cost the session.
func (sess *session) checkInTime(ctx context.Context, names []string) (header *pb.ResponseHeader, complete bool, err error) {
	begun := time.Now()
	deadline, limited := ctx.Deadline()
	for {
		n := min(len(names), backend.MaxBatch)
		header, err = sess.checkNames(ctx, names[:n])
		names = names[n:]
		if err != nil || len(names) == 0 || limited && time.Until(deadline) < time.Since(begun) {
			return header, len(names) == 0, err
		}
	}
}

// readEntries does the work of readNames. If search is false, it learns nothing about names whose known entry ahead is gone, and returns them as moved.
func (sess *session) readEntries(ctx context.Context, names []string, search bool) (header *pb.ResponseHeader, moved []string, err error) {
	s := sess.store
	var gets []clientv3.Op
	states := make([]nameState, len(names))
	for i, name := range names {
		gets = append(gets, clientv3.OpGet(s.keys.own(name, sess.id), clientv3.WithPrefix()))
		switch states[i] = sess.state(name); {
		case !states[i].waits():
		case search:
			gets = append(gets, s.getLast(name, aheadOf(states[i].entry)))
		default:
			gets = append(gets, getKnownAhead(states[i]))
		}
	}
	answers, header, err := sess.read(ctx, gets)
	if err != nil {
		return nil, nil, err
	}
	for i, name := range names {
		own, err := parseEntry(answers[0].Kvs)
		revision, ahead := answers[0].Header.Revision, entry{}
		answers = answers[1:]
		if states[i].waits() {
			ahead, answers = parseKey(answers[0].Kvs), answers[1:]
			if !search && ahead.key == "" {
				moved = append(moved, name)
				continue
			}
		}
		if err == nil && own != states[i].entry && own.key != "" { // it is new
			ahead, err = s.readAhead(ctx, name, own)
		}
		if err != nil {
			return nil, nil, err
		}
		sess.learn(name, revision, own, ahead)
	}
	return header, moved, nil
}

// read executes read operations, and also reads the session's key and the offset of tokens. It returns ErrExpired if the session has ended.
func (sess *session) read(ctx context.Context, gets []clientv3.Op) ([]*pb.RangeResponse, *pb.ResponseHeader, error) {
	s := sess.store
	common := []clientv3.Op{clientv3.OpGet(s.keys.session(sess.id), clientv3.WithKeysOnly()), clientv3.OpGet(s.keys.clock())}
	seen := sess.seen.Load()
	answers, header, err := s.read(ctx, append(common, gets...)...)
	if err != nil {
		return nil, nil, err
	}
	if err := sess.observe(seen, header.Revision); err != nil {
		return nil, nil, err
	}
	if len(answers[0].Kvs) == 0 {
		sess.forget()
		return nil, nil, backend.ErrExpired
	}
	raise(&sess.fence, answers[0].Kvs[0].ModRevision)
	clock, err := s.tokens.learn(answers[1].Kvs, s.clock.Now())
	if err != nil {
		return nil, nil, err
	}
	if len(answers[1].Kvs) == 0 || clock.Created != sess.namespace { // an operator has deleted the key after a restore
		sess.restored.Store(true)
		return nil, nil, ErrRestored
	}
	return answers[len(common):], header, nil
}

// getLast returns the operation that searches the last entry of a name. It reads no values, so that etcd 3.7 can answer from its index.
func (s *Store) getLast(name string, options ...clientv3.OpOption) clientv3.Op {
	return clientv3.OpGet(s.keys.entries(name), append(append(clientv3.WithLastCreate(), clientv3.WithKeysOnly()), options...)...)
}

// getKnownAhead returns the operation that reads the entry ahead if it is still there. Its session
// may have left, and joined the end of the queue with the same key.
func getKnownAhead(state nameState) clientv3.Op {
	return clientv3.OpGet(state.ahead.key, clientv3.WithKeysOnly(), aheadOf(state.entry))
}

// aheadOf limits a read to the entries that are ahead of e.
func aheadOf(e entry) clientv3.OpOption { return clientv3.WithMaxCreateRev(e.revision - 1) }

func (s *Store) readAhead(ctx context.Context, name string, own entry) (entry, error) {
	answers, _, err := s.read(ctx, s.getLast(name, aheadOf(own)))
	if err != nil {
		return entry{}, err
	}
	return parseKey(answers[0].Kvs), nil
}
