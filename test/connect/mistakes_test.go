package connect_test

import (
	"context"
	"errors"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/internal/testkit/servers"
)

// cancelOnWait is a log that cancels a context when Connect begins to wait.
type cancelOnWait context.CancelFunc

func (cancel cancelOnWait) Write(p []byte) (int, error) {
	if strings.Contains(string(p), "the store is unavailable") {
		cancel()
	}
	return len(p), nil
}

// connectOnce returns the error of the first attempt, and whether Connect would make a second.
func connectOnce(t *testing.T, url string) (waits bool, err error) {
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	logger := simba.WithLogger(slog.New(slog.NewTextHandler(cancelOnWait(cancel), nil)))
	client, err := simba.Connect(ctx, url, simba.WithMigration(), simba.WithAwaitStore(), logger)
	if err == nil {
		check(t, client.Close(t.Context()))
	}
	return ctx.Err() != nil, err
}

func TestDoesNotWaitForAServerThatRefusesTheURL(t *testing.T) {
	t.Parallel()
	postgres := started(t, servers.Postgres)
	pooler := started(t, func(...string) (*servers.Server, error) { return servers.PgBouncer(postgres) })
	mariaDB := servers.StoreURL(started(t, servers.MariaDB).URL)
	redis := started(t, servers.Redis)
	for _, url := range []string{
		postgres.URL + "&TimeZone=Asia/Beijing",
		postgres.URL + "&work_mem=much",
		postgres.URL + "&max_connections=5",
		postgres.URL + "&options=search_path",
		postgres.URL + "&role=missing",
		pooler.URL + "&advisory_locks=false",
		strings.Replace(pooler.URL, "/postgres?", "/missing?", 1),
		mariaDB + "?tx_isolation=READ-COMMITTED",
		mariaDB + "?tx_isolation=none",
		mariaDB + "?wait_timeout=%27long%27",
		mariaDB + "?max_connections=5",
		mariaDB + "?version=8",
		mariaDB + "?max_allowed_packet=1024",
		mariaDB + "?character_set_results=missing",
		mariaDB + "?collation_connection=missing",
		"redis://" + redis.Addr + "?pool_size=-1",
		"redis://" + redis.Addr + "?pool_size=-1&master_name=main",
		"redis://" + redis.Addr + "?max_idle_conns=3000000000",
	} {
		if waits, err := connectOnce(t, url); waits || err == nil {
			t.Errorf("%s: waits: %t, with the error %v", url, waits, err)
		}
	}
}

func TestDoesNotWaitWithAnInvalidURL(t *testing.T) {
	for _, url := range []string{
		"postgres://127.0.0.1:99999/app",
		"mysql://127.0.0.1:99999/app",
		"app@tcp(127.0.0.1:65536)/app",
		"redis://127.0.0.1:99999",
		"redis://127.0.0.1:99999?master_name=main",
		"redis://127.0.0.1:99999?addr=127.0.0.1:99998",
	} {
		if waits, err := connectOnce(t, url); waits || !errors.Is(err, backend.ErrURL) {
			t.Errorf("%.50s: waits: %t, with the error %.200v", url, waits, err)
		}
	}
}

func TestRefusesAHugeURLBeforeTheStoreSeesIt(t *testing.T) {
	s := &script{outage: time.Hour, begun: time.Now(), openErr: errors.New("the store has seen the URL")}
	ctx := context.WithValue(t.Context(), scriptKey{}, s)
	longest := "scripted://" + strings.Repeat("a", 64<<10-len("scripted://"))
	for url, want := range map[string]error{longest: s.openErr, longest + "a": backend.ErrURL} {
		if _, err := simba.Connect(ctx, url); !errors.Is(err, want) {
			t.Errorf("%d bytes: got %v, want %v", len(url), err, want)
		}
	}
}
