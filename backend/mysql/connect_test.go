package mysql

import (
	"database/sql"
	"strings"
	"testing"
)

// The driver sets all parameters in one statement, in a random order.
func TestNoParameterOverridesASetting(t *testing.T) {
	t.Parallel()
	url := emptyDatabase(t, server.For(t))
	const want = "1 +00:00 2 0 77"
	for _, parameter := range []string{
		"autocommit=0", "autoCommit=false", "@@autocommit=0", "@@session.autocommit=0", "`autocommit`=0",
		"Time_Zone='+02:00'", "LOCK_WAIT_TIMEOUT=900", "SQL_SAFE_UPDATES=1", "big_tables=0,autocommit=0",
	} {
		config, err := ParseURL(url + "?wait_timeout=77")
		if err != nil {
			t.Fatal(err)
		}
		name, value, _ := strings.Cut(parameter, "=")
		config.Params[name] = value
		connector, err := newConnector(config)
		if err != nil {
			t.Fatal(err)
		}
		db := sql.OpenDB(connector)
		db.SetMaxIdleConns(0) // each query has a new connection
		for range 20 {
			var got string
			err := db.QueryRowContext(t.Context(), `SELECT CONCAT_WS(' ',
				@@autocommit + 0, @@time_zone, @@lock_wait_timeout, @@sql_safe_updates + 0, @@wait_timeout)`).Scan(&got)
			if err != nil || got != want {
				t.Errorf("%s: got %q and %v, want %q", parameter, got, err, want)
				break
			}
		}
		db.Close()
	}
}
