package zookeeper

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/go-zookeeper/zk"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/backend/internal/backoff"
)

// undeclared is the content of a namespace node that a client has created because it did not exist. It means that the ensemble
// may have replaced another one, whose leases may still be valid.
const undeclared = "undeclared"

// minWithheld is the shortest time for which an undeclared namespace grants no lease. Sessions with a longer timeout wait longer. It is
// the longest time for which a renewal is valid at an ensemble with the default limits (maxSessionTimeout is 20 ticks of 2 s).
var minWithheld = maxGrant(40 * time.Second)

// namespaceInfo describes the creation of the namespace node.
type namespaceInfo struct {
	created  int64 // milliseconds since 1970, by the leader's clock
	declared bool  // new, by MigrateNew or by a session that has waited
	version  int32 // of the node's content
}

func (s *Store) readNamespace(ctx context.Context, cl *client) (namespaceInfo, error) {
	info, err := do(ctx, cl, func(c *zk.Conn) (namespaceInfo, error) {
		data, stat, err := c.Get(s.tree.root)
		if err != nil {
			return namespaceInfo{}, err
		}
		return namespaceInfo{created: max(stat.Ctime, 0), declared: string(data) != undeclared, version: stat.Version}, nil
	})
	if errors.Is(err, zk.ErrNoNode) {
		err = fmt.Errorf("the node %s does not exist: %w", s.tree.root, err)
	}
	return info, err
}

// tokenBase returns when the namespace was created, in microseconds since 1970, by the leader's clock. A token is the sum of this
// time and the id of the transaction that acquired the lease. The ids increase while the ensemble keeps its data. If it loses
// them, or another ensemble replaces it, the namespace is created again at a later time. Then tokens increase (R19) if that
// time is after the last token. The tokens of a new namespace are ahead of the clock, by 72 minutes for each election that the ensemble has had.
func (n namespaceInfo) tokenBase() uint64 { return uint64(n.created) * 1000 }

// withheldTime returns for how long a new session gets no lease in an undeclared namespace. sessionCreated is in milliseconds since
// 1970, by the leader's clock. timeout is the session timeout.
func (n namespaceInfo) withheldTime(sessionCreated int64, timeout, maxLease time.Duration) time.Duration {
	age := time.Duration(max(sessionCreated-n.created, 0)) * time.Millisecond
	return cmp.Or(maxLease, max(minWithheld, maxGrant(timeout))) - age
}

// withheldTime returns for how long the session still gets no lease. The first session that has waited long enough declares the
// namespace new. Then other sessions do not wait, even if the leader's clock was set back after the namespace was created.
func (sess *session) withheldTime(ctx context.Context) (time.Duration, error) {
	from := actor.Instant(sess.grantsFrom.Load())
	if from == 0 {
		return 0, nil
	}
	if err := sess.checkAlive(ctx); err != nil { // also brings the server up to date
		return 0, err
	}
	info, err := sess.store.readNamespace(ctx, sess.client)
	if err != nil {
		return 0, err
	}
	if !info.declared {
		if wait := from.Sub(sess.store.clock.Now()); wait > 0 {
			return wait, nil
		}
		if err := sess.store.declareNew(ctx, sess.client); err != nil {
			return 0, err
		}
	}
	sess.grantsFrom.Store(0)
	return 0, nil
}

// withheldByDefault returns for how long the namespace withholds leases from a new client with the
// default lease. It writes the content undeclared again, which tells the time of the leader's clock.
func (s *Store) withheldByDefault(ctx context.Context) (time.Duration, error) {
	for retries := 0; ; retries = backoff.Wait(ctx, retries) {
		r, err := s.reader(ctx)
		if err != nil {
			return 0, err
		}
		info, err := s.readNamespace(ctx, r.client)
		if err != nil || info.declared {
			return 0, err
		}
		stat, err := do(ctx, r.client, func(c *zk.Conn) (*zk.Stat, error) {
			return c.Set(s.tree.root, []byte(undeclared), info.version)
		})
		if err == nil {
			return namespaceInfo{created: stat.Ctime}.withheldTime(stat.Mtime, 0, s.maxLease), nil
		}
		if !errors.Is(err, zk.ErrBadVersion) {
			return 0, err
		}
	}
}

// declareNew removes the content undeclared.
func (s *Store) declareNew(ctx context.Context, cl *client) error {
	_, err := do(ctx, cl, func(c *zk.Conn) (*zk.Stat, error) { return c.Set(s.tree.root, nil, -1) })
	return err
}
