package jobs

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/internal/client/access"
	"github.com/simba-go/simba/internal/job"
)

// copyLabel is the label of the sessions of a copy.
const copyLabel = "simba copy"

// DryRunError is the error of a dry run of [Copy] that has found several refusals. With [errors.Is] and
// [errors.As], it matches only the first, at which a copy would stop.
type DryRunError struct {
	Refusals []error // at least two, in the order of the checks
}

// Error has a line for each refusal.
func (e *DryRunError) Error() string { return errors.Join(e.Refusals...).Error() }

// Unwrap returns the first refusal.
func (e *DryRunError) Unwrap() error { return e.Refusals[0] }

// refuse returns err, which may be nil. A dry run notes it instead, and makes its other checks.
func (c *copier) refuse(err error) error {
	if err == nil || !c.DryRun {
		return err
	}
	c.refusals = append(c.refusals, err)
	return nil
}

// open opens a client for a copy.
func (c *copier) open(ctx context.Context, store simba.Store) (*simba.Client, error) {
	return openClient(ctx, store, append(slices.Clone(c.Client), simba.WithLabel(copyLabel)))
}

// leaseWait returns how long a copy waits for a lease. That outlasts the leases of a killed copy.
func (c *copier) leaseWait() time.Duration {
	return 2*max(c.client.SessionSnapshot().Lease, simba.DefaultLease) + callTimeout
}

// checkUnused refuses a store in which a process holds a lease.
func (c *copier) checkUnused(ctx context.Context) error {
	if !c.Unchecked {
		if err := c.checkHolders(ctx, c.source, atSource); err != nil {
			return err
		}
	}
	return c.checkHolders(ctx, c.target, atTarget)
}

func (c *copier) checkHolders(ctx context.Context, r reader, atStore func(error) error) error {
	holders, err := r.inspect(ctx)
	if err != nil {
		return atStore(err)
	}
	for _, h := range holders {
		if h.Held && h.Label != copyLabel {
			busy := errorf(ErrBusy, "the process %q holds %q; stop all clients first, or wait %v if it has died",
				h.Label, h.Name, max(h.Remaining.Round(time.Second), time.Second))
			return c.refuse(atStore(busy))
		}
	}
	return nil
}

// checkRaising refuses RaiseTokens for a target that cannot do it.
func (c *copier) checkRaising() error {
	if _, ok := c.to.(backend.TokenRaiser); ok || !c.RaiseTokens {
		return nil
	}
	return c.refuse(errorf(ErrInvalid, "cannot raise the tokens of this target: want SQLite, PostgreSQL or MySQL"))
}

// hasNoRecords reports whether a store is empty.
func (r reader) hasNoRecords(ctx context.Context) (bool, error) {
	found := errors.New("a record")
	err := r.pages(ctx, backend.NoteQuery{}, func(page []backend.NoteEntry) error {
		if len(page) > 0 {
			return found
		}
		return nil
	})
	if err == found {
		return false, nil
	}
	return err == nil, err
}

// claimTarget takes the lease that keeps other copies out, until the client closes. If the source
// shows that lease too, both are the same store.
func (c *copier) claimTarget(ctx context.Context) (err error) {
	if c.client == nil {
		if c.client, err = c.open(ctx, c.to); err != nil {
			return atTarget(err)
		}
	}
	if err := access.Of(c.client).Env.View().NotDurable; err != nil { // its clients would refuse the records
		return atTarget(err)
	}
	claim, err := c.client.TryLock(ctx, job.CopyName)
	if withheld, ok := errors.AsType[*backend.WithheldError](err); ok {
		return atTarget(errorf(withheld, "it withholds leases, because it is new, or has restarted or failed over; run simba migrate for it first, or wait for a lease duration"))
	}
	if held, ok := errors.AsType[*simba.HeldError](err); ok {
		c.report(CopyProgress{Step: CopyAwaitsLease, Wait: held.Holder.Remaining})
		waiting, cancel := context.WithTimeout(ctx, c.leaseWait())
		defer cancel()
		if claim, err = c.client.Lock(waiting, job.CopyName); err != nil && ctx.Err() == nil {
			err = errorf(ErrBusy, "a different copy still writes to it; let that end first")
		}
	}
	if err != nil {
		return atTarget(err)
	}
	holders, err := c.source.inspect(ctx, job.CopyName)
	if err != nil {
		return atSource(err)
	}
	if holders[0].Session == claim.Session() && holders[0].Token == claim.Token() {
		return errorf(ErrInvalid, "the source and the target are the same store; give the target a different namespace or file")
	}
	c.claim = claim
	return nil
}
