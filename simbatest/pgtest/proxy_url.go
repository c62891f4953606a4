package pgtest

import (
	"crypto/rand"
	"fmt"
	"maps"
	"net"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5/pgconn"
)

// listen sets the URL of the proxy. It uses the same kind of socket as the server, so that a
// migration can take that URL apart, or give it to a tool that knows only TCP. Other users of the
// machine must not get the test's credentials: a Unix socket is in a private folder, and a port
// needs a password.
func (p *proxy) listen(t testing.TB) (listener net.Listener, err error) {
	config := p.server.config
	to := endpoint{user: config.User, database: config.Database}
	if network, _ := pgconn.NetworkAddress(config.Host, config.Port); network == "unix" {
		folder, err := os.MkdirTemp("", "pgtest") // the path of t.TempDir can be too long for a socket
		if err != nil {
			return nil, err
		}
		t.Cleanup(func() { os.RemoveAll(folder) })
		to.host, to.port = folder, "5432"
		if listener, err = net.Listen("unix", filepath.Join(folder, ".s.PGSQL."+to.port)); err != nil {
			return nil, err
		}
	} else {
		if listener, err = net.Listen("tcp", "127.0.0.1:0"); err != nil {
			return nil, err
		}
		to.host, to.port, _ = net.SplitHostPort(listener.Addr().String())
		to.password = rand.Text()
	}
	p.password, p.url = to.password, to.replaceIn(p.server.url)
	return listener, nil
}

// An endpoint says how to reach the proxy. Only one with a password is on TCP.
type endpoint struct{ host, port, user, password, database string }

// replaceIn returns a URL, or a list of keywords and values, that leads to e. It keeps the form of
// the given one, and its other parameters.
func (e endpoint) replaceIn(given string) string {
	settings := plainConnection(given)
	if !isURL(given) { // the last value of a keyword counts
		maps.Copy(settings, map[string]string{"host": e.host, "port": e.port, "password": e.password, "dbname": e.database})
		quote := strings.NewReplacer(`\`, `\\`, `'`, `\'`)
		for _, key := range slices.Sorted(maps.Keys(settings)) {
			given += fmt.Sprintf(" %s='%s'", key, quote.Replace(settings[key]))
		}
		return given
	}
	scheme, _, _ := strings.Cut(given, "://")
	u := url.URL{Scheme: scheme, User: url.User(e.user), Path: "/" + e.database}
	if e.password != "" {
		u.User, u.Host = url.UserPassword(e.user, e.password), net.JoinHostPort(e.host, e.port)
	} else {
		settings["host"], settings["port"] = e.host, e.port
	}
	_, query, _ := strings.Cut(given, "?")
	parameters := slices.DeleteFunc(strings.Split(query, "&"), func(parameter string) bool {
		key, _, _ := strings.Cut(parameter, "=")
		return key == "" || strings.HasPrefix(key, "ssl") || slices.Contains(loginKeys, key)
	})
	for _, key := range slices.Sorted(maps.Keys(settings)) {
		parameters = append(parameters, key+"="+url.PathEscape(settings[key]))
	}
	u.RawQuery = strings.Join(parameters, "&")
	return u.String()
}

// loginKeys are the parameters that concern only the way to the real server, besides those of TLS.
var loginKeys = strings.Fields("host hostaddr port user password passfile dbname database channel_binding require_auth")

// plainConnection returns the settings that turn off what the given URL or the environment demand
// of the real server. It has only those that are needed, because older clients do not know all.
func plainConnection(given string) map[string]string {
	settings := map[string]string{"sslmode": "disable"}
	for _, s := range []struct{ key, variable, value string }{
		{"require_auth", "PGREQUIREAUTH", "none,password"},
		{"channel_binding", "PGCHANNELBINDING", "disable"},
		{"sslnegotiation", "PGSSLNEGOTIATION", "postgres"},
		{"sslrootcert", "PGSSLROOTCERT", ""},
	} {
		if os.Getenv(s.variable) != "" || !isURL(given) && strings.Contains(given, s.key) {
			settings[s.key] = s.value
		}
	}
	return settings
}

func isURL(s string) bool {
	return strings.HasPrefix(s, "postgres://") || strings.HasPrefix(s, "postgresql://")
}
