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
	for url, want := range map[string]string{
		postgres.URL + "&TimeZone=Asia/Beijing":                    "Asia/Beijing",
		postgres.URL + "&work_mem=much":                            "work_mem",
		postgres.URL + "&max_connections=5":                        "55P02",
		postgres.URL + "&options=search_path":                      "42601",
		pooler.URL + "&advisory_locks=false":                       "unsupported startup parameter",
		mariaDB + "?tx_isolation=READ-COMMITTED":                   "Error 1064",
		mariaDB + "?tx_isolation=none":                             "Error 1231",
		mariaDB + "?wait_timeout=%27long%27":                       "Error 1232",
		mariaDB + "?max_connections=5":                             "Error 1229",
		mariaDB + "?version=8":                                     "Error 1238",
		mariaDB + "?max_allowed_packet=1024":                       "Error 1621",
		mariaDB + "?character_set_results=missing":                 "Error 1115",
		mariaDB + "?collation_connection=missing":                  "Error 1273",
		"redis://" + redis.Addr + "?pool_size=-1":                  "invalid pool_size",
		"redis://" + redis.Addr + "?pool_size=-1&master_name=main": "invalid pool_size",
		"redis://" + redis.Addr + "?max_idle_conns=3000000000":     "invalid max_idle_conns",
	} {
		if waits, err := connectOnce(t, url); waits || err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: waits: %t, with the error %v, want %q", url, waits, err, want)
		}
	}
}

func TestWaitsForWhatAnOperatorMayAdd(t *testing.T) {
	t.Parallel()
	postgres := started(t, servers.Postgres)
	pooler := started(t, func(...string) (*servers.Server, error) { return servers.PgBouncer(postgres) })
	for _, url := range []string{
		postgres.URL + "&role=later",
		postgres.URL + "&options=-crole%3Dlater",
		postgres.URL + "&default_tablespace=later",
		strings.Replace(pooler.URL, "/postgres?", "/later?", 1),
	} {
		if waits, err := connectOnce(t, url); !waits {
			t.Errorf("%s: Connect gives up with the error %v", url, err)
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
