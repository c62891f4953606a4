package simba

import (
	"context"
	"sync"
	"time"

	"github.com/simba-go/simba/internal/eventlog"
	"github.com/simba-go/simba/observe"
	"github.com/simba-go/simba/term"
)

// longestSetUp is the time within which a task of Run that only sets something up returns.
const longestSetUp = time.Minute

// endWarning warns once that a task has returned nil by itself, so that the default policy keeps a
// lease without work. Each call of Run or Share has one.
type endWarning struct {
	client *Client
	about  observe.Record
	once   sync.Once
}

// warnIfTaskEnds adds an [endWarning] to a task of Run, unless the program has chosen a policy.
func (c *Client) warnIfTaskEnds(cfg *electionConfig, fn TaskFunc) TaskFunc {
	if cfg.hasOnReturn {
		return fn
	}
	w := &endWarning{client: c, about: observe.Record{Kind: observe.KindElection}}
	return func(ctx context.Context, t *Term) error {
		began := time.Now()
		err := fn(ctx, t)
		isSetUp := time.Since(began) < longestSetUp && term.Watchdog(t.engine()) == nil
		if !isSetUp {
			w.returned(ctx, t, err)
		}
		return err
	}
}

// warnIfPartitionEnds is warnIfTaskEnds for the partitions of a group, which share one warning.
func (c *Client) warnIfPartitionEnds(cfg *electionConfig, group string, fn PartitionFunc) PartitionFunc {
	if cfg.hasOnReturn || cfg.plan != nil {
		return fn
	}
	w := &endWarning{client: c, about: observe.Record{Kind: observe.KindPartition, Group: group}}
	return func(ctx context.Context, partition int, t *Term) error {
		err := fn(ctx, partition, t)
		w.returned(ctx, t, err)
		return err
	}
}

// returned takes the result of a task. The warning waits for a renew interval, because a handover may
// be about to begin: the task may have asked for it, or have seen SIGTERM before the call of Close.
func (w *endWarning) returned(ctx context.Context, t *Term, err error) {
	if err != nil || ctx.Err() != nil {
		return
	}
	time.AfterFunc(w.client.params.RenewInterval, func() {
		if w.client.isClosing() || !t.Valid() {
			return
		}
		w.once.Do(func() {
			w.client.events.Log(&w.about, eventlog.HeldWithoutTask{Name: t.Name(), Token: t.Token()})
		})
	})
}
