package jobs

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/internal/client/access"
	"github.com/simba-go/simba/internal/job"
	"github.com/simba-go/simba/internal/ratelimit/counter"
)

// A store that counts has the keys of limiters apart from its notes. This file copies them.

const (
	// minQuota is the least time that a key must still need to regain its calls. A move takes longer.
	minQuota = time.Minute
	// quotaBatch is small enough for a target that locks each key.
	quotaBatch = 128
)

// eachQuota calls f with batches of the source's keys. Each query raises its key to the source's calls.
func (c *copier) eachQuota(ctx context.Context, f func([]*counter.Query) error) error {
	source, ok := c.from.(backend.CountingStore)
	for cursor := ""; ok; ok = cursor != "" {
		listing, cancel := context.WithTimeout(ctx, callTimeout)
		page, err := source.ListTallies(listing, cursor)
		cancel()
		if errors.Is(err, backend.ErrNoCounts) {
			return nil
		} else if err != nil {
			return atSource(err)
		}
		for batch := range slices.Chunk(quotasIn(page), quotaBatch) {
			if err := f(batch); err != nil {
				return err
			}
		}
		cursor = page.Next
	}
	return nil
}

func quotasIn(page backend.TallyPage) (queries []*counter.Query) {
	for key, t := range page.Tallies {
		name, period, ok := job.ParseTallyKey(key)
		if !ok || t.Left < minQuota || t.Used < 1 {
			continue
		}
		step := max(1, (t.Elapsed+t.Left)/time.Duration(t.Used)) // too long after a refund, which errs on the safe side
		t.Used = max(1, t.After(0, step).Used)
		queries = append(queries, &counter.Query{Name: name, Period: period, Count: counter.RaiseTo(t)})
	}
	return queries
}

// targetHasQuotas reports whether the target's note of a limiter has all calls of the source's. It has
// more if an earlier copy has added the source's counts to it.
func (p recordPair) targetHasQuotas() bool {
	source, isSourceValid := job.ParseRate(p.source.Note.Text)
	target, isTargetValid := job.ParseRate(p.target.Note.Text)
	now := time.Now().UnixNano()
	for _, want := range source.Periods {
		covers := func(got job.RatePeriod) bool { return got.Period == want.Period && got.Until >= want.Until }
		if want.Until > now && !slices.ContainsFunc(target.Periods, covers) {
			return false
		}
	}
	return isSourceValid && isTargetValid
}

// hasQuotas reports whether the source has keys to copy.
func (c *copier) hasQuotas(ctx context.Context) (bool, error) {
	found := errors.New("a key")
	err := c.eachQuota(ctx, func([]*counter.Query) error { return found })
	if err == found {
		return true, nil
	}
	return false, err
}

// checkQuotas counts the source's keys, and those that have fewer calls at the target.
func (c *copier) checkQuotas(ctx context.Context) error {
	return c.eachQuota(ctx, func(batch []*counter.Query) error {
		for _, q := range batch {
			q.Count.Calls = 0
		}
		c.result.Records += len(batch)
		c.result.KeptKeys += len(batch)
		err := c.count(ctx, batch, func(a *counter.Answer) {
			if a.Used < a.Query.Count.Burst {
				c.result.Missing++
			}
		})
		if err != nil {
			return err
		}
		return c.markIfMissing(ctx)
	})
}

func (c *copier) writeQuotas(ctx context.Context) error {
	return c.eachQuota(ctx, func(batch []*counter.Query) error {
		c.report(CopyProgress{Step: CopyWriting, Done: c.result.Written, Total: c.result.Records})
		return c.count(ctx, batch, func(a *counter.Answer) {
			if a.Counted > 0 {
				c.result.Written++
			}
		})
	})
}

// count carries out queries at the target, and calls f with each answer.
func (c *copier) count(ctx context.Context, batch []*counter.Query, f func(*counter.Answer)) error {
	answers, target := make(answerBox, len(batch)), access.Of(c.client).Counter()
	for _, q := range batch {
		q.ReplyTo, q.Patience = answers, c.leaseWait()
		target.Tell(q)
	}
	for range batch {
		select {
		case <-ctx.Done():
			return atTarget(context.Cause(ctx))
		case a := <-answers:
			if a.Err != nil {
				return atTarget(a.Err)
			}
			f(a)
		}
	}
	return nil
}

// answerBox has room for all answers.
type answerBox chan *counter.Answer

// Tell implements [actor.Ref].
func (b answerBox) Tell(msg actor.Message) { b <- msg.(*counter.Answer) }

// String implements [actor.Ref].
func (b answerBox) String() string { return "copy of quotas" }
