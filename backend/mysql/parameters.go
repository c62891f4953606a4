package mysql

import (
	"cmp"
	"fmt"
	"net/url"
	"regexp"
	"slices"
	"strings"

	"github.com/go-sql-driver/mysql"

	"github.com/simba-go/simba/backend/internal/durability"
	"github.com/simba-go/simba/backend/internal/sqlstore"
)

// ignoredParameters configure other clients: JDBC, Prisma, Rails, Doctrine, golang-migrate and those
// of Node.js. They are spelled as [sqlstore.Fold] returns them.
var ignoredParameters = strings.Fields(`
	allowpublickeyretrieval autoreconnect characterencoding connectionlimit connecttimeout encoding
	multiplestatements pool poolsize pooltimeout reconnect rewritebatchedstatements servertimezone
	serverversion sockettimeout statementcachesize strict timezone useunicode zerodatetimebehavior
	xmigrationstable xnolock xstatementtimeout`)

// parseWithParameters parses a data source name without parameters, and its query. It first takes out
// the parameters of other clients. The driver would send them to the server as variables, after a
// login without the TLS that they may demand.
func parseWithParameters(name, query string) (*mysql.Config, error) {
	var demand tlsDemand
	var rest []string
	login := make(map[string]string)
	for pair := range strings.SplitSeq(query, "&") {
		rawKey, rawValue, hasValue := strings.Cut(pair, "=")
		key, keyErr := url.QueryUnescape(rawKey)
		value, valueErr := url.QueryUnescape(rawValue)
		switch {
		case keyErr != nil || valueErr != nil:
			return nil, fmt.Errorf("the parameter %.40q is not percent-encoded; write %%25 for %%", rawKey)
		case key == "user" || key == "password":
			login[key] = value
		case sqlstore.HidesTLS(pair):
			return nil, fmt.Errorf("a parameter about TLS is part of the value of %.40q; separate parameters with &, and %s", key, tlsSpelling)
		case sqlstore.AboutTLS(key):
			if !hasValue || !demand.add(key, value) {
				return nil, unsupportedTLS(key)
			}
		case !slices.Contains(ignoredParameters, sqlstore.Fold(key)) && !jdbcParameters.Has(key):
			// The driver takes the last slash for the one before the database.
			rest = append(rest, strings.ReplaceAll(pair, "/", "%2F"))
		}
	}
	if mode := demand.driverMode(); mode != "" {
		rest = append(rest, "tls="+url.QueryEscape(mode))
	}
	config, err := mysql.ParseDSN(name + "?" + strings.Join(rest, "&"))
	if err != nil && demand.registered != "" {
		return nil, fmt.Errorf("%w; %s", err, tlsSpelling)
	}
	if err != nil {
		return nil, err
	}
	config.User, config.Passwd = cmp.Or(config.User, login["user"]), cmp.Or(config.Passwd, login["password"])
	return config, demand.apply(config)
}

// serverVariable matches the usual variables that the driver passes to the server without knowing them.
var serverVariable = regexp.MustCompile(`(?i)^(?:autocommit|sql_mode|time_zone|(?:transaction|tx)_isolation|[a-z_]+_timeout)$`)

// isParameter reports whether the driver, the server or this package knows a parameter.
func isParameter(name string) bool {
	switch {
	case name == durability.Parameter, serverVariable.MatchString(name):
		return true
	case sqlstore.AboutTLS(name):
		return sqlstore.IsTLSName(name)
	}
	config, err := parseWithParameters("tcp(db)/", name+"=1")
	if err != nil { // the driver has checked the value
		return true
	}
	_, isPassedOn := config.Params[name]
	return !isPassedOn
}
