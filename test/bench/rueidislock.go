package main

import (
	"context"
	"time"

	"github.com/redis/rueidis"
	"github.com/redis/rueidis/rueidislock"
)

// openRueidislock opens a client with the settings that its manual recommends for one server.
func openRueidislock(_ context.Context, o options) (client, error) {
	locker, err := rueidislock.NewLocker(rueidislock.LockerOption{
		ClientOption: rueidis.ClientOption{InitAddress: []string{o.addr}},
		KeyMajority:  1, NoLoopTracking: true, KeyValidity: o.lease, ExtendInterval: o.lease / 3,
		// After an attempt that took longer than this, 20 ms by default, it waits for a change of
		// the key. If the attempt has not run, the name is free and that change never comes.
		TryNextAfter: o.lease,
	})
	if err != nil {
		return client{}, err
	}
	return client{withRueidislock(locker), func() error { locker.Close(); return nil }}, nil
}

// rueidislockPatience is the time after which a call that waits is cancelled and repeated.
//
// In v1.0.80, locker.try counts a failed attempt only after it has started the goroutine that
// cleans up. If that goroutine is faster, it takes the attempt for a released lock and removes the
// channel on which the caller is about to wait. The caller is then never woken.
const rueidislockPatience = time.Second

func withRueidislock(locker rueidislock.Locker) lockFunc {
	return func(ctx context.Context, name string) (func(context.Context) error, error) {
		for ctx.Err() == nil {
			lockCtx, cancel := context.WithCancel(ctx) // a timeout would also end the lock
			timer := time.AfterFunc(rueidislockPatience, cancel)
			_, unlock, err := locker.WithContext(lockCtx, name)
			inTime := timer.Stop()
			switch {
			case inTime && err == nil:
				return func(context.Context) error { unlock(); cancel(); return nil }, nil
			case inTime:
				cancel()
				return nil, err
			case err == nil:
				unlock() // the timer has ended the lock
			}
			cancel()
		}
		return nil, ctx.Err()
	}
}
