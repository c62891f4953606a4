package main

import (
	"context"
	"errors"
	"time"
)

// million measures a client that locks each of many names once: whether it gets slower, and what remains at the store.
func million(ctx context.Context, c config, s *store, l library) (figures, error) {
	locks, closeAll, err := openClients(ctx, l, s.options(), 1)
	if err != nil {
		return nil, err
	}
	f, err := inTenths(c.million, func(i int) error { return lockOnce(ctx, locks[0], nameOf(i), 0) })
	if s.records != nil {
		var failed error
		f["records left"], failed = s.records(ctx)
		err = errors.Join(err, failed)
	}
	return f, errors.Join(err, closeAll())
}

// inTenths calls f with 0 to n-1. It returns the speed, and how much slower the last tenth is than the first.
func inTenths(n int, f func(i int) error) (result figures, err error) {
	begun := time.Now()
	var tenths [10]float64 // seconds
	for tenth := range tenths {
		begun := time.Now()
		err = errors.Join(err, forEach(n/10, func(i int) error { return f(tenth*(n/10) + i) }))
		tenths[tenth] = time.Since(begun).Seconds()
	}
	result = figures{"last/first tenth": tenths[9] / tenths[0]}
	result.setSpeed(float64(n), time.Since(begun))
	return result, err
}
