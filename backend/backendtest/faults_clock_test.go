package backendtest

import (
	"context"
	"time"

	"github.com/simba-go/simba/backend"
)

func clockFaults() []fault {
	return []fault{{
		name:    "compares an expiry with the client's clock",
		foundBy: []string{"ClientClocksDoNotMatter"},
		inject: func(d *faultyStore) {
			d.acquire = func(ctx context.Context, session string, names []string, mode backend.Mode) ([]backend.Outcome, error) {
				holders, _ := d.Store.Inspect(ctx, names)
				for _, h := range holders {
					if h.Held && h.Remaining <= d.skew {
						d.Store.CloseSession(ctx, h.Session)
					}
				}
				return d.Store.Acquire(ctx, session, names, mode)
			}
		},
	}, {
		name:    "repeats a token that is ahead of its clock",
		foundBy: []string{"HandoversNeverRepeatAToken"},
		inject: func(d *faultyStore) {
			d.acquire = func(ctx context.Context, session string, names []string, mode backend.Mode) ([]backend.Outcome, error) {
				outcomes, err := d.Store.Acquire(ctx, session, names, mode)
				for i, o := range outcomes {
					if o.Won {
						outcomes[i].Token = max(o.Token, d.floor+1)
					}
				}
				return outcomes, err
			}
			d.release = func(ctx context.Context, session string, leases []backend.Lease) error {
				name := leases[0].Name
				return d.Store.Release(ctx, session, []backend.Lease{{Name: name, Token: d.currentToken(name)}})
			}
		},
	}, {
		name:    "does not end an expired owner, and its clock is set back",
		foundBy: []string{"ExpiredOwnerIsEnded"},
		inject: func(d *faultyStore) {
			keepSessionRows(d, func() time.Time { return time.Unix(0, int64(d.clock.Now())) })
		},
	}, {
		name:     "does not end an expired owner, whose renewal has not committed yet",
		foundBy:  []string{"RenewalOrTakeover"},
		realTime: true,
		inject:   func(d *faultyStore) { keepSessionRows(d, time.Now) },
	}}
}

// keepSessionRows makes Renew rely only on a session's first expiry, which a takeover leaves alone.
func keepSessionRows(d *faultyStore, now func() time.Time) {
	const commit = 20 * time.Millisecond
	expiries := make(map[string]time.Time)
	leases := make(map[string]time.Duration)
	d.open = func(ctx context.Context, lease time.Duration, label string) (backend.Grant, error) {
		d.mu.Lock()
		defer d.mu.Unlock()
		grant, err := d.Store.Open(ctx, lease, label)
		expiries[grant.Session] = now().Add(lease)
		leases[grant.Session] = lease
		return grant, err
	}
	d.renew = func(ctx context.Context, session string, known uint64, full bool) (backend.Renewal, error) {
		d.mu.Lock()
		alive := now().Before(expiries[session])
		lease := leases[session]
		d.mu.Unlock()
		time.Sleep(commit)
		r, err := d.Store.Renew(ctx, session, known, full)
		if err != nil && alive {
			return backend.Renewal{Remaining: lease}, nil
		}
		return r, err
	}
}
