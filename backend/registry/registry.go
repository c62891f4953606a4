// Package registry opens a store by its URL, as the command simba does. A program supports the stores
// whose packages it imports, and links no others:
//
//	import (
//		_ "github.com/simba-go/simba/backend/postgres"
//		_ "github.com/simba-go/simba/backend/redis"
//	)
//
// White space and quotes around a URL are removed, and ~ in the path of a SQLite file is expanded. If
// a file with the literal name exists, it stays in use, with a warning to slog.Default().
//
// The parameter password_file=PATH takes the password from a file with one line, as in
// "redis://app@cache:6379?password_file=/run/secrets/redis". Simba's stores read it again for each login.
// While that file is missing or empty, the last password stays in use, and a pipe is read only
// once. On PostgreSQL, it also serves simba_direct, if that has the same user and no password of
// its own. On ZooKeeper, a new password is used when the nodes refuse the old one. For a rotation
// on NATS, all servers must have the same user.
//
// PostgreSQL's form "host=db dbname=app" and MySQL's "app:password@tcp(db)/app" work like a URL,
// with the same parameters.
//
// The URL "memory:" always works. It opens a new store that no other process can see.
//
// The function Open of a store's own package does not know password_file. Errors show no password.
// If a URL has an unescaped one, they have no details either; use password_file to see them. The
// same holds for a URL with a ; in its path, or with password= and a parameter that the store does
// not know. Errors of all stores match [backend.ErrURL], [backend.ErrPermission],
// [backend.ErrVersion] and [backend.ErrClosed].
//
// PEM files may be indented, or joined from several. A damaged block is an error that names the
// file. An intact block that Simba cannot use, such as a revocation list, causes a warning.
package registry

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"slices"
	"sync"

	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/backend/memory"
	"github.com/simba-go/simba/internal/startup/passwordfile"
	"github.com/simba-go/simba/internal/startup/pgkeywords"
	"github.com/simba-go/simba/internal/startup/setting"
	"github.com/simba-go/simba/internal/startup/storeurl"
)

// Store is an open store. Pass it to simba.Open, and close it after its clients. Its dynamic type is
// the Store of the package, with all optional interfaces.
type Store interface {
	backend.Store
	io.Closer
}

// Scheme describes a kind of store. Its functions get the whole URL. If that is invalid, their errors
// match [backend.ErrURL].
type Scheme struct {
	// Names are the parts of URLs before the colon, in lower case, the usual one first.
	Names []string
	// Usage shows the form of a URL, such as "redis://HOST:PORT".
	Usage string
	// Open opens the store.
	Open func(ctx context.Context, url string) (Store, error)
	// Migrate brings the stored data up to date. It is nil if there is never anything to do.
	Migrate func(ctx context.Context, url string, options backend.MigrateOptions) (backend.Migration, error)
	// IsParameter reports whether the store knows a parameter of its URLs, even if it ignores or refuses
	// it. It may be nil. Errors have no details if a URL has password= and an unknown parameter, which
	// may be the rest of that password.
	IsParameter func(name string) bool
}

var (
	mu      sync.RWMutex
	schemes = map[string]Scheme{"memory": {Names: []string{"memory"}, Usage: "memory:", Open: openMemory}}
)

func openMemory(_ context.Context, url string) (Store, error) {
	if len(url) > len("memory:") {
		return nil, invalidURL("memory: takes no path or parameters after the colon")
	}
	return memory.New(), nil
}

// Register adds a kind of store. The package of the store calls it from init. It panics if Names or
// Open is missing, or if a name is invalid or taken.
func Register(s Scheme) {
	mu.Lock()
	defer mu.Unlock()
	if len(s.Names) == 0 || s.Open == nil {
		panic("simba: registry: a scheme needs Names and Open")
	}
	for _, name := range s.Names {
		if _, taken := schemes[name]; taken || !schemeName.MatchString(name) {
			panic(fmt.Sprintf("simba: registry: the scheme %q is invalid or registered twice", name))
		}
		schemes[name] = s
	}
}

// Usages returns the forms of the URLs that this program supports, in alphabetical order.
func Usages() []string {
	mu.RLock()
	defer mu.RUnlock()
	var usages []string
	for _, s := range schemes {
		usages = append(usages, s.Usage)
	}
	slices.Sort(usages)
	return slices.Compact(usages)
}

// Open opens the store at url. ctx bounds this call only. The error does not show the password, and
// matches [backend.ErrURL] if the URL is invalid.
func Open(ctx context.Context, url string) (Store, error) {
	s, u, err := resolve(url)
	if err != nil {
		return nil, err
	}
	store, err := s.Open(u.ForDriver(ctx))
	if err != nil {
		return nil, u.Error(err)
	}
	return store, nil
}

// Migrate prepares the store at url or brings it up to date, like simba migrate. Its errors are like
// those of [Open]. It waits while the store withholds leases; see [backend.MigrateOptions].
func Migrate(ctx context.Context, url string, options backend.MigrateOptions) (backend.Migration, error) {
	s, u, err := resolve(url)
	if err != nil || s.Migrate == nil {
		return backend.Migration{}, err
	}
	ctx, url = u.ForDriver(ctx)
	m, err := s.Migrate(ctx, url, options)
	return m, u.Error(err)
}

// resolve returns the kind of store that a URL names, and that URL with the password of its file.
func resolve(url string) (Scheme, storeurl.URL, error) {
	url, warning := setting.StoreURL(url)
	if warning != "" {
		slog.Warn(warning)
	}
	s, err := Lookup(url)
	if err != nil {
		return s, storeurl.URL{}, err
	}
	url, _ = pgkeywords.ToURL(url) // Lookup has checked it
	url, file, err := passwordfile.Resolve(s.Names[0], url)
	return s, storeurl.Read(s.Names[0], url, file, s.IsParameter), err
}
