// Package connections has the code of docs/recipes/connections.md. It keeps one connection for each
// feed of a changing list, and spreads them over the replicas.
package connections

import (
	"context"
	"hash/crc32"
	"log/slog"
	"slices"
	"time"

	"github.com/simba-go/simba"
)

const partitions = 32

type (
	listFunc   func(ctx context.Context) ([]string, error)  // returns the names of all feeds
	followFunc func(ctx context.Context, feed string) error // reads one feed until ctx is done
)

func shareFeeds(client *simba.Client, list listFunc, follow followFunc) (*simba.Group, error) {
	return client.Share("feeds", partitions, func(ctx context.Context, part int, t *simba.Term) error {
		running := workers{}
		defer running.keepOnly(nil) // a handover waits until all connections are closed
		for {
			t.Watchdog(time.Minute) // if a worker does not stop, the partition moves
			if feeds, err := feedsOf(ctx, part, list); err == nil {
				running.keepOnly(feeds)
				running.startMissing(ctx, feeds, follow)
			} else if ctx.Err() == nil {
				slog.Error("cannot read the feeds, so the last list stays", "err", err)
			}
			if !sleep(ctx, 10*time.Second) {
				return ctx.Err()
			}
		}
	})
}

// feedsOf returns the feeds of one partition.
func feedsOf(ctx context.Context, part int, list listFunc) (feeds []string, err error) {
	ctx, cancel := context.WithTimeout(ctx, 10*time.Second)
	defer cancel()
	all, err := list(ctx)
	for _, feed := range all {
		if crc32.ChecksumIEEE([]byte(feed))%partitions == uint32(part) {
			feeds = append(feeds, feed)
		}
	}
	return feeds, err
}

// workers has the worker of each feed of one partition.
type workers map[string]*worker

type worker struct {
	cancel context.CancelFunc
	done   chan struct{}
}

// startMissing starts a worker for each feed that has none.
func (ws workers) startMissing(ctx context.Context, feeds []string, follow followFunc) {
	for _, feed := range feeds {
		if ws[feed] != nil {
			continue
		}
		ctx, cancel := context.WithCancel(ctx)
		done := make(chan struct{})
		ws[feed] = &worker{cancel, done}
		go func() {
			defer close(done)
			for ctx.Err() == nil {
				if err := follow(ctx, feed); ctx.Err() == nil {
					slog.Warn("the connection has ended", "feed", feed, "err", err)
					sleep(ctx, 5*time.Second)
				}
			}
		}()
	}
}

// keepOnly stops the workers of all other feeds at the same time, and waits for them.
func (ws workers) keepOnly(feeds []string) {
	var stopping []*worker
	for feed, w := range ws {
		if !slices.Contains(feeds, feed) {
			w.cancel()
			delete(ws, feed)
			stopping = append(stopping, w)
		}
	}
	for _, w := range stopping {
		<-w.done
	}
}

// sleep returns false if ctx is done before d has passed.
func sleep(ctx context.Context, d time.Duration) bool {
	select {
	case <-time.After(d):
		return true
	case <-ctx.Done():
		return false
	}
}
