package registry_test

import (
	"context"
	"errors"
	"strings"
	"testing"

	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/backend/memory"
	"github.com/simba-go/simba/backend/registry"
)

// careless is a store whose errors quote the URL.
var careless = registry.Scheme{
	Names: []string{"careless"}, Usage: "careless://HOST",
	Open: func(_ context.Context, url string) (registry.Store, error) {
		return (*memory.Store)(nil), backend.NewError(backend.ErrURL, url)
	},
	Migrate: func(_ context.Context, url string, _ backend.MigrateOptions) (backend.Migration, error) {
		return backend.Migration{}, backend.NewError(backend.ErrURL, url)
	},
}

func init() { registry.Register(careless) }

func TestInvalidURLs(t *testing.T) {
	for url, want := range map[string]string{
		"":                                    "want one of careless://HOST, memory:, sqlite:PATH",
		"password=tiger dbname=a.db":          "has no scheme",
		"Careless://u:tiger@host":             "careless: the URL is invalid",
		"careless:u:tiger@host":               "write careless://HOST",
		"careless://u:a@tiger/b@host/db":      "write %40 for @",
		"careless://u:a@tiger?b@host":         "write %40 for @",
		"careless://u:a@tiger#b@host":         "write %40 for @",
		"careless://u:tiger@host/db?user=a@b": "password_file",
		"careless://u@host/db":                "careless://u@host/db",
		"tls://u:tiger@host":                  "backend/nats",
		"postgresql+psycopg://u:tiger@host":   "write postgresql instead",
		"jdbc:mysql://u:tiger@tcp(host)/db":   "remove jdbc:",
		"jdbc:mysql://host?password=tiger":    "remove jdbc:",
		"mysql2://u:tiger@host":               "write mysql instead",
		"mariadb+pymysql://u:tiger@host":      "write mysql instead",
		"postgis://u:tiger@host":              "write postgres instead",
		"sqlite3:///app.db":                   "write sqlite instead",
		"u:tiger@tcp(host)/db":                "backend/mysql",
		"zk://host":                           "write zookeeper instead",
		"redis+sentinel://:tiger@host/main":   "write redis://SENTINEL:PORT?master_name=NAME",
		"rediss+sentinel://:tiger@host/main":  "write rediss://SENTINEL:PORT?master_name=NAME",
		"redis-sentinel://:tiger@host#main":   "write redis://SENTINEL:PORT?master_name=NAME",
		"sqlite:":                             "the path is missing",
	} {
		store, openErr := registry.Open(t.Context(), url)
		_, migrateErr := registry.Migrate(t.Context(), url, backend.MigrateOptions{})
		for _, err := range []error{openErr, migrateErr} {
			if store != nil || !errors.Is(err, backend.ErrURL) || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "tiger") {
				t.Errorf("%q: got %v, %v; want %q", url, store, err, want)
			}
		}
	}
}

func TestRegisterTwice(t *testing.T) {
	defer func() {
		if recover() == nil {
			t.Error("no panic")
		}
	}()
	registry.Register(careless)
}
