package main

import (
	"context"
	"database/sql"
	"errors"
	"net"
	"path/filepath"

	driver "github.com/go-sql-driver/mysql"

	"github.com/simba-go/simba/backend/mysql"
	"github.com/simba-go/simba/internal/testkit/servers"
	"github.com/simba-go/simba/internal/testkit/testprogram"
)

var mysqlTable = lockTable{
	create: `CREATE TABLE locks (name VARCHAR(128) PRIMARY KEY, owner VARCHAR(32) NOT NULL,
		expires_at DATETIME(6) NOT NULL) CHARACTER SET ascii COLLATE ascii_bin`,
	lock: `INSERT INTO locks VALUES (?, ?, UTC_TIMESTAMP(6) + INTERVAL ? SECOND) ON DUPLICATE KEY UPDATE
		owner = IF(expires_at < UTC_TIMESTAMP(6), VALUES(owner), owner),
		expires_at = IF(expires_at < UTC_TIMESTAMP(6), VALUES(expires_at), expires_at)`,
	held:   "SELECT 1 FROM locks WHERE name = ? AND expires_at >= UTC_TIMESTAMP(6)",
	renew:  "UPDATE locks SET expires_at = UTC_TIMESTAMP(6) + INTERVAL ? SECOND WHERE name = ? AND owner = ?",
	unlock: "DELETE FROM locks WHERE name = ? AND owner = ?",
	conflict: func(err error) bool {
		const deadlock = 1213
		return errors.Is(err, &driver.MySQLError{Number: deadlock})
	},
}

// startMariaDB starts MariaDB. With c.fsync, it writes as with the vendor's defaults.
func startMariaDB(c config) (*store, error) {
	return startInnoDB(c, servers.MariaDB, "--innodb-flush-log-at-trx-commit=1", "--innodb-log-file-size=96M")
}

// startMySQL starts MySQL. With c.fsync, it writes as with the vendor's defaults, which include a
// binary log.
func startMySQL(c config) (*store, error) {
	return startInnoDB(c, servers.MySQL,
		"--innodb-flush-log-at-trx-commit=1", "--innodb-flush-method=O_DIRECT", "--innodb-doublewrite=ON",
		"--innodb-redo-log-capacity=100M", "--innodb-log-writer-threads=ON", "--log-bin=binlog", "--sync-binlog=1")
}

func startInnoDB(c config, start func(...string) (*servers.Server, error), durable ...string) (*store, error) {
	if err := driver.SetLogger(&driver.NopLogger{}); err != nil { // it logs each connection that breaks
		return nil, err
	}
	settings := []string{"--max-connections=1000"}
	if c.fsync {
		settings = append(settings, durable...)
	}
	server, err := atDistance(c.rtt)(start(settings...))
	if err != nil {
		return nil, err
	}
	open := func(url string) (*sql.DB, error) { return sql.Open("mysql", url+"?interpolateParams=true") }
	control, err := open(server.URL)
	if err != nil {
		return nil, errors.Join(err, server.Stop())
	}
	host, port, err := net.SplitHostPort(server.Addr)
	if err != nil {
		return nil, errors.Join(err, control.Close(), server.Stop())
	}
	return &store{
		server: server,
		prepare: func(ctx context.Context) error {
			_, err1 := control.ExecContext(ctx, mysqlTable.create)
			_, err2 := control.ExecContext(ctx, mysqlRates.create)
			return errors.Join(err1, err2, migrateURL(ctx, server.URL))
		},
		libraries: []library{
			simbaOn(mysql.Open),
			advisoryLocks(open, "DO GET_LOCK(?, 3600)", "DO RELEASE_LOCK(?)"),
			mysqlTable.library(open),
		},
		commands: []library{
			simbaLock(c.simba),
			mysqlTable.script("%s; SELECT ROW_COUNT()", filepath.Join(testprogram.MySQLClientPackage.Dir(), "bin", "mysql"),
				"--no-defaults", "--ssl-mode=DISABLED", "-h", host, "-P", port, "-u", "root", "-N", "simba", "-e"),
		},
		once:       []library{onceOn(mysql.Open)},
		limiters:   []library{limiterOn(mysql.Open), mysqlRates.library(open)},
		versions:   c.versions(),
		open:       func(ctx context.Context) (closableStore, error) { return mysql.Open(ctx, server.URL) },
		maxClients: 101,
		calls: func(ctx context.Context) (calls float64, err error) {
			var name string
			err = control.QueryRowContext(ctx, "SHOW GLOBAL STATUS LIKE 'Questions'").Scan(&name, &calls)
			return calls, err
		},
		records: func(ctx context.Context) (float64, error) {
			return tableRecords(ctx, control, "SELECT table_name FROM information_schema.tables WHERE table_schema = 'simba'")
		},
		stop: func() error { return errors.Join(control.Close(), server.Stop()) },
	}, nil
}
