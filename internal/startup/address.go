// Package startup has what simba.Connect and the command share to reach a store: it reads the
// URL, tells an outage from a mistake, and waits for the end of an outage.
package startup

import (
	"github.com/simba-go/simba/backend/registry"
	"github.com/simba-go/simba/internal/startup/passwordfile"
	"github.com/simba-go/simba/internal/startup/pgkeywords"
	"github.com/simba-go/simba/internal/startup/setting"
	"github.com/simba-go/simba/internal/startup/storeurl"
)

// Address is a URL that was read once for several attempts, because its password_file may be a pipe.
type Address struct {
	Kind         string             // the usual scheme, such as "postgres"
	URL          string             // may hold a password
	Warning      string             // for the log, if the user probably means a different store
	PasswordFile *passwordfile.File // nil without password_file
	Scheme       registry.Scheme    // opens and migrates the store
}

// Parse cleans a URL, checks its scheme, and reads its password_file. Its errors match
// backend.ErrURL.
func Parse(url string) (Address, error) {
	url, warning := setting.StoreURL(url)
	scheme, err := registry.Lookup(url)
	if err != nil {
		return Address{}, err
	}
	kind := scheme.Names[0]
	url, _ = pgkeywords.ToURL(url) // Lookup has checked it
	resolved, file, err := passwordfile.Resolve(kind, url)
	if err != nil {
		return Address{}, err
	}
	return Address{Kind: kind, URL: resolved, Warning: warning, PasswordFile: file, Scheme: scheme}, nil
}

// Read returns the reading of the URL, which keeps its password from the driver's errors.
func (a Address) Read() storeurl.URL {
	return storeurl.Read(a.Kind, a.URL, a.PasswordFile, a.Scheme.IsParameter)
}

// MayMigrateAtStart reports whether the store is one of Simba's SQL databases. The others work
// without a migration, which would wait while they withhold leases.
func (a Address) MayMigrateAtStart() bool {
	return a.Scheme.Migrate != nil && (a.Kind == "postgres" || a.Kind == "mysql" || a.Kind == "sqlite")
}
