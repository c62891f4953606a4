package etcd

import (
	"context"

	"github.com/simba-go/simba/backend"
)

// warnOfLoss tells the client of a call that notes may be lost, and why.
func warnOfLoss(ctx context.Context, why string) {
	backend.Warn(ctx, backend.StoreWarning{Cause: "data",
		Text: "etcd: " + why + ": checkpoints and completed keys may be lost, so finished jobs may run again"})
}

// checkLoss warns if a new session has found that the namespace was lost or restored.
func (s *Store) checkLoss(ctx context.Context, sess *session) {
	switch before := s.namespace.Swap(sess.namespace); {
	case before != 0 && before != sess.namespace:
		warnOfLoss(ctx, "the namespace was lost or restored")
	case s.tokens.state().Undeclared:
		warnOfLoss(ctx, "the namespace was lost or restored, unless it is new")
	}
}
