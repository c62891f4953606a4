package backendtest

import (
	"context"
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/backend/memory"
)

func callFaults() []fault {
	return []fault{{
		name:    "waits for its server without the context",
		foundBy: []string{"CancelledCallsDoNotWait"},
		inject: func(d *faultyStore) {
			d.renew = func(_ context.Context, session string, known uint64, full bool) (backend.Renewal, error) {
				time.Sleep(time.Millisecond)
				return d.Store.Renew(context.Background(), session, known, full)
			}
		},
	}, {
		name:    "reports an error as a conflict",
		foundBy: []string{"ErrorsAreNotAnswers"},
		inject: func(d *faultyStore) {
			d.acquire = func(ctx context.Context, session string, names []string, mode backend.Mode) ([]backend.Outcome, error) {
				if ctx.Err() != nil {
					return []backend.Outcome{{Name: names[0], Holder: backend.Holder{Name: names[0]}}}, nil
				}
				return d.Store.Acquire(ctx, session, names, mode)
			}
		},
	}, {
		name:    "waits for its server in Receive",
		foundBy: []string{"ReceiveDoesNotBlock"},
		inject:  func(d *faultyStore) { d.blocks = true },
	}, {
		name:     "ignores its context",
		foundBy:  []string{"CancelledCallsReturn"},
		patience: shortPatience,
		inject: func(d *faultyStore) {
			d.inspect = func(ctx context.Context, names []string) ([]backend.Holder, error) {
				if ctx.Err() != nil {
					<-d.checkEnded
				}
				return d.Store.Inspect(context.Background(), names)
			}
		},
	}, {
		name:    "returns ErrExpired for a call that was given up",
		foundBy: []string{"CancelledCallsReturn", "RenewalRevealsUnknownOutcomes"},
		inject: func(d *faultyStore) {
			d.acquire = func(ctx context.Context, session string, names []string, mode backend.Mode) ([]backend.Outcome, error) {
				time.Sleep(2 * time.Millisecond)
				if ctx.Err() != nil {
					return nil, backend.ErrExpired
				}
				return d.Store.Acquire(ctx, session, names, mode)
			}
		},
	}, {
		name:     "does not list leases that a call acquired after it was given up",
		foundBy:  []string{"RenewalRevealsUnknownOutcomes"},
		patience: shortPatience,
		inject: func(d *faultyStore) {
			hidden := make(map[string]bool)
			d.acquire = func(ctx context.Context, session string, names []string, mode backend.Mode) ([]backend.Outcome, error) {
				time.Sleep(2 * time.Millisecond)
				outcomes, err := d.Store.Acquire(context.Background(), session, names, mode)
				if ctx.Err() == nil {
					return outcomes, err
				}
				d.mu.Lock()
				defer d.mu.Unlock()
				for _, name := range names {
					hidden[name] = true
				}
				return nil, ctx.Err()
			}
			d.renew = func(ctx context.Context, session string, known uint64, full bool) (backend.Renewal, error) {
				r, err := d.Store.Renew(ctx, session, known, full)
				d.mu.Lock()
				defer d.mu.Unlock()
				r.Leases = slices.DeleteFunc(r.Leases, func(l backend.Lease) bool { return hidden[l.Name] })
				return r, err
			}
		},
	}, {
		name:    "checks names before it takes them, but not in the same step",
		foundBy: []string{"OneWinner", "OneOwnerAtATime", "AllOrNoneUnderContention"},
		inject: func(d *faultyStore) {
			d.acquire = func(ctx context.Context, session string, names []string, mode backend.Mode) ([]backend.Outcome, error) {
				before, err := d.Store.Inspect(ctx, names)
				if err != nil {
					return nil, err
				}
				time.Sleep(time.Millisecond)
				outcomes, err := d.Store.Acquire(ctx, session, names, mode)
				for i := range outcomes {
					if !before[i].Held && !outcomes[i].Won {
						outcomes[i] = backend.Outcome{Name: names[i], Won: true, Token: outcomes[i].Holder.Token + 1}
					}
				}
				return outcomes, err
			}
		},
	}, {
		name:     "lets renewals wait for acquisitions",
		foundBy:  []string{"RenewalIsNotStarved"},
		patience: shortPatience,
		inject: func(d *faultyStore) {
			d.acquire = func(ctx context.Context, session string, names []string, mode backend.Mode) ([]backend.Outcome, error) {
				d.mu.Lock()
				defer d.mu.Unlock()
				time.Sleep(50 * time.Millisecond)
				return d.Store.Acquire(context.WithoutCancel(ctx), session, names, mode)
			}
			d.renew = func(ctx context.Context, session string, known uint64, full bool) (backend.Renewal, error) {
				d.mu.Lock()
				defer d.mu.Unlock()
				return d.Store.Renew(ctx, session, known, full)
			}
		},
	}}
}

func watchFaults() []fault {
	return []fault{{
		name:     "reports no names",
		foundBy:  []string{"WatchReportsReleases", "WatchReportsClosedSessions", "WatchChecksNewNames", "WatchEnds"},
		patience: shortPatience,
		inject: func(d *faultyStore) {
			d.watch = func(ctx context.Context, _ *backend.NameSet, _ func(...string)) error {
				<-ctx.Done()
				return nil
			}
		},
	}, {
		name:     "watches only the names that were in the set at the start",
		foundBy:  []string{"WatchChecksNewNames"},
		patience: shortPatience,
		inject: func(d *faultyStore) {
			d.watch = func(ctx context.Context, set *backend.NameSet, vacated func(...string)) error {
				names, _ := set.Names()
				first := backend.NewNameSet()
				first.Update(names, nil)
				return d.Store.Watch(ctx, first, vacated)
			}
		},
	}, {
		name:     "reports only the first of several names",
		foundBy:  []string{"WatchReportsClosedSessions"},
		patience: shortPatience,
		inject: func(d *faultyStore) {
			d.watch = func(ctx context.Context, set *backend.NameSet, vacated func(...string)) error {
				return d.Store.Watch(ctx, set, func(names ...string) { vacated(names[0]) })
			}
		},
	}, {
		name:    "reports names that are not in the set",
		foundBy: []string{"WatchReportsReleases"},
		inject: func(d *faultyStore) {
			d.watch = func(ctx context.Context, set *backend.NameSet, vacated func(...string)) error {
				return d.Store.Watch(ctx, set, func(names ...string) { vacated(append(names, "other", "c")...) })
			}
		},
	}, {
		name:     "does not stop Watch when its context is done",
		foundBy:  []string{"WatchEnds"},
		patience: shortPatience,
		inject: func(d *faultyStore) {
			d.watch = func(_ context.Context, set *backend.NameSet, vacated func(...string)) error {
				ctx, cancel := context.WithCancel(context.Background())
				defer cancel()
				go func() { <-d.checkEnded; cancel() }()
				return d.Store.Watch(ctx, set, vacated)
			}
		},
	}, {
		name:    "returns an error from Watch when its context is done",
		foundBy: []string{"WatchEnds"},
		inject: func(d *faultyStore) {
			d.watch = func(ctx context.Context, set *backend.NameSet, vacated func(...string)) error {
				return errors.Join(d.Store.Watch(ctx, set, vacated), ctx.Err())
			}
		},
	}}
}

func restartFaults() []fault {
	plain := func(m *memory.Model) func(testing.TB) backend.Driver {
		return func(testing.TB) backend.Driver { store, _ := newHealthyStore(m); return store }
	}
	return []fault{{
		name:    "counts tokens from 1 after a restart, with or without its data",
		foundBy: []string{"TokensSurviveARestart", "TokensSurviveLoss"},
		restart: func(*memory.Model) (reopen, wipe func(testing.TB) backend.Driver) {
			return plain(memory.NewModel(memory.Config{})), plain(memory.NewModel(memory.Config{}))
		},
	}, {
		name:    "revives sessions when it restarts",
		foundBy: []string{"ExpirySurvivesARestart"},
		restart: func(m *memory.Model) (reopen, wipe func(testing.TB) backend.Driver) {
			return func(tb testing.TB) backend.Driver {
				d := &faultyStore{Store: plain(m)(tb).(*memory.Store)}
				d.renew = func(ctx context.Context, session string, known uint64, full bool) (backend.Renewal, error) {
					r, err := d.Store.Renew(ctx, session, known, full)
					if errors.Is(err, backend.ErrExpired) {
						return backend.Renewal{Remaining: time.Second, Revision: 1, Complete: true}, nil
					}
					return r, err
				}
				return d
			}, nil
		},
	}, {
		name:    "reuses a revision after older data were restored",
		foundBy: []string{"RevisionsSurviveOldData"},
		restore: func(saved *memory.Model) backend.Driver {
			store, _ := newHealthyStore(saved)
			d := &faultyStore{Store: store}
			d.renew = func(ctx context.Context, session string, known uint64, full bool) (backend.Renewal, error) {
				r, err := d.Store.Renew(ctx, session, known, full)
				if known > 0 && !full {
					r.Revision, r.Complete, r.Leases = known, false, nil
				}
				return r, err
			}
			return d
		},
	}}
}
