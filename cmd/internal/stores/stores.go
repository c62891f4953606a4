// Package stores links the stores of the command simba, and has what the command needs beyond package
// registry.
package stores

import (
	"context"
	"errors"
	"fmt"
	neturl "net/url"
	"os"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/redis/go-redis/v9/logging"

	"github.com/simba-go/simba/backend"
	_ "github.com/simba-go/simba/backend/kubernetes"
	"github.com/simba-go/simba/backend/mysql"
	"github.com/simba-go/simba/backend/postgres"
	"github.com/simba-go/simba/backend/redis"
	"github.com/simba-go/simba/backend/registry"
	"github.com/simba-go/simba/backend/sqlite"
	_ "github.com/simba-go/simba/backend/zookeeper"
	"github.com/simba-go/simba/internal/startup"
	"github.com/simba-go/simba/internal/startup/passwordfile"
	"github.com/simba-go/simba/internal/startup/setting"
	"github.com/simba-go/simba/internal/startup/storeurl"
)

// Variable is the environment variable with the URL of the store. It suits URLs with a password, since all users of a
// machine can see the arguments of a process.
const Variable = "SIMBA_STORE"

// go-redis logs failed connections, which simba's errors report already.
func init() { logging.Disable() }

// Location is a store that the user has chosen. Errors of its methods do not show the password.
type Location struct {
	Kind string // the usual scheme, such as "postgres"
	URL  string // may hold a password
	// Warning is for the log, if the URL does not name the store that the user probably means.
	Warning string
	// PasswordFile has the current password, and URL its first one. It is nil without password_file.
	PasswordFile *passwordfile.File

	scheme registry.Scheme
}

// Parse cleans a URL, checks its scheme, and reads its password_file.
// Its errors match [backend.ErrURL].
func Parse(url string) (Location, error) {
	a, err := startup.Parse(url)
	if missing, ok := errors.AsType[*registry.NotImportedError](err); ok {
		err = backend.NewError(backend.ErrURL, fmt.Sprintf("this command does not support %s:// URLs; use simba-all, which is simba with more stores", missing.Scheme))
	}
	return Location{a.Kind, a.URL, a.Warning, a.PasswordFile, a.Scheme}, err
}

// MySQLDatabase returns the database in a URL of MySQL or MariaDB, and "" for any other text. Unlike
// [Parse], it reads no password_file.
func MySQLDatabase(url string) string {
	url, _ = setting.StoreURL(url)
	if s, err := registry.Lookup(url); err != nil || s.Names[0] != "mysql" {
		return ""
	}
	// The parameters may name files that only the machines with the jobs have.
	config, err := mysql.ParseURL(finalParameters.ReplaceAllString(url, "$1"))
	if err != nil {
		return ""
	}
	return config.DBName
}

// finalParameters matches the parameters after the database, which is its group.
var finalParameters = regexp.MustCompile(`(/[^/?@]*)\?[^@]*$`)

// Private reports whether no other process can see the store.
func (l Location) Private() bool { return l.Kind == "memory" }

// IsOutage reports whether an error of opening the store may end by itself.
func (l Location) IsOutage(err error) bool { return startup.IsOutage(l.Kind, err) }

func (l Location) read() storeurl.URL {
	return storeurl.Read(l.Kind, l.URL, l.PasswordFile, l.scheme.IsParameter)
}

// OpeningError returns an error of opening the store or its first session, for any output.
func (l Location) OpeningError(err error) error { return l.read().Error(err) }

// Hide returns the output of a job without the secrets of the store. It is not for simba's own
// errors, in which the mask could tell a password that is a common word.
func (l Location) Hide(text string) string {
	secrets := l.read().Secrets()
	for _, name := range append([]string{"PGPASSWORD", "AWS_SECRET_ACCESS_KEY", "AWS_SESSION_TOKEN"}, secretVariables[l.Kind]...) {
		secrets = append(secrets, os.Getenv(name))
	}
	for _, secret := range secrets {
		if secret != "" {
			text = strings.ReplaceAll(text, secret, "xxxxx")
		}
	}
	return text
}

// LimitLease returns lease, or the parameter max_lease of the URL if that is shorter.
func (l Location) LimitLease(lease time.Duration) time.Duration {
	_, query, _ := strings.Cut(l.URL, "?")
	values, _ := neturl.ParseQuery(query) // the store reports invalid parameters
	if limit, err := time.ParseDuration(values.Get("max_lease")); err == nil && limit > 0 {
		return min(lease, limit)
	}
	return lease
}

// beforeQuery matches a URL without its parameters. pgx accepts a ? in the password.
var beforeQuery = regexp.MustCompile(`^(?:[^/]*//[^/@]*@)?[^?]*`)

// WithFewConnections returns the location for a process that is idle between bursts of calls.
// After a burst, PostgreSQL's pool would keep all its connections for half an hour. One is enough,
// because a client sends its calls in batches, and renewals and notifications have their own.
func (l Location) WithFewConnections() Location {
	if l.Kind != "postgres" || strings.Contains(l.URL, "pool_m") { // pool_max_conns, pool_min_conns, ...
		return l
	}
	address := beforeQuery.FindString(l.URL)
	query := strings.TrimPrefix(l.URL[len(address):], "?")
	l.URL = address + "?" + strings.TrimSuffix("pool_max_conns=1&"+query, "&")
	return l
}

// Open opens the store.
func (l Location) Open(ctx context.Context) (registry.Store, error) {
	store, err := l.scheme.Open(l.read().ForDriver(ctx)) // registry.Open would repeat the warning
	if err != nil {
		return nil, l.explain(err)
	}
	return store, nil
}

// CheckURL returns the error that Open has for the URL itself, which matches [backend.ErrURL]. It needs
// no server: each store reads its URL before it uses its context, which has ended here.
func (l Location) CheckURL(ctx context.Context) error {
	ctx, cancel := context.WithCancel(ctx)
	cancel()
	store, err := l.OpenExisting(ctx)
	if err == nil {
		_ = store.Close() // the caller opens it again, and gets any error then
	}
	if errors.Is(err, backend.ErrURL) {
		return err
	}
	return nil
}

// OpenExisting is like Open, but does not create a SQLite file.
func (l Location) OpenExisting(ctx context.Context) (registry.Store, error) {
	if l.Kind != "sqlite" {
		return l.Open(ctx)
	}
	store, err := sqlite.OpenURL(ctx, l.URL, sqlite.MustExist())
	if err != nil {
		return nil, l.OpeningError(err)
	}
	return store, nil
}

// Migrate prepares the store, or brings it up to date.
func (l Location) Migrate(ctx context.Context, options backend.MigrateOptions) (backend.Migration, error) {
	if l.scheme.Migrate == nil {
		return backend.Migration{}, nil
	}
	ctx, url := l.read().ForDriver(ctx)
	m, err := l.scheme.Migrate(ctx, url, options)
	return m, l.explain(err)
}

// Script returns the SQL that prepares the store, or "" if an administrator cannot run any. Only
// PostgreSQL's has a transaction to leave out.
func (l Location) Script(inTransaction bool) (string, error) {
	switch l.Kind {
	case "mysql":
		return mysql.Script(), nil
	case "postgres":
		_, options, err := postgres.ParseURL(l.URL)
		if err != nil {
			return "", l.OpeningError(err)
		}
		if !inTransaction {
			return postgres.ScriptWithoutTransaction(options)
		}
		return postgres.Script(options)
	}
	return "", nil
}

// explain hides the password, and adds the remedy to the error of a common mistake.
func (l Location) explain(err error) error {
	err = l.OpeningError(err)
	if name := namespaceInPath(l.URL); name != "" && l.read().IsPlain() && errors.Is(err, redis.ErrURL) {
		return fmt.Errorf("%w; for the namespace %s, write ?namespace=%s instead of /%s", err, name, name, name)
	}
	return err
}

// namespaceInPath returns the path of a URL if the user may have meant a namespace, as in the URL of a ZooKeeper store.
// In the URL of a Redis server, the path is the number of a database.
func namespaceInPath(url string) string {
	u, err := neturl.Parse(url)
	if err != nil {
		return ""
	}
	name := strings.Trim(u.Path, "/")
	if _, err := strconv.Atoi(name); err == nil || backend.CheckName(name) != nil {
		return ""
	}
	return name
}
