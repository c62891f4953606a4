package cas

import (
	"context"
	"time"

	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/backend/internal/maxlease"
)

// Diagnose implements [backend.Diagnoser]. It checks the format and the lease durations of the
// sessions. If the [KV] is a Diagnoser too, its findings follow.
func (s *Store) Diagnose(ctx context.Context) ([]backend.Finding, error) {
	if s.life.Ended() {
		return nil, ErrClosed
	}
	stored, err := s.kv.Get(ctx, formatKey)
	if err != nil {
		return nil, err
	}
	sessions, err := s.kv.List(ctx, sessionPrefix)
	if err != nil {
		return nil, err
	}
	var leases []time.Duration
	for _, e := range sessions {
		live, err := s.judge(ctx, e, false)
		if err != nil {
			return nil, err
		}
		if live != nil {
			leases = append(leases, live.Lease)
		}
	}
	findings := []backend.Finding{format.Finding(stored.Value), maxlease.Finding(s.maxLease, leases)}
	if kv, ok := s.kv.(backend.Diagnoser); ok {
		more, err := kv.Diagnose(ctx)
		return append(findings, more...), err
	}
	return findings, nil
}
