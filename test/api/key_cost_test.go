package api_test

import (
	"context"
	"fmt"
	"log/slog"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/backend/cas"
	"github.com/simba-go/simba/internal/job"
	"github.com/simba-go/simba/internal/testkit/testclock"
	"github.com/simba-go/simba/schedule/jobs"
)

// keyMeter counts the records of keys that a KV returns. On S3, each is a paid request.
type keyMeter struct {
	*cas.Memory
	keys atomic.Int64
}

func (m *keyMeter) count(entries ...cas.Entry) {
	for _, e := range entries {
		if strings.Contains(e.Key, job.KeyInfix) {
			m.keys.Add(1)
		}
	}
}

func (m *keyMeter) Get(ctx context.Context, key string) (cas.Entry, error) {
	m.count(cas.Entry{Key: key})
	return m.Memory.Get(ctx, key)
}

func (m *keyMeter) List(ctx context.Context, prefix string) ([]cas.Entry, error) {
	entries, err := m.Memory.List(ctx, prefix)
	m.count(entries...)
	return entries, err
}

func (m *keyMeter) ListPage(ctx context.Context, prefix, cursor string, limit int) ([]cas.Entry, string, error) {
	entries, next, err := m.Memory.ListPage(ctx, prefix, cursor, limit)
	m.count(entries...)
	return entries, next, err
}

// A start, a takeover, the cleanup of an idle client and the list of jobs read no key of Once.
func TestOtherWorkReadsNoKeys(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, kv := t.Context(), &keyMeter{Memory: cas.NewMemory()}
		store := cas.New(kv)
		defer store.Close()
		check := func(err error) {
			t.Helper()
			if err != nil {
				t.Fatal(err)
			}
		}
		check(store.MigrateNew(ctx))
		done := func(context.Context, *simba.Term) error { return nil }
		open := func(lease time.Duration) *simba.Client {
			c, err := simba.Open(ctx, store, simba.WithLogger(slog.New(slog.DiscardHandler)),
				simba.WithClock(testclock.New(t)), simba.WithLease(lease))
			check(err)
			return c
		}
		start := func() *simba.Client {
			c := open(time.Minute)
			set, err := c.ScheduleSet("reports")
			check(err)
			check(set.Update([]simba.ScheduleEntry{{Name: "acme", When: simba.Rate(time.Hour), Func: done}}))
			time.Sleep(time.Second)
			return c
		}
		mailer := open(time.Minute)
		for key := range 20 {
			_, err := mailer.Once(ctx, "reports.mail", fmt.Sprint(key), done)
			check(err)
		}
		check(mailer.Close(ctx))

		kv.keys.Store(0)
		first, second := start(), start()
		check(first.Close(ctx))
		time.Sleep(time.Minute)
		check(second.Close(ctx))
		idle := open(time.Hour)
		time.Sleep(7 * time.Hour)
		check(idle.Close(ctx))
		all, err := jobs.New(store).List(ctx)
		check(err)
		if read := kv.keys.Load(); read > 0 || len(all) != 2 {
			t.Errorf("%d records of keys were read, and %d jobs are listed; want 0 and 2", read, len(all))
		}
	})
}
