package etcd

import (
	"context"
	"errors"
	"fmt"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
)

// reclaimAdvice ends the alarm NOSPACE. These commands affect all users of the cluster, so the
// store never runs them.
const reclaimAdvice = "an operator must run etcdctl compact --physical REVISION " +
	"(of etcdctl endpoint status -w json), etcdctl defrag --cluster and etcdctl alarm disarm; " +
	"if that frees too little, raise --quota-backend-bytes"

// wrapWriteErr is wrapErr for a call that needs space. If the database is full, it first removes
// the expired notes, which would otherwise survive the operator's compaction and fill it again.
func (s *Store) wrapWriteErr(ctx context.Context, err error) error {
	if !errors.Is(err, rpctypes.ErrNoSpace) {
		return s.wrapErr(err)
	}
	if failure := s.room.Make(ctx, s.life, s.sweepNotes); failure != nil {
		return s.wrapErr(fmt.Errorf("%w; %v", err, failure))
	}
	return s.wrapErr(fmt.Errorf("%w; expired keys are removed", err))
}
