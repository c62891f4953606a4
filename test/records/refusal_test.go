package records_test

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/simba-go/simba/backend"
)

// An idle store answers all reads, and refuses each record.
func TestRefusedRecordsAreNoOverload(t *testing.T) {
	for name, keep := range map[string]time.Duration{"kept": keep, "plain": 0} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				l := newStore().link(0)
				l.pool = make(chan struct{}, 100)
				l.server = func(_ context.Context, x backend.NoteExchange) error {
					if len(x.Writes) > 0 {
						return backend.ErrPermission
					}
					return nil
				}
				w := &webhooks{client: l.open(t), keep: keep, deadline: 5 * time.Second}
				w.load(1, 3*time.Minute)
				w.calls.Wait()
				if warnings := w.client.Snapshot().Warnings; len(warnings) > 0 || w.told.Load() || w.refused.Load() == 0 {
					t.Errorf("got the warnings %v; %d calls have not run, and an error names load: %t",
						warnings, w.refused.Load(), w.told.Load())
				}
			})
		})
	}
}
