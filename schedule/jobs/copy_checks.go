package jobs

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/backend"
)

const (
	// copyLabel is the label of the sessions of a copy.
	copyLabel = "simba copy"
	// copyName is held in the target during a copy. tokenName is taken briefly, to see a store's next token.
	copyName  = "simba.copy"
	tokenName = "simba.copy:simba.token"
	// maxTokenWait is the longest wait for the target's tokens. Those of etcd can be a minute ahead.
	maxTokenWait = 2 * time.Minute
)

// TokenError says that the target of a [Copy] would grant lower fencing tokens than the source has.
// Fenced resources would then refuse its leaders.
type TokenError struct {
	Source uint64 // the token that those of the target must exceed
	Target uint64 // the target's last one
	// Recorded says that Source is in a job record, so [CopyOptions.LastToken] cannot lower it.
	Recorded bool
	// StandsStill says that the target's tokens do not follow the clock, so waiting does not help. Those
	// of ZooKeeper begin at the time when the namespace was created.
	StandsStill bool
}

// Error gives both tokens, and the remedy.
func (e *TokenError) Error() string {
	text := fmt.Sprintf("simba: the target's token %d is not above the source's %d, so fenced resources would refuse its leaders; ",
		e.Target, e.Source)
	if e.StandsStill {
		return text + "its tokens begin when its namespace is created, so create that after the service has stopped"
	}
	return text + fmt.Sprintf("check the clocks of both stores, or copy again in %v", tokenGap(e.Source, e.Target).Round(time.Second))
}

// tokenGap returns how long tokens that follow a clock need to pass source.
func tokenGap(source, target uint64) time.Duration {
	return time.Duration(source-target+1) * time.Microsecond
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
	if err := checkUnused(ctx, c.source, c.Unchecked); err != nil {
		return atSource(err)
	}
	if err := checkUnused(ctx, c.target, false); err != nil {
		return atTarget(err)
	}
	return nil
}

func checkUnused(ctx context.Context, r reader, ignoresHolders bool) error {
	if ignoresHolders {
		return nil
	}
	holders, err := r.inspect(ctx)
	if err != nil {
		return err
	}
	for _, h := range holders {
		if h.Held && h.Label != copyLabel {
			return errorf(ErrBusy, "the process %q holds %q; stop all clients first, or wait %v if it has died",
				h.Label, h.Name, max(h.Remaining.Round(time.Second), time.Second))
		}
	}
	return nil
}

// checkNotEmpty refuses a source without records. Its URL is probably wrong.
func (c *copier) checkNotEmpty(ctx context.Context) error {
	found := errors.New("a record")
	err := c.source.pages(ctx, backend.NoteQuery{}, func(page []backend.NoteEntry) error {
		if len(page) > 0 {
			return found
		}
		return nil
	})
	switch err {
	case found:
		return nil
	case nil:
		return errorf(ErrNotFound, "the source has no job records; check its URL and its namespace")
	}
	return atSource(err)
}

// claimTarget takes the lease that keeps other copies out, until the client closes. If the source
// shows that lease too, both are the same store.
func (c *copier) claimTarget(ctx context.Context) error {
	claim, err := c.client.TryLock(ctx, copyName)
	if withheld, ok := errors.AsType[*backend.WithheldError](err); ok {
		return atTarget(errorf(withheld, "it withholds leases, because it is new or has lost data; run simba migrate for it first"))
	}
	if held, ok := errors.AsType[*simba.HeldError](err); ok {
		c.report(CopyProgress{Step: CopyAwaitsLease, Wait: held.Holder.Remaining})
		waiting, cancel := context.WithTimeout(ctx, c.leaseWait())
		defer cancel()
		if claim, err = c.client.Lock(waiting, copyName); err != nil && ctx.Err() == nil {
			err = errorf(ErrBusy, "a different copy still writes to it; let that end first")
		}
	}
	if err != nil {
		return atTarget(err)
	}
	holders, err := c.source.inspect(ctx, copyName)
	if err != nil {
		return atSource(err)
	}
	if holders[0].Session == claim.Session() && holders[0].Token == claim.Token() {
		return errorf(ErrInvalid, "the source and the target are the same store; give the target a different namespace or file")
	}
	return nil
}

// nextToken takes a lease, releases it, and returns its token.
func (c *copier) nextToken(ctx context.Context, client *simba.Client) (uint64, error) {
	ctx, cancel := context.WithTimeout(ctx, c.leaseWait())
	defer cancel()
	lock, err := client.TryLock(ctx, tokenName)
	if err != nil {
		var wait time.Duration
		if withheld, ok := errors.AsType[*backend.WithheldError](err); ok {
			wait = withheld.For
		}
		c.report(CopyProgress{Step: CopyAwaitsLease, Wait: wait})
		if lock, err = client.Lock(ctx, tokenName); err != nil {
			return 0, err
		}
	}
	return lock.Token(), lock.Release(ctx)
}

// sourceToken returns a token that is not below any that the source has granted.
func (c *copier) sourceToken(ctx context.Context, from simba.Store) (uint64, error) {
	if c.LastToken != 0 {
		return c.LastToken, nil
	}
	client, err := c.open(ctx, from)
	if err != nil {
		return 0, err
	}
	defer closeClient(ctx, client)
	return c.nextToken(ctx, client)
}

// awaitTokens returns when the target grants greater tokens than the source has. A dry run returns as
// soon as it is clear that a copy would only have to wait.
func (c *copier) awaitTokens(ctx context.Context, from simba.Store) error {
	if c.Unchecked {
		return nil
	}
	last, err := c.sourceToken(ctx, from)
	if err != nil {
		return atSource(fmt.Errorf("cannot take a lease to compare its token: %w", err))
	}
	const pause = time.Second
	behind := &TokenError{Source: max(last, c.recordedToken), Recorded: c.recordedToken >= last}
	for began := time.Now(); ; {
		token, err := c.nextToken(ctx, c.client)
		if err != nil {
			return atTarget(err)
		}
		if token > behind.Source {
			return nil
		}
		isFirst := behind.Target == 0
		// Tokens that are ahead of the clock may rest until it has caught up, as those of etcd do.
		isPast := time.UnixMicro(int64(token)).Before(time.Now().Add(-pause))
		behind.StandsStill = !isFirst && isPast && tokenGap(token, behind.Target) < pause/2
		behind.Target = token
		gap := tokenGap(behind.Source, token)
		switch {
		case behind.StandsStill, !isFirst && time.Since(began)+gap > maxTokenWait:
			return behind
		case !isFirst:
			c.report(CopyProgress{Step: CopyAwaitsTokens, Wait: gap})
			if c.DryRun {
				return nil
			}
		}
		select {
		case <-time.After(pause):
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
}
