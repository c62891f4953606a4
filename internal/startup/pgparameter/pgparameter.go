// Package pgparameter tells the names of parameters in PostgreSQL's URLs from other words.
package pgparameter

import (
	"regexp"

	"github.com/jackc/pgx/v5/pgxpool"
)

// serverSetting matches the usual settings that pgx passes to the server without knowing them.
var serverSetting = regexp.MustCompile(`(?i)^(?:options|search_path|timezone|datestyle|intervalstyle|application_name|client_encoding|` +
	`client_min_messages|extra_float_digits|synchronous_commit|work_mem|default_transaction_[a-z_]+|[a-z_]+_timeout)$`)

// probe overrides the variables of the environment that could make pgx refuse any text.
const probe = "host=db port=1 sslmode=require sslrootcert='' sslcert='' sslkey='' "

// IsKnown reports whether pgx reads a parameter, or whether it is a usual setting of the server. The
// name must consist of letters, digits, - and _.
func IsKnown(name string) bool {
	if serverSetting.MatchString(name) {
		return true
	}
	config, err := pgxpool.ParseConfig(probe + name + "=1")
	if err != nil { // pgx has checked the value, unless it fails without the parameter too
		_, err = pgxpool.ParseConfig(probe)
		return err == nil
	}
	_, isPassedOn := config.ConnConfig.RuntimeParams[name]
	return !isPassedOn
}
