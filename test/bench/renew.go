package main

import (
	"context"
	"sync"
	"time"
)

// renew renews a lock after each third of its lease, as Simba does, until the function that it
// returns unlocks it.
func (o options) renew(renew, unlock func(context.Context) error) func(context.Context) error {
	if o.renewed == nil {
		return unlock
	}
	stop := make(chan struct{})
	var renewals sync.WaitGroup
	renewals.Go(func() {
		due := time.NewTicker(o.lease / 3)
		defer due.Stop()
		last := time.Now()
		for {
			select {
			case <-stop:
				return
			case <-due.C:
			}
			if renew(context.Background()) == nil {
				o.renewed(time.Since(last))
				last = time.Now()
			}
		}
	})
	return func(ctx context.Context) error {
		close(stop)
		renewals.Wait()
		return unlock(ctx)
	}
}
