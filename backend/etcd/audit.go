package etcd

import (
	"context"
	"errors"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
)

// minBump is the number of revisions between two renewals from which a session suspects a restore
// with --bump-revision.
const minBump = 1000

// audit returns ErrRestored if a restore has brought back entries that the session has deleted.
// They would hold their names for as long as the session is renewed. header is that of a renewal.
//
// The other signs of a restore are a lower revision, and an offset that was created again.
func (sess *session) audit(ctx context.Context, header *pb.ResponseHeader) error {
	suspect, err := sess.suspectsRestore(ctx, header)
	if err == nil && suspect {
		err = sess.readAllEntries(ctx)
	}
	if err != nil {
		return err
	}
	if sess.restored.Load() {
		return ErrRestored
	}
	raise(&sess.audited, header.Revision)
	sess.term.Store(header.RaftTerm)
	return nil
}

// suspectsRestore reports whether the cluster may have been restored since the last renewal,
// although its revision has not gone back. A restore resets the raft term. One that bumps the
// revision also marks all earlier ones as compacted, while routine compaction spares recent ones.
//
// It costs a renewal a second read if the cluster has made 1,000 revisions since the last one. A
// smaller bump may go unnoticed.
func (sess *session) suspectsRestore(ctx context.Context, header *pb.ResponseHeader) (bool, error) {
	if header.RaftTerm < sess.term.Load() {
		return true, nil
	}
	s, last := sess.store, sess.audited.Load()
	if header.Revision-last < minBump {
		return false, nil
	}
	_, _, err := s.read(ctx, clientv3.OpGet(s.keys.clock(), clientv3.WithRev(last), clientv3.WithCountOnly()))
	if errors.Is(err, rpctypes.ErrCompacted) {
		return true, nil
	}
	return false, err
}

// readAllEntries searches the namespace for entries of the session, and learns their state.
func (sess *session) readAllEntries(ctx context.Context) error {
	s := sess.store
	answers, _, err := s.read(ctx, clientv3.OpGet(s.keys.leases(), clientv3.WithPrefix(), clientv3.WithKeysOnly()))
	if err != nil {
		return err
	}
	var names []string
	for _, kv := range answers[0].Kvs {
		if key := string(kv.Key); sessionOf(key) == sess.id {
			names = append(names, s.keys.name(key))
		}
	}
	sess.begin(names)
	defer sess.end(names)
	_, err = sess.readNames(ctx, sess.allNames(false))
	return err
}
