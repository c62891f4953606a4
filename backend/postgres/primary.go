package postgres

// A proxy may send any statement that looks like a read to a standby, whose data may be old. A key
// whose record the standby lacks would then run again. The store asks for the primary, and does not
// rely on getting it.

// toPrimary begins each statement that looks like a read. Without it, Pgpool-II sends STABLE functions to a standby.
const toPrimary = "/*NO LOAD BALANCE*/ "

// failOnStandby is a WHERE clause with which a statement fails on a standby, with the code of a
// refused write. On a primary, it is true and has no effect.
//
// The check is part of the statement, because a proxy may choose a server for each one. The server
// evaluates the subquery once and first, even if there are no rows. Its function pg_is_in_recovery
// is VOLATILE, so Pgpool-II chooses the primary even if it ignores comments, and caches no result.
const failOnStandby = " WHERE (SELECT CASE WHEN pg_catalog.pg_is_in_recovery() THEN pg_catalog.txid_current() END) IS NULL"

// standbyAdvice ends the error of a statement that a read-only server has refused.
const standbyAdvice = "if a proxy reads from standbys, make it send all statements of Simba to the primary"

// unlessStandby returns the end of a query whose result may decide something. A store that has never
// opened a session only observes, for example as the source of a copy, so a standby may answer it.
func (s *Store) unlessStandby() string {
	if s.hasOpened.Load() {
		return failOnStandby
	}
	return ""
}
