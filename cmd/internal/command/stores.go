package command

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
	"strings"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/internal/redact"
)

// storeVar is the environment variable with the URL of the store. It suits URLs with a password, since all users of a
// machine can see the arguments of a process.
const storeVar = "SIMBA_STORE"

// Scheme describes a kind of store. Each has a file of its own and an entry in schemes, or is an argument of [Main].
type Scheme struct {
	name  string // the part of the URL before the colon
	alias string // another name, or empty
	usage string // the form of the URL
	// private means that no other process can see the store.
	private bool
	// tokensAreTimes means that a token is the time at which the store has granted the lease, in microseconds since 1970, by the
	// clock of the store.
	tokensAreTimes bool
	// open opens the store. The URL includes the scheme.
	open func(ctx context.Context, url string) (store simba.Store, close func() error, err error)
	// openExisting is like open, but does not create the store. It is nil if open never creates one.
	openExisting func(ctx context.Context, url string) (store simba.Store, close func() error, err error)
	// migrate prepares the store. It is nil for a store that needs no preparation.
	migrate func(ctx context.Context, url string) error
	ready   string // what simba migrate prints after migrate has succeeded
	// script returns the SQL that migrate runs. It is nil for a store without SQL.
	script func(url string) (string, error)
}

// serverStore is a store on a server, which grants no leases at first unless Migrate is called.
type serverStore interface {
	simba.Store
	Migrate(ctx context.Context) error
	Close() error
}

// NewScheme describes a store on a server. Its URLs begin with name and a colon, and usage shows their form. The errors in invalid are those
// that open returns for an invalid URL.
func NewScheme[S serverStore](name, usage string, open func(ctx context.Context, url string) (S, error), invalid ...error) Scheme {
	openStore := func(ctx context.Context, url string) (S, error) {
		store, err := open(ctx, url)
		if slices.ContainsFunc(invalid, func(target error) bool { return errors.Is(err, target) }) {
			err = &exitError{exitUsage, err}
		}
		return store, err
	}
	return Scheme{
		name: name, usage: usage,
		open: func(ctx context.Context, url string) (simba.Store, func() error, error) {
			store, err := openStore(ctx, url)
			if err != nil {
				return nil, nil, err
			}
			return store, store.Close, nil
		},
		migrate: func(ctx context.Context, url string) error {
			store, err := openStore(ctx, url)
			if err != nil {
				return err
			}
			return errors.Join(store.Migrate(ctx), store.Close())
		},
		ready: "the store is ready and grants leases in this namespace",
	}
}

// schemes lists the stores that the command supports.
var schemes = []Scheme{
	sqliteScheme,
	redisScheme,
	redissScheme,
	postgresScheme,
	mysqlScheme,
	zookeeperScheme,
	kubernetesScheme,
	memoryScheme,
}

// simbaAllSchemes are the schemes that only the command simba-all supports.
var simbaAllSchemes = []string{"nats", "tls", "etcd", "s3"}

func knownSchemes() string {
	usages := make([]string, len(schemes))
	for i, s := range schemes {
		usages[i] = s.usage
	}
	return strings.Join(usages, ", ")
}

// storeURL returns the URL from --store, from the environment, or of the default file.
func (g *globalFlags) storeURL() (string, error) {
	if g.flags.Changed("store") {
		return g.store, nil
	}
	if url := os.Getenv(storeVar); url != "" {
		return url, nil
	}
	path, err := defaultPath()
	if err != nil {
		return "", err
	}
	return "sqlite:" + path, nil
}

// schemeOf returns the scheme of a URL. Its errors show only the scheme, because the rest of the URL may hold a password,
// unless it is the path of a file.
func schemeOf(url string) (Scheme, error) {
	name, rest, ok := strings.Cut(url, ":")
	mayBePath := !strings.ContainsAny(url, "@?")
	switch {
	case mayBePath && (filepath.IsAbs(url) || !ok && strings.HasSuffix(url, ".db")):
		return Scheme{}, usagef("the URL of the store has no scheme; for a SQLite file, write sqlite:%s", url)
	case !ok || !regexp.MustCompile(`^[A-Za-z][A-Za-z0-9+.-]*$`).MatchString(name):
		return Scheme{}, usagef("the URL of the store has no scheme; want one of %s", knownSchemes())
	case mayBePath && strings.EqualFold(name, "file"):
		return Scheme{}, usagef("the URL of the store has the unknown scheme %q; for a SQLite file, write sqlite:%s", name, strings.TrimPrefix(rest, "//"))
	}
	for _, s := range schemes {
		if !strings.EqualFold(s.name, name) && !strings.EqualFold(s.alias, name) {
			continue
		}
		if strings.Contains(s.usage, "://") && !strings.HasPrefix(rest, "//") {
			return Scheme{}, usagef("the URL of the store has no // after %q; write %s", name+":", s.usage)
		}
		return s, nil
	}
	if lower := strings.ToLower(name); slices.Contains(simbaAllSchemes, lower) {
		return Scheme{}, usagef("this command does not support %s:// URLs; use simba-all, which is simba with more stores", lower)
	}
	return Scheme{}, usagef("the URL of the store has the unknown scheme %q; want one of %s", name, knownSchemes())
}

// invalidURL gives an error about a URL the exit code 64, and hides the password in it.
func invalidURL(err error, url string) error { return &exitError{exitUsage, redact.Error(err, url)} }

// defaultPath returns the SQLite file that the processes of a user share by default. It creates the folder of the file.
func defaultPath() (string, error) {
	folder, err := stateFolder()
	if err == nil {
		folder = filepath.Join(folder, "simba")
		err = os.MkdirAll(folder, 0o700)
	}
	if err != nil {
		err = fmt.Errorf("cannot create the folder of the default database: %w; set --store or %s", err, storeVar)
		return "", &exitError{exitUnavailable, err}
	}
	return filepath.Join(folder, "leases.db"), nil
}

// stateFolder returns the folder in which programs keep state that must survive a restart, by the rules of the system.
func stateFolder() (string, error) {
	switch runtime.GOOS {
	case "darwin":
		return os.UserConfigDir() // ~/Library/Application Support
	case "windows":
		return os.UserCacheDir() // %LocalAppData%, which does not roam to other machines
	}
	if folder := os.Getenv("XDG_STATE_HOME"); filepath.IsAbs(folder) {
		return folder, nil
	}
	home, err := os.UserHomeDir()
	return filepath.Join(home, ".local", "state"), err
}
