package main

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/simba-go/simba"
)

// warningCounter is a log handler that counts warnings and errors.
type warningCounter struct {
	slog.Handler
	count *atomic.Int64
}

func (warningCounter) Enabled(_ context.Context, level slog.Level) bool {
	return level >= slog.LevelWarn
}

func (w warningCounter) Handle(context.Context, slog.Record) error {
	w.count.Add(1)
	return nil
}

// ticks measures how long durable schedules of one client take for a tick that they share.
func ticks(ctx context.Context, c config, s *store, _ library) (figures, error) {
	store, err := s.open(ctx)
	if err != nil {
		return nil, err
	}
	took, warnings, err := oneTick(ctx, store, c.schedules)
	return figures{"s/tick": took.Seconds(), "warnings": float64(warnings)}, errors.Join(err, store.Close())
}

// oneTick returns the time from the start of new schedules, which are due immediately, to the last
// of their runs.
func oneTick(ctx context.Context, store simba.Store, schedules int) (took time.Duration, warnings int64, err error) {
	var count atomic.Int64
	client, err := simba.Open(ctx, store, simba.WithLogger(slog.New(warningCounter{slog.DiscardHandler, &count})))
	if err != nil {
		return 0, 0, err
	}
	var runs sync.WaitGroup
	begun := time.Now()
	for i := 0; i < schedules && err == nil; i++ {
		runs.Add(1)
		ran := sync.OnceFunc(runs.Done)
		defer context.AfterFunc(ctx, ran)()
		_, err = client.Schedule(fmt.Sprint("tenant-", begun.Unix(), "-", i), simba.Rate(time.Hour), func(context.Context, *simba.Term) error {
			ran()
			return nil
		}, simba.Durable())
	}
	if err == nil {
		runs.Wait()
	}
	took = time.Since(begun)
	err = errors.Join(err, client.Close(context.Background()))
	return took, count.Load(), err
}
