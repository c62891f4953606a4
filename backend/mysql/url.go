package mysql

import (
	"cmp"
	"errors"
	"fmt"
	"net"
	"net/url"
	"regexp"
	"strings"

	"github.com/go-sql-driver/mysql"

	"github.com/simba-go/simba/backend/internal/hosturl"
	"github.com/simba-go/simba/backend/internal/sqlstore"
)

const scheme = "mysql://"

// migrateForm matches a data source name after the scheme. Its groups are the login and the rest.
var migrateForm = regexp.MustCompile(`(?s)^(?:(.*)@)?([\w.+-]*\([^@]*\)/.*)`)

// ParseURL parses mysql://USER:PASSWORD@HOST:PORT/DATABASE?PARAMETERS, with the parameters of
// go-sql-driver/mysql, for example tls=true. It also accepts a data source name of that driver, for
// example USER:PASSWORD@unix(/run/mysqld/mysqld.sock)/DATABASE, and golang-migrate's form
// mysql://USER:PASSWORD@tcp(HOST:PORT)/DATABASE. A data source name may leave out "tcp", and its
// password needs no escaping. In golang-migrate's form, escape it as for that tool, with %2B for +.
// An attempt to connect ends after the parameter timeout, 5 s by default.
//
// It understands how other clients ask for TLS, such as ssl-mode=REQUIRED and ssl-ca=FILE, and refuses
// parameters about TLS that it does not know. Errors match backend.ErrURL.
//
// The parameter durability=optional accepts keys of Once and checkpoints on a server with
// innodb_flush_log_at_trx_commit = 0, which loses the latest ones when it is killed. For [New], put
// it into Params.
//
// If parameters about TLS disagree, the strictest counts. Those that only tune other clients, such
// as connection_limit, allowMultiQueries and sessionVariables, are ignored. The rest go to the
// server as variables, so it refuses JDBC's parameters for key stores, the login or the route.
func ParseURL(text string) (*mysql.Config, error) {
	config, err := parseURL(text)
	if err == nil {
		config.Logger = &mysql.NopLogger{} // the driver returns the errors that it logs
	}
	if err == nil && config.DBName == "" {
		err = errors.New("the URL names no database; write mysql://USER:PASSWORD@HOST:PORT/DATABASE")
	}
	if err == nil && config.Net == "tcp" {
		err = hosturl.CheckPorts(config.Addr)
	}
	if err != nil {
		return nil, invalid(err)
	}
	return config, nil
}

func parseURL(text string) (*mysql.Config, error) {
	if err := sqlstore.CheckURLSize(text); err != nil {
		return nil, err
	}
	if !strings.HasPrefix(strings.ToLower(text), scheme) {
		return parseDSN(text)
	}
	if m := migrateForm.FindStringSubmatch(text[len(scheme):]); m != nil {
		return parseMigrateForm(m[1], m[2])
	}
	u, err := url.Parse(text)
	if err != nil {
		// The error of url.Parse quotes the URL, including the password.
		return nil, errors.New("invalid URL; write mysql://USER:PASSWORD@HOST:PORT/DATABASE, with %40, %2F, %23, %3F and %25 for @, /, #, ? and % in a password")
	}
	addr := u.Host
	_, rest, _ := strings.Cut(text[len(scheme):], "/")
	database, _, _ := strings.Cut(rest, "?")
	switch {
	case strings.ContainsAny(rest, "@#") || strings.Contains(database, "/") || u.Path == "" && strings.Contains(u.RawQuery, "@"):
		// For url.Parse, a / or ? in a password ends the host, and errors would quote the rest.
		return nil, errors.New("the URL has an unescaped @, /, ? or #; write mysql://USER:PASSWORD@HOST:PORT/DATABASE, with %40, %2F, %3F and %23 for these characters in a password, a name or a parameter")
	case sqlstore.HidesTLS(database):
		return nil, errors.New("the parameters must follow a ?; " + tlsSpelling)
	case u.Hostname() == "":
		return nil, errors.New("the URL names no host; write mysql://USER:PASSWORD@HOST:PORT/DATABASE")
	case u.Port() == "":
		addr = net.JoinHostPort(u.Hostname(), "3306")
	}
	// The driver gets the address, because it derives the host name for the TLS certificate from it.
	config, err := parseWithParameters("tcp("+addr+")/", u.RawQuery)
	if err != nil {
		return nil, err
	}
	if u.User != nil {
		config.User = u.User.Username()
	}
	if password, ok := u.User.Password(); ok {
		config.Passwd = password
	}
	config.DBName = strings.TrimPrefix(u.Path, "/")
	return config, nil
}

// parseMigrateForm parses a data source name whose login is escaped as golang-migrate expects it.
func parseMigrateForm(login, rest string) (*mysql.Config, error) {
	user, password, _ := strings.Cut(login, ":")
	user, userErr := url.QueryUnescape(user)
	password, passwordErr := url.QueryUnescape(password)
	if userErr != nil || passwordErr != nil { // these errors quote the text
		return nil, errors.New("the user or the password is not percent-encoded; write %25 for %")
	}
	config, err := parseDSN(rest)
	if err != nil {
		return nil, err
	}
	config.User, config.Passwd = cmp.Or(user, config.User), cmp.Or(password, config.Passwd)
	return config, nil
}

// parseDSN parses a data source name. Its errors quote only the parameters, because a mistake before
// them may be in the password.
func parseDSN(text string) (*mysql.Config, error) {
	const forms = "write mysql://USER:PASSWORD@HOST:PORT/DATABASE, or USER:PASSWORD@tcp(HOST:PORT)/DATABASE"
	before := text[:max(0, strings.LastIndexByte(text, '/'))]
	database, query, _ := strings.Cut(text[len(before):], "?")
	config, err := mysql.ParseDSN(before + database)
	if err != nil || sqlstore.HidesTLS(database) {
		return nil, errors.New("invalid URL; " + forms)
	}
	// Without a host, the driver would connect to the local server.
	if !strings.HasSuffix(before, ")") || strings.HasSuffix(before, "()") || strings.HasPrefix(config.Addr, ":") {
		return nil, errors.New("the URL names no host; " + forms)
	}
	return parseWithParameters(before+database, query)
}

// invalid returns the error for an invalid URL or configuration.
func invalid(err error) error { return fmt.Errorf("simba: mysql: %w", sqlstore.InvalidURL(err)) }
