package main

import (
	"context"
	"errors"
	"slices"
	"time"
)

const contenders = 8

// contend measures clients that lock the same name again and again, and keep it for 1 ms each time.
func contend(ctx context.Context, c config, s *store, l library) (figures, error) {
	locks, closeAll, err := openClients(ctx, l, s.options(), contenders)
	if err != nil {
		return nil, err
	}
	c.turn *= 4 // some clients wait for hundreds of milliseconds between two attempts
	f, counts, err := repeat(ctx, c, s, contenders, func(ctx context.Context, i int) error {
		return lockOnce(ctx, locks[i], "contended", time.Millisecond)
	})
	if err := errors.Join(err, closeAll()); err != nil {
		return nil, err
	}
	total := 0.0
	for _, n := range counts {
		total += n
	}
	if total > 0 {
		f["largest share"] = slices.Max(counts) / total * contenders
		f["smallest share"] = slices.Min(counts) / total * contenders
	}
	return f, nil
}
