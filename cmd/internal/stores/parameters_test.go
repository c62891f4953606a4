package stores

import (
	"errors"
	"strings"
	"testing"
)

func TestOnlyUnknownParametersHideTheCause(t *testing.T) {
	const unknown = "QZ x7Kq abcdefgh aSsL9q9 q-z a.b"
	for start, known := range map[string]string{
		"postgres://db/shop?password=word&": `host port user dbname database service options search_path TimeZone application_name
			client_encoding channel_binding channelBinding target_session_attrs sslmode ssl simba_schema pool_max_conns connect_timeout
			statement_timeout keepalives currentSchema pgbouncer default_query_exec_mode gssencmode ApplicationName useSSL`,
		"host=db password=word ":         "keepalives_idle database krbsrvname",
		"mysql://db/shop?password=word&": "user parseTime charset loc timeout useSSL ssl-mode serverTimezone cachePrepStmts strict durability sql_mode",
		"redis://cache?password=word&": `username db addr master_name namespace replicas max_lease ca tls dial_timeout pool_size protocol
			client_name max_redirects family durability`,
		"zookeeper://zk?password=word&": "user tls max_lease",
	} {
		for names, wantShown := range map[string]bool{known: true, unknown: false} {
			for name := range strings.FieldsSeq(names) {
				l, err := Parse(start + name + "=1")
				if err != nil {
					t.Fatal(err)
				}
				cause := errors.New("the cause")
				if got := l.OpeningError(cause); (got == cause) != wantShown {
					t.Errorf("%s%s=1: got %q", start, name, got)
				}
			}
		}
	}
}
