package postgres

import (
	"fmt"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5"

	"github.com/simba-go/simba/backend/internal/sqlstore"
)

// ignoredParameters configure other clients: libpq, JDBC, Prisma, Rails, Doctrine and those of
// hosting providers. They are spelled as [sqlstore.Fold] returns them.
var ignoredParameters = strings.Fields(`
	charset connectionlimit currentschema encoding fallbackapplicationname keepalives keepalivescount
	keepalivesidle keepalivesinterval loadbalancehosts pgbouncer pool poolsize pooltimeout
	preparedstatements preparethreshold reconnect schema serverversion sockettimeout sslcompression
	statementcachesize supa tcpkeepalive uselibpqcompat`)

const tlsSpelling = "write sslmode=verify-full, with sslrootcert=FILE for a private CA, or sslmode=require to encrypt without verifying"

// adoptParameters handles the parameters that pgx does not know. pgx would send them to the server as
// settings, which the server refuses only after the login, and a pooler may drop.
func adoptParameters(c *pgx.ConnConfig) error {
	for name, value := range c.RuntimeParams {
		folded := sqlstore.Fold(name)
		switch {
		case strings.Contains(name, "."), name == "ssl_renegotiation_limit": // settings of the server
		case slices.Contains(ignoredParameters, folded),
			folded == "gssencmode" && value != "require", folded == "ssl" && value == "false":
			delete(c.RuntimeParams, name)
		case sqlstore.AboutTLS(name), folded == "gssencmode", folded == "channelbinding":
			return fmt.Errorf("the parameter %.40s is not supported; %s", name, tlsSpelling)
		}
	}
	return nil
}
