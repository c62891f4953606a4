// Package connections keeps one connection for each feed of a changing list, and spreads them over
// the replicas. Each replica calls shareFeeds. A change of the list applies within about 10 s, and
// does not touch the other connections.
//
// Each feed has its own lease, and so its own checkpoint, fencing token and watchdog. Its task
// connects again when the connection ends. simba jobs names a feed that fails, and CrashBackoff
// slows one whose message kills the process.
//
// Before you copy it:
//
//   - All replicas need the same hash and number of partitions. hash/maphash differs in each
//     process.
//   - Name a feed by an id. A URL is not a valid name.
//   - A handover closes a connection before the next owner opens it, if follow returns within about
//     10 s. A frozen replica can still overlap with its successor.
//   - Save each feed's position, in its checkpoint or your database. Each move leaves a gap, and so
//     does an outage of the store that outlasts the lease.
//   - Give each read a timeout. Only the owner of its partition runs a feed, so one that hangs does
//     not move.
//   - The records of a removed feed stay until you run simba jobs forget feed.NAME.
//   - Each partition reads the list, about three times a second in total. Cache it in the process
//     if that is too much.
package connections

import (
	"context"
	"hash/crc32"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/simba-go/simba"
)

const partitions = 32

type (
	listFunc   func(ctx context.Context) ([]string, error)                 // returns the names of all feeds
	followFunc func(ctx context.Context, feed string, t *simba.Term) error // reads one feed until ctx is done
)

func shareFeeds(client *simba.Client, list listFunc, follow followFunc) (*simba.Group, error) {
	return client.Share("feeds", partitions, func(ctx context.Context, part int, t *simba.Term) error {
		running := tasks{}
		defer running.keepOnly(nil) // a handover waits until all connections are closed
		for {
			t.Watchdog(time.Minute) // if list hangs, the partition moves
			if feeds, err := feedsOf(ctx, part, list); err == nil {
				running.keepOnly(feeds)
				running.startMissing(ctx, client, feeds, follow)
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

// tasks has the task of each feed of one partition.
type tasks map[string]*simba.Election

// startMissing starts a task for each feed that has none.
func (ts tasks) startMissing(ctx context.Context, client *simba.Client, feeds []string, follow followFunc) {
	for _, feed := range feeds {
		if ts[feed] != nil || ctx.Err() != nil {
			continue
		}
		task, err := client.Run("feed."+feed, func(ctx context.Context, t *simba.Term) error {
			err := follow(ctx, feed, t)
			if err == nil {
				sleep(ctx, 5*time.Second) // after an error, Simba backs off
			}
			return err
		}, simba.OnFailure(simba.Restart), simba.CrashBackoff())
		if err != nil {
			slog.Error("cannot follow a feed", "feed", feed, "err", err)
			continue
		}
		ts[feed] = task
	}
}

// keepOnly stops the tasks of all other feeds at the same time, and waits for them.
func (ts tasks) keepOnly(feeds []string) {
	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
	defer cancel()
	var stopping sync.WaitGroup
	for feed, task := range ts {
		if !slices.Contains(feeds, feed) {
			delete(ts, feed)
			stopping.Go(func() { task.Stop(ctx) }) // after a timeout, it goes on stopping
		}
	}
	stopping.Wait()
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
