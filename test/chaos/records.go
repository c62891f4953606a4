package main

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/simba-go/simba"
)

// The kinds of job records. A record is called KIND.SERIES.EPOCH, which is the name of its lease or of
// its Once, and a key has /KEY after that.
const (
	checkpointKind = "checkpoint"
	plainKind      = "plain" // keys of Client.Once
	keptKind       = "kept"  // keys of Client.OnceWith
)

var recordKinds = []string{checkpointKind, plainKind, keptKind}

func kindOf(record string) string {
	kind, _, _ := strings.Cut(record, ".")
	return kind
}

const (
	// keyInterval is how often a new key becomes due, in all processes at the same time.
	keyInterval = 500 * time.Millisecond
	// recentKeys is the number of earlier keys for which processes ask again.
	recentKeys = 40
	// keysPerName is far below the number of keys that Once remembers.
	keysPerName = 2000
	// checkpointEpoch is how long a checkpoint is used. porcupine's memory grows with the square of that.
	checkpointEpoch = 2 * time.Minute
	// keep outlasts each run.
	keep = 365 * 24 * time.Hour
)

// recorder reads and writes job records, and logs its calls. A call that fails needs no handling: it
// has no effect, or is logged with an unknown outcome, and the run waits for confirmed writes.
type recorder struct {
	*callLog
	series int64 // separates the records of runs that share a store
}

// work uses each kind of record again and again, with pauses of up to the given time, until ctx is done.
// Slow calls lengthen the pauses, so that the load does not keep a busy server from renewing sessions.
func (r recorder) work(ctx context.Context, client *simba.Client, pause time.Duration) {
	var running sync.WaitGroup
	for _, kind := range recordKinds {
		running.Go(func() {
			for ctx.Err() == nil {
				begun := time.Now()
				r.step(ctx, client, kind)
				select {
				case <-ctx.Done():
				case <-time.After(random.Duration(pause) + min(10*time.Since(begun), 4*pause)):
				}
			}
		})
	}
	running.Wait()
}

// step advances the checkpoint, or asks for the key that is due and for an earlier one.
func (r recorder) step(ctx context.Context, client *simba.Client, kind string) error {
	if kind == checkpointKind {
		return r.use(ctx, client, fmt.Sprintf("%s.%d.%d", kind, r.series, int64(now())/int64(checkpointEpoch)))
	}
	due := int64(now()) / int64(keyInterval)
	for _, key := range []int64{due, due - 1 - random.Int64N(recentKeys)} {
		if err := r.use(ctx, client, fmt.Sprintf("%s.%d.%d/%d", kind, r.series, key/keysPerName, key)); err != nil {
			return err
		}
	}
	return nil
}

// use reads a record. Then it advances a checkpoint, or completes a key that is open.
func (r recorder) use(ctx context.Context, client *simba.Client, record string) error {
	name, key, isKey := strings.Cut(record, "/")
	if !isKey {
		return client.WithLock(ctx, name, r.advance)
	}
	var options simba.OnceOptions
	if kindOf(record) == keptKind {
		options.Keep = keep
	}
	var confirm func()
	begun := now()
	_, err := client.OnceWith(ctx, name, key, options, func(context.Context, *simba.Term) error {
		r.add(call{kind: readCall, record: record, value: 0, begun: begun, ended: now()})
		confirm = r.beginWrite(record, 1, 0)
		return nil
	})
	switch {
	case err != nil:
	case confirm != nil:
		confirm()
	default:
		r.add(call{kind: readCall, record: record, value: 1, begun: begun, ended: now()})
	}
	return err
}

// advance loads the checkpoint of a term, and saves the time in it. It repeats a save that has failed.
func (r recorder) advance(ctx context.Context, t *simba.Term) error {
	begun := now()
	text, err := t.LoadCheckpoint(ctx)
	if err != nil {
		return err
	}
	var loaded int64
	if len(text) > 0 {
		if loaded, err = strconv.ParseInt(string(text), 10, 64); err != nil {
			loaded = -1 // no call has written that, so the check fails
		}
	}
	r.add(call{kind: readCall, record: t.Name(), value: loaded, token: t.Token(), begun: begun, ended: now()})
	value := int64(now())
	confirm := r.beginWrite(t.Name(), value, t.Token())
	for range 3 {
		if err = t.SaveCheckpoint(ctx, strconv.AppendInt(nil, value, 10)); err == nil {
			confirm()
			break
		}
	}
	return err
}

// audit reads each record again, so that a loss is noticed even if no process has asked for the record since.
func (r recorder) audit(ctx context.Context, client *simba.Client, patience time.Duration) error {
	calls, err := r.read(0)
	if err != nil {
		return err
	}
	running, ctx := errgroup.WithContext(ctx)
	running.SetLimit(8)
	for _, record := range recordsOf(calls) {
		running.Go(func() error {
			if err := persist(ctx, patience, func(ctx context.Context) error { return r.use(ctx, client, record) }); err != nil {
				return fmt.Errorf("reading %s at the end: %w", record, err)
			}
			return nil
		})
	}
	return running.Wait()
}

// persist repeats try until it succeeds, for up to the time patience.
func persist(ctx context.Context, patience time.Duration, try func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	for ; ; time.Sleep(100 * time.Millisecond) {
		if err := try(ctx); err == nil || ctx.Err() != nil {
			return err
		}
	}
}

// awaitWrites waits until a write of each kind of record has begun and was confirmed.
func (r recorder) awaitWrites(ctx context.Context, patience time.Duration) error {
	since := now()
	size, err := r.size()
	if err != nil {
		return err
	}
	return persist(ctx, patience, func(context.Context) error {
		calls, err := r.read(size)
		missing := slices.DeleteFunc(slices.Clone(recordKinds), func(kind string) bool {
			return slices.ContainsFunc(calls, func(c call) bool { return c.confirmed() && c.begun > since && kindOf(c.record) == kind })
		})
		if err == nil && len(missing) > 0 {
			return fmt.Errorf("no new job record within %v of the kinds %s", patience, strings.Join(missing, ", "))
		}
		return err
	})
}

// recordsOf returns the names of the records that the calls have used.
func recordsOf(calls []call) []string {
	used := make(map[string]bool)
	for _, c := range calls {
		used[c.record] = true
	}
	delete(used, "")
	return slices.Sorted(maps.Keys(used))
}
