package switching

import (
	"context"
	"database/sql"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/jackc/pgx/v5"
	_ "github.com/jackc/pgx/v5/stdlib"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/internal/servers"
	"github.com/simba-go/simba/simbatest"
)

const day = 24 * time.Hour

type work = func(context.Context) error

func TestCleanUpOverFiveDays(t *testing.T) {
	withTicker := func(ctx context.Context, _ *simba.Client, w work) error { go cleanUpWithTicker(ctx, w); return nil }
	withSimba := func(_ context.Context, c *simba.Client, w work) error { return cleanUpWithSimba(c, w) }
	notDurable := func(_ context.Context, c *simba.Client, w work) error {
		_, err := c.Schedule("cleanup", simba.Rate(day), func(ctx context.Context, _ *simba.Term) error { return w(ctx) })
		return err
	}
	for _, tt := range []struct {
		name        string
		start       func(context.Context, *simba.Client, work) error
		deployEvery time.Duration
		want        int32
	}{
		{"ticker", withTicker, 6 * day, 5},
		{"ticker with deployments", withTicker, 4 * time.Hour, 0},
		{"durable", withSimba, 4 * time.Hour, 6},
		{"not durable", notDurable, 4 * time.Hour, 31},
	} {
		synctest.Test(t, func(t *testing.T) {
			var runs atomic.Int32
			cluster := simbatest.New(t)
			for end := time.Now().Add(5*day + time.Minute); time.Now().Before(end); {
				ctx, stop := context.WithCancel(t.Context())
				p := cluster.Start("replica", simba.WithLease(day), simba.WithLogger(slog.New(slog.DiscardHandler)))
				if err := tt.start(ctx, p.Client, func(context.Context) error { runs.Add(1); return nil }); err != nil {
					t.Fatal(err)
				}
				time.Sleep(min(tt.deployEvery, time.Until(end)))
				stop()
				p.Close(ctx)
			}
			if runs.Load() != tt.want {
				t.Errorf("%s: got %d runs, want %d", tt.name, runs.Load(), tt.want)
			}
		})
	}
}

func TestBothLocksExcludeOtherReplicas(t *testing.T) {
	server, err := servers.Postgres("-c", "fsync=off")
	servers.Check(t, err)
	defer server.Stop()
	c, err := pgx.ParseConfig(server.URL)
	if err != nil {
		t.Fatal(err)
	}
	dsn := fmt.Sprintf("host=%s port=%d user=%s password='%s' dbname='%s' sslmode=disable TimeZone=UTC",
		c.Host, c.Port, c.User, c.Password, c.Database)
	db, err := sql.Open("pgx", dsn)
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()
	alone := func(inside *atomic.Int32) work {
		return func(context.Context) error {
			defer inside.Add(-1)
			if inside.Add(1) > 1 {
				t.Error("two replicas settle the same account")
			}
			time.Sleep(20 * time.Millisecond)
			return nil
		}
	}
	var before, after atomic.Int32
	var replicas sync.WaitGroup
	for range 3 {
		replicas.Go(func() {
			client, closeAll, err := openSimba(t.Context(), dsn)
			if err != nil {
				t.Error(err)
				return
			}
			defer closeAll()
			for range 3 {
				if err := settleWithAdvisoryLock(t.Context(), db, 7, alone(&before)); err != nil {
					t.Error(err)
				}
				if err := settleWithSimba(t.Context(), client, 7, alone(&after)); err != nil {
					t.Error(err)
				}
			}
		})
	}
	replicas.Wait()
}
