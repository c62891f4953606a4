package stores

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/backend/mysql"
	"github.com/simba-go/simba/backend/redis"
	"github.com/simba-go/simba/backend/registry"
)

func mustParse(t *testing.T, url string) Location {
	t.Helper()
	l, err := Parse(url)
	if err != nil {
		t.Fatal(err)
	}
	return l
}

func TestParse(t *testing.T) {
	for url, kind := range map[string]string{" memory:\n": "memory", "postgresql://db/x": "postgres", "valkey://db": "redis", "zookeeper://db": "zookeeper"} {
		if l := mustParse(t, url); l.Kind != kind || l.URL != strings.TrimSpace(url) || l.Warning != "" || l.Private() != (kind == "memory") {
			t.Errorf("%q: got %+v", url, l)
		}
	}
	for url, want := range map[string]string{"etcd://db": "does not support etcd:// URLs; use simba-all", "zk://db": "write zookeeper instead"} {
		if _, err := Parse(url); !errors.Is(err, backend.ErrURL) || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: got %v, want %q", url, err, want)
		}
	}
}

func TestOnlyOpenAndMigrateCreateAFile(t *testing.T) {
	ctx, path := t.Context(), filepath.Join(t.TempDir(), "leases.db")
	l, memory := mustParse(t, "sqlite:"+path), mustParse(t, "memory:")
	if s, err := l.OpenExisting(ctx); s != nil || err == nil {
		t.Errorf("OpenExisting returns %v, %v without a file", s, err)
	}
	if m, err := l.Migrate(ctx, backend.MigrateOptions{DryRun: true}); err != nil || len(m.Steps) == 0 {
		t.Errorf("a dry run returns %v, %v", m, err)
	}
	if _, err := os.Stat(path); err == nil {
		t.Error("the file exists")
	}
	for _, open := range []func(context.Context) (registry.Store, error){l.Open, l.OpenExisting, memory.OpenExisting} {
		s, err := open(ctx)
		if err != nil {
			t.Fatal(err)
		}
		s.Close()
	}
	if m, err := memory.Migrate(ctx, backend.MigrateOptions{}); err != nil || len(m.Steps) > 0 {
		t.Errorf("the migration of memory returns %v, %v", m, err)
	}
}

// The store is a fake whose errors show the URL.
func TestErrorsHideThePasswordAndSuggestANamespace(t *testing.T) {
	const advice = "; for the namespace shop, write ?namespace=shop instead of /shop"
	for _, c := range []struct {
		url     string
		cause   error
		advises bool
	}{
		{"db/shop", redis.ErrURL, true}, {"db/shop/?a=b", redis.ErrURL, true}, {"db/shop", errors.ErrUnsupported, false},
		{"db", redis.ErrURL, false}, {"db/3", redis.ErrURL, false}, {"db/a%20b", redis.ErrURL, false}, {"db:port/shop", redis.ErrURL, false},
		{"db/shop?@db", redis.ErrURL, false}, {"db/shop#@db", redis.ErrURL, false},
	} {
		l := Location{Kind: "redis", URL: "redis://user:hunter2@" + c.url}
		l.scheme.Open = func(_ context.Context, url string) (registry.Store, error) {
			return nil, fmt.Errorf("%s: %w", url, c.cause)
		}
		l.scheme.Migrate = func(_ context.Context, url string, _ backend.MigrateOptions) (backend.Migration, error) {
			return backend.Migration{}, fmt.Errorf("%s: %w", url, c.cause)
		}
		_, openErr := l.OpenExisting(t.Context())
		_, migrateErr := l.Migrate(t.Context(), backend.MigrateOptions{})
		for _, err := range []error{openErr, migrateErr} {
			text := fmt.Sprint(err)
			if !errors.Is(err, c.cause) || strings.Contains(text, "hunter2") || strings.Contains(text, "namespace") != c.advises || strings.HasSuffix(text, advice) != c.advises {
				t.Errorf("%+v: got %v", c, err)
			}
		}
	}
}

func TestScript(t *testing.T) {
	for url, want := range map[string]string{"mysql://db/x": mysql.Script(), "postgres://db/x?simba_schema=shop": `"shop".`, "memory:": ""} {
		if got, err := mustParse(t, url).Script(true); err != nil || !strings.Contains(got, want) || want == "" && got != "" {
			t.Errorf("%s: got %v and the script %.100q", url, err, got)
		}
	}
	if got, err := mustParse(t, "postgres://user:hunter2@db:port/x").Script(true); got != "" || !errors.Is(err, backend.ErrURL) || strings.Contains(err.Error(), "hunter2") {
		t.Errorf("an invalid URL gives %v and the script %.100q", err, got)
	}
}

func TestWithFewConnections(t *testing.T) {
	for url, want := range map[string]string{
		"postgres://db/app":                  "postgres://db/app?pool_max_conns=1",
		"postgresql://db/app?sslmode=prefer": "postgresql://db/app?pool_max_conns=1&sslmode=prefer",
		"postgres://db/app?pool_max_conns=4": "postgres://db/app?pool_max_conns=4",
		"postgres://app:a?b@db/app":          "postgres://app:a?b@db/app?pool_max_conns=1",
		"redis://db":                         "redis://db",
	} {
		l, err := Parse(url)
		if got := l.WithFewConnections().URL; err != nil || got != want {
			t.Errorf("got %s, %v, want %s", got, err, want)
		}
	}
}

func TestRotatedPasswordsAreHidden(t *testing.T) {
	path := filepath.Join(t.TempDir(), "secret")
	var l Location
	var text, want string
	for i, password := range []string{"tiger", "tiger &+lily", "100%rose"} {
		if err := os.WriteFile(path, []byte(password), 0o600); err != nil {
			t.Fatal(err)
		}
		if i == 0 {
			l = mustParse(t, "redis://db?password_file="+path)
		}
		text, want = text+password+",", want+"xxxxx,"
		if got := l.Hide(text); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
