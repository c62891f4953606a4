package statement

import (
	"errors"
	"strings"
)

// The starts of the errors of go-sql-driver/mysql after which the server has undone the statement.
const (
	mySQLSnapshotConflict = "Error 1020" // with innodb_snapshot_isolation, the default of MariaDB 11.8
	mySQLLockTimeout      = "Error 1205"
	mySQLDeadlock         = "Error 1213"
)

// RefusedByMySQL reports whether MySQL or MariaDB has undone a statement because of a different
// transaction.
func RefusedByMySQL(err error) bool {
	return isMySQLError(err, mySQLSnapshotConflict) || isMySQLError(err, mySQLLockTimeout) || isMySQLError(err, mySQLDeadlock)
}

// isMySQLError looks at the text of the innermost error, because the driver's error has no method
// that returns its number.
func isMySQLError(err error, start string) bool {
	for errors.Unwrap(err) != nil {
		err = errors.Unwrap(err)
	}
	text := err.Error()
	return strings.HasPrefix(text, start+" (") || strings.HasPrefix(text, start+":")
}
