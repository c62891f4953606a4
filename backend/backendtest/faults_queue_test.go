package backendtest

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/simba-go/simba/backend"
)

func queueFaults() []fault {
	return []fault{{
		name:    "forgets who waits",
		foundBy: []string{"QueueKeepsTheOrder", "QueueSkipsEndedSessions", "QueueSurvivesExpiry", "QueueIsJoinedAfterExpiry", "WatchReportsHandovers", modelCheck},
		inject: func(d *faultyStore) {
			d.acquire = func(ctx context.Context, session string, names []string, mode backend.Mode) ([]backend.Outcome, error) {
				if mode != backend.EachOrQueue {
					return d.Store.Acquire(ctx, session, names, mode)
				}
				outcomes, err := d.Store.Acquire(ctx, session, names, backend.Each)
				for i := range outcomes {
					outcomes[i].Queued = !outcomes[i].Won
				}
				return outcomes, err
			}
		},
	}, {
		name:    "keeps a session in the queue that does not want to wait any more",
		foundBy: []string{"QueueCanBeLeft", modelCheck},
		inject: func(d *faultyStore) {
			d.acquire = func(ctx context.Context, session string, names []string, mode backend.Mode) ([]backend.Outcome, error) {
				outcomes, err := d.Store.Acquire(ctx, session, names, mode)
				if len(names) == 1 && err == nil && !outcomes[0].Won {
					return d.Store.Acquire(ctx, session, names, backend.EachOrQueue)
				}
				return outcomes, err
			}
		},
	}, {
		name:    "gives a session a second place in the queue if its calls overlap",
		foundBy: []string{"QueueIsJoinedOnce"},
		inject: func(d *faultyStore) {
			var running atomic.Int32
			var twice sync.Map // has the sessions with a second place
			d.acquire = func(ctx context.Context, session string, names []string, mode backend.Mode) ([]backend.Outcome, error) {
				if mode == backend.EachOrQueue {
					if running.Add(1) > 1 {
						twice.Store(session, true)
					}
					defer running.Add(-1)
					time.Sleep(time.Millisecond)
				}
				return d.Store.Acquire(ctx, session, names, mode)
			}
			d.release = func(ctx context.Context, session string, leases []backend.Lease) error {
				err := d.Store.Release(ctx, session, leases)
				if _, ok := twice.LoadAndDelete(session); ok && err == nil {
					_, err = d.Store.Acquire(ctx, session, []string{leases[0].Name}, backend.EachOrQueue)
				}
				return err
			}
		},
	}, {
		name:    "removes a lease that the session has won when it leaves the queue",
		foundBy: []string{"LeavingKeepsAWin"},
		inject: func(d *faultyStore) {
			queued := make(map[string]bool) // by session
			d.acquire = func(ctx context.Context, session string, names []string, mode backend.Mode) ([]backend.Outcome, error) {
				d.mu.Lock()
				defer d.mu.Unlock()
				outcomes, err := d.Store.Acquire(ctx, session, names, mode)
				if err == nil && queued[session] {
					err = d.Store.Release(ctx, session, wins(outcomes))
				}
				queued[session] = queued[session] || mode == backend.EachOrQueue
				return outcomes, err
			}
		},
	}, {
		name:    "joins the queues of several names one after the other",
		foundBy: []string{"QueuesAreJoinedTogether"},
		inject: func(d *faultyStore) {
			d.acquire = func(ctx context.Context, session string, names []string, mode backend.Mode) (outcomes []backend.Outcome, err error) {
				if mode != backend.EachOrQueue {
					return d.Store.Acquire(ctx, session, names, mode)
				}
				for _, name := range names {
					one, err := d.Store.Acquire(ctx, session, []string{name}, mode)
					if err != nil {
						return nil, err
					}
					outcomes = append(outcomes, one...)
					time.Sleep(time.Millisecond)
				}
				return outcomes, nil
			}
		},
	}, {
		name:    "tells a waiting session that it has won",
		foundBy: []string{"QueueKeepsTheOrder", "QueueUnderContention", modelCheck},
		inject: func(d *faultyStore) {
			d.acquire = func(ctx context.Context, session string, names []string, mode backend.Mode) ([]backend.Outcome, error) {
				outcomes, err := d.Store.Acquire(ctx, session, names, mode)
				for i, o := range outcomes {
					if o.Queued {
						outcomes[i] = backend.Outcome{Name: o.Name, Won: true, Token: o.Holder.Token}
					}
				}
				return outcomes, err
			}
		},
	}}
}
