package api_test

import (
	"context"
	"errors"
	"time"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/sim"
)

// quota is the burst of a limiter that regains no call during a program.
const quota = 2

// useLimiters makes a call for the quota that all processes share, and one with a local share.
func (c *programClient) useLimiters(key string) {
	ask := func(call func(context.Context, string) error) (err error) {
		ctx, cancel := context.WithTimeout(context.Background(), c.lease)
		defer cancel()
		c.judge.call(c, "a call of a limiter", func() { err = call(ctx, "key") })
		isExpected := errors.Is(err, simba.ErrRateLimited) || errors.Is(err, backend.ErrNoExtendedNotes)
		if err != nil && c.calm && !isExpected && !c.isClosing() {
			c.judge.locked(func() { c.judge.violate(sim.TurnsCome, "%s: a limiter fails without a reason: %v", c.id, err) })
		}
		return err
	}
	strict := draw(c.Limiter)("quota", 1, 24*time.Hour, quota)
	if ask(draw(oneOf(&c.dice, key, strict.Allow, strict.Wait))) == nil {
		c.judge.locked(func() {
			if c.quotaUsed++; c.quotaUsed > quota {
				c.judge.violate(sim.RateHolds, "%s passes call %d of %d", c.id, c.quotaUsed, quota)
			}
		})
	}
	ask(draw(c.Limiter("share", 10, time.Second, 1).OrLocal)(3).Wait)

	weighed := c.Limiter("weighed", 10, time.Second, 3)
	ask(func(ctx context.Context, key string) error {
		if _, err := draw(weighed.AllowN)(ctx, key, 2); err != nil {
			return err
		}
		if err := draw(weighed.Refund)(ctx, key, 1); err != nil {
			return err
		}
		if err := draw(weighed.WaitN)(ctx, key, 3); err != nil {
			return err
		}
		return draw(weighed.Reset)(ctx, key)
	})
}
