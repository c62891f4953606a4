package jobs

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/backend"
)

const (
	// tokenName is taken briefly, to see a store's next token.
	tokenName = "simba.copy:simba.token"
	// maxTokenWait is the longest wait for the target's tokens. Those of etcd can be a minute ahead.
	maxTokenWait = 2 * time.Minute
	// raiseMargin covers the tokens that a repeated copy takes at the source. It equals one second.
	raiseMargin = 1_000_000
	// maxRaise is the greatest token that a target may continue. It leaves 2^48 for each name.
	maxRaise = backend.MaxToken - 1<<48
)

// ErrNoSourceToken means that the source of a [Copy] has granted no lease, for example because it is
// full or read-only. [CopyOptions.LastToken] replaces that lease.
var ErrNoSourceToken = errors.New("cannot take a lease to compare its token")

// TokenError says that the target of a [Copy] would grant lower fencing tokens than the source has.
// Fenced resources would then refuse its leaders.
type TokenError struct {
	Source uint64 // the token that those of the target must exceed
	Target uint64 // the target's last one
	// Recorded says that Source is in a job record, so [CopyOptions.LastToken] cannot lower it.
	Recorded bool
	// StandsStill says that the target's tokens do not follow the clock, so waiting does not help. Those
	// of ZooKeeper are the time when the namespace was created, plus the id of a transaction.
	StandsStill bool
	// CanRaise says that [CopyOptions.RaiseTokens] would help.
	CanRaise bool
}

// Error gives both tokens, and the remedy.
func (e *TokenError) Error() string {
	text := fmt.Sprintf("simba: the target's token %d is not above the source's %d, so fenced resources would refuse its leaders; ",
		e.Target, e.Source)
	switch {
	case e.Source > maxRaise:
		return text + fmt.Sprintf("check that number, because no store can continue a token above %d", uint64(maxRaise))
	case e.StandsStill && isFarAhead(e.Source):
		wait := tokenGap(e.Source, e.Target).Truncate(time.Second) + time.Second
		return text + fmt.Sprintf("its tokens depend on the time when its namespace is created, so create a new one in %v", wait)
	case e.StandsStill:
		return text + "its tokens depend on the time when its namespace is created, so create that after the service has stopped"
	}
	wait := tokenGap(e.Source, e.Target)
	if isFarAhead(e.Target) { // such tokens only count, until the clock has reached them
		wait = time.Until(time.UnixMicro(int64(e.Source)))
	}
	return text + fmt.Sprintf("check the clocks of both stores, or copy again in %v", wait.Round(time.Second))
}

// tokenGap returns how long tokens that follow a clock need to pass source.
func tokenGap(source, target uint64) time.Duration {
	return time.Duration(source-target+1) * time.Microsecond
}

func isFarAhead(token uint64) bool { return time.Until(time.UnixMicro(int64(token))) > maxTokenWait }

// nextToken takes a lease, releases it, and returns its token.
func (c *copier) nextToken(ctx context.Context, client *simba.Client) (uint64, error) {
	ctx, cancel := context.WithTimeout(ctx, c.leaseWait())
	defer cancel()
	lock, err := client.TryLock(ctx, tokenName)
	if err != nil && !c.isEmpty {
		var wait time.Duration
		if withheld, ok := errors.AsType[*backend.WithheldError](err); ok {
			wait = withheld.For
		}
		c.report(CopyProgress{Step: CopyAwaitsLease, Wait: wait})
		lock, err = client.Lock(ctx, tokenName)
	}
	if err != nil {
		return 0, err
	}
	return lock.Token(), lock.Release(ctx)
}

// sourceToken returns a token that is not below any that the source has granted.
func (c *copier) sourceToken(ctx context.Context) (uint64, error) {
	if c.LastToken != 0 {
		return c.LastToken, nil
	}
	client, err := c.open(ctx, c.from)
	if err != nil {
		return 0, err
	}
	defer closeClient(ctx, client)
	token, err := c.nextToken(ctx, client)
	if err != nil {
		return 0, err
	}
	greatest, err := c.storedToken(ctx) // while tokens are ahead of the clock, each name counts its own
	return max(token, greatest), err
}

// storedToken returns the greatest token in a source that can show it, and otherwise 0.
func (c *copier) storedToken(ctx context.Context) (uint64, error) {
	source, ok := c.from.(backend.TokenRaiser)
	if !ok {
		return 0, nil
	}
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	return source.GreatestToken(ctx)
}

// compareTokens returns when the target grants greater tokens than the source has.
func (c *copier) compareTokens(ctx context.Context) error {
	last, err := c.sourceToken(ctx)
	if err != nil {
		err = atSource(fmt.Errorf("%w: %w", ErrNoSourceToken, err))
		if c.isEmpty || c.refuse(err) != nil {
			return err
		}
		last, _ = c.storedToken(ctx) // a dry run compares what it can read
	}
	c.neededToken = max(last, c.recordedToken)
	token, err := c.nextToken(ctx, c.client)
	if err != nil {
		return atTarget(err)
	}
	target, canRaise := c.to.(backend.TokenRaiser)
	behind := &TokenError{Source: c.neededToken, Target: token, Recorded: c.recordedToken >= last}
	switch {
	case token > c.neededToken:
		return nil
	case c.neededToken > maxRaise:
		return behind
	case c.RaiseTokens && canRaise:
		return c.raise(ctx, target)
	}
	behind.CanRaise = canRaise
	return c.awaitTokens(ctx, behind)
}

// raise raises the tokens of the target, and checks the next one.
func (c *copier) raise(ctx context.Context, target backend.TokenRaiser) error {
	floor := c.neededToken + raiseMargin
	if c.DryRun {
		c.result.RaisedTo = floor
		return nil
	}
	// A name that a process has taken since the first check would keep its low token.
	if err := c.checkUnused(ctx); err != nil {
		return err
	}
	raising, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	if err := target.RaiseTokens(raising, floor); err != nil {
		return atTarget(fmt.Errorf("raising its tokens: %w", err))
	}
	c.result.RaisedTo = floor
	token, err := c.nextToken(ctx, c.client)
	if err == nil && token <= floor {
		err = fmt.Errorf("it has granted the token %d, after they were raised above %d; copy again", token, floor)
	}
	if err != nil {
		return atTarget(err)
	}
	return nil
}

// awaitTokens waits until the target's tokens have caught up, or returns behind. A dry run returns as
// soon as it is clear that a copy would only have to wait.
func (c *copier) awaitTokens(ctx context.Context, behind *TokenError) error {
	const pause = time.Second
	for began := time.Now(); ; {
		select {
		case <-time.After(pause):
		case <-ctx.Done():
			return context.Cause(ctx)
		}
		token, err := c.nextToken(ctx, c.client)
		if err != nil {
			return atTarget(err)
		}
		if token > behind.Source {
			return nil
		}
		step, gap := tokenGap(token, behind.Target), tokenGap(behind.Source, token)
		// Tokens that are ahead of the clock may rest until it has caught up, as those of etcd do for a
		// minute, and raised ones for longer. Those of a ZooKeeper ensemble never follow it.
		isPast := time.UnixMicro(int64(token)).Before(time.Now().Add(-pause))
		staysBehind := isFarAhead(token) && !behind.CanRaise && step*(maxTokenWait/pause) < gap
		behind.StandsStill = step < pause/2 && (isPast || staysBehind)
		behind.Target = token
		if behind.StandsStill || c.isEmpty || time.Since(began)+gap > maxTokenWait {
			return behind
		}
		c.report(CopyProgress{Step: CopyAwaitsTokens, Wait: gap})
		if c.DryRun {
			return nil
		}
	}
}

// withoutRecords is the copy of an empty source, whose elections may still have fenced resources. Its
// URL may also be wrong, so this waits for nothing, and succeeds only if it has raised tokens far ahead.
func (c *copier) withoutRecords(ctx context.Context) error {
	const text = "the source has no job records; if it should have some, check its URL and its namespace, or use a different backup"
	if c.Unchecked {
		return errorf(ErrNotFound, text)
	}
	if !c.RaiseTokens {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, callTimeout/2)
		defer cancel()
	}
	err := c.claimTarget(ctx)
	if err == nil {
		err = c.compareTokens(ctx)
	}
	if err != nil {
		verdict := "its tokens could not be compared"
		if _, ok := errors.AsType[*TokenError](err); ok {
			verdict = "its tokens were compared"
		}
		kind := errors.Join(ErrNotFound, err)
		if errors.Is(err, ErrInvalid) || errors.Is(err, ErrBusy) { // callers choose a branch by these
			kind = ErrNotFound
		}
		return errorf(kind, "%s; %s: %s", text, verdict, strings.TrimPrefix(err.Error(), "simba: "))
	}
	if c.RaiseTokens && isFarAhead(c.neededToken) {
		return nil
	}
	return errorf(ErrNotFound, "%s; its tokens were compared: the target's are greater, "+
		"so a service that has used this source for only elections and locks can move once it has stopped", text)
}
