package backendtest

import (
	"context"
	"errors"

	"github.com/simba-go/simba/backend"
)

func (d *faultyStore) Exchange(ctx context.Context, session string, release []backend.Lease, names []string, mode backend.Mode) ([]backend.Outcome, error) {
	if !d.acquiresFirst {
		return d.Store.Exchange(ctx, session, release, names, mode)
	}
	outcomes, err := d.Store.Acquire(ctx, session, names, mode)
	return outcomes, errors.Join(err, d.Store.Release(ctx, session, release))
}

func busyFaults() []fault {
	return []fault{{
		name:    "acquires before it releases in an exchange",
		foundBy: []string{"ExchangeReleasesFirst"},
		inject:  func(d *faultyStore) { d.acquiresFirst = true },
	}, {
		name:    "keeps a tracked revision after a lease was taken away",
		foundBy: []string{"LargeSessionIsTracked"},
		inject: func(d *faultyStore) {
			d.renew = func(ctx context.Context, session string, known uint64, full bool) (backend.Renewal, error) {
				r, err := d.Store.Renew(ctx, session, known, full)
				if r.Tracked && !full {
					r.Revision, r.Complete, r.Leases = known, false, nil
				}
				return r, err
			}
		},
	}}
}
