package registry

import (
	"fmt"
	"path/filepath"
	"regexp"
	"strings"

	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/internal/startup/pgkeywords"
	"github.com/simba-go/simba/internal/startup/setting"
)

var schemeName = regexp.MustCompile(`^[a-z][a-z0-9+.-]*$`)

// splitPassword matches a URL after its scheme if its password seems to contain an @ and then one of
// / ? #. A part of the password would be looked up as a host, and appear in errors.
var splitPassword = regexp.MustCompile(`^//[^/?#,]*@[^/?#,]*(?:[?#][^=,]*@|/[^=?,]*@[^=?,]*[:/])`)

// dataSourceName matches the beginning of USER:PASSWORD@tcp(HOST)/DATABASE, the form of MySQL's driver.
// The network, here tcp, may be missing, or one that the program has registered with that driver.
var dataSourceName = regexp.MustCompile(`(?s)^(?:.*@)?[\w.+-]*\([^@]*\)/`)

// maxURL is the greatest length of a URL in bytes.
const maxURL = 64 << 10

const backendPath = "github.com/simba-go/simba/backend/"

// packages maps the schemes of Simba's stores to their folders in backend.
var packages = map[string]string{
	"sqlite": "sqlite", "redis": "redis", "rediss": "redis", "postgres": "postgres", "postgresql": "postgres", "mysql": "mysql",
	"zookeeper": "zookeeper", "kubernetes": "kubernetes", "etcd": "etcd", "nats": "nats", "tls": "nats", "s3": "s3",
	"valkey": "redis", "valkeys": "redis",
}

// spellings maps the schemes that other libraries use to those of Simba.
var spellings = map[string]string{
	"mariadb": "mysql", "mysql2": "mysql", "trilogy": "mysql", "pgsql": "postgres", "psql": "postgres", "postgis": "postgres",
	"pgx": "postgres", "pgx5": "postgres", "sqlite3": "sqlite", "zk": "zookeeper", "k8s": "kubernetes",
}

// NotImportedError means that the program does not import the package of a store. It matches
// [backend.ErrURL].
type NotImportedError struct {
	Scheme  string // of the URL
	Package string // the import path
}

// Error names the import to add.
func (e *NotImportedError) Error() string {
	return fmt.Sprintf("simba: this program does not support the scheme %q; add import _ %q", e.Scheme, e.Package)
}

// Unwrap returns [backend.ErrURL].
func (e *NotImportedError) Unwrap() error { return backend.ErrURL }

// Lookup returns the kind of store that a URL names, without connecting. Its errors match
// [backend.ErrURL]. They show only the scheme or the path of a file, because the rest of a URL may
// hold a password.
func Lookup(url string) (Scheme, error) {
	url = setting.Trim(url)
	if len(url) > maxURL {
		return Scheme{}, invalidURL("the URL of the store has %d bytes; want at most %d", len(url), maxURL)
	}
	hasKeywords := pgkeywords.Match(url)
	url, err := pgkeywords.ToURL(url)
	if err != nil {
		return Scheme{}, invalidURL("postgres: %v", err)
	}
	name, rest, ok := strings.Cut(url, ":")
	name = strings.ToLower(name)
	mu.RLock()
	s, known := schemes[name]
	mysql, hasMySQL := schemes["mysql"]
	mu.RUnlock()
	mayBePath := !strings.ContainsAny(url, "@?=")
	kind, _, _ := strings.Cut(name, "+")
	// The user of a data source name may have the name of a scheme.
	isScheme := known || packages[kind] != "" || spellings[kind] != ""
	isURL := isScheme && strings.HasPrefix(rest, "//") || known && !strings.Contains(s.Usage, "://")
	isJDBC := name == "jdbc" && strings.Contains(rest, "://")
	isDSN := !isURL && !isJDBC && dataSourceName.MatchString(url)
	switch {
	case isDSN && hasMySQL:
		return mysql, nil
	case isDSN:
		return Scheme{}, &NotImportedError{"mysql", backendPath + "mysql"}
	case mayBePath && (filepath.IsAbs(url) || !ok && strings.HasSuffix(url, ".db")):
		return Scheme{}, invalidURL("the URL of the store has no scheme; for a SQLite file, write sqlite:%s", url)
	case !ok || !schemeName.MatchString(name):
		return Scheme{}, invalidURL("the URL of the store has no scheme; want one of %s", strings.Join(Usages(), ", "))
	case known && strings.Contains(s.Usage, "://") && !strings.HasPrefix(rest, "//"):
		return Scheme{}, invalidURL("the URL of the store has no // after %q; write %s", name+":", s.Usage)
	case known && strings.Contains(s.Usage, "://") && splitPassword.MatchString(rest):
		return Scheme{}, invalidURL("the URL of the store has an @ after its host; in the user and the password, write %%40 for @, %%2F for /, %%3F for ? and %%23 for #")
	case known:
		return s, nil
	case hasKeywords:
		return Scheme{}, invalidURL("the URL of the store has no scheme; for PostgreSQL's form host=HOST, add import _ %q", backendPath+"postgres")
	case mayBePath && name == "file":
		return Scheme{}, invalidURL("the URL of the store has the unknown scheme %q; for a SQLite file, write sqlite:%s", name, strings.TrimPrefix(rest, "//"))
	case packages[name] != "":
		return Scheme{}, &NotImportedError{name, backendPath + packages[name]}
	case spellings[kind] != "":
		return Scheme{}, invalidURL("the URL of the store has the unknown scheme %q; write %s instead", name, spellings[kind])
	case strings.Contains(name, "sentinel"):
		scheme := "redis"
		if strings.HasPrefix(name, "rediss") || strings.HasPrefix(name, "valkeys") {
			scheme = "rediss"
		}
		return Scheme{}, invalidURL("the URL of the store has the unknown scheme %q; write %s://SENTINEL:PORT?master_name=NAME", name, scheme)
	case name == "jdbc":
		return Scheme{}, invalidURL("the URL of the store is for JDBC; remove jdbc: from its beginning")
	case packages[kind] == "postgres" || kind == "mysql" || kind == "sqlite": // SQLAlchemy adds its driver
		return Scheme{}, invalidURL("the URL of the store has the unknown scheme %q; write %s instead", name, kind)
	}
	return Scheme{}, invalidURL("the URL of the store has the unknown scheme %q; want one of %s", name, strings.Join(Usages(), ", "))
}

func invalidURL(format string, args ...any) error {
	return backend.NewError(backend.ErrURL, "simba: "+fmt.Sprintf(format, args...))
}
