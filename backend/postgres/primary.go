package postgres

// A proxy may send any statement that looks like a read to a standby, whose data may be old. A key
// whose record the standby lacks would then run again. The store asks for the primary, and does not
// rely on getting it.

// toPrimary begins each statement that looks like a read. Without it, Pgpool-II sends STABLE functions to a standby.
const toPrimary = "/*NO LOAD BALANCE*/ "

// failOnStandby is a WHERE clause with which a statement fails on a standby, because standbyMark is
// not a number. On a primary, it is true and has no effect.
//
// The check is part of the statement, because a proxy may choose a server for each one. The server
// evaluates the subquery once and first, even if there are no rows. Its function pg_is_in_recovery
// is VOLATILE, so Pgpool-II chooses the primary even if it ignores comments, and caches no result.
// A function that a standby refuses would need a further right, even on the primary.
const failOnStandby = " WHERE (SELECT CASE WHEN pg_catalog.pg_is_in_recovery() THEN '" + standbyMark + "' END::integer) IS NULL"

// standbyMark is in the message of that error, whatever the server's language.
const standbyMark = "Simba does not read from a standby"

// preferPrimary is a WHERE clause that is always true, and has that effect on Pgpool-II.
const preferPrimary = " WHERE (SELECT pg_catalog.pg_is_in_recovery()) IS NOT NULL"

// standbyAdvice ends the error of a statement that a read-only server has refused.
const standbyAdvice = "if a proxy reads from standbys, make it send all statements of Simba to the primary"

// primaryClause returns the end of a query. A standby may answer a store that has never opened a
// session, such as that of simba copy --last-token.
func (s *Store) primaryClause() string {
	if s.hasOpened.Load() {
		return failOnStandby
	}
	return preferPrimary
}
