package pgtest

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"
)

// RealTime lets the server's clock follow real time, for SQL that virtual time cannot follow. Nothing
// then expires by that clock, because a case takes only a moment. It also turns off the refusals of
// [Strict], unless New gets that option too.
func RealTime() Option {
	return func(s *Server) { s.isVirtual = false }
}

// Each statement passes the relay or the proxy, which put this schema before the name of each
// clock. A search path could not do that, because CURRENT_TIMESTAMP is a keyword.
const clockSchema = "pgtest_clock"

// createClock defines the clocks. They read the times of the transaction and of the statement from
// a setting of the session. Without that, as in the migration, they show when the cases begin.
//
// clock_timestamp advances within a statement only while that waits or sleeps. The sequence latest
// then has the time, because each snapshot sees the last value of a sequence. Without the setting,
// each call adds a microsecond, so that the rows of a migration differ. A second sequence counts the
// calls of all connections. Reset restores both like any other.
const createClock = `CREATE SCHEMA pgtest_clock;
	GRANT USAGE ON SCHEMA pgtest_clock TO PUBLIC;
	CREATE FUNCTION pgtest_clock.read(part int) RETURNS timestamptz LANGUAGE sql STABLE PARALLEL SAFE AS $$
		SELECT coalesce(nullif(split_part(current_setting('pgtest.clock', true), ' ', part), ''),
			'{start}')::timestamptz $$;
	DO $$
	DECLARE
		clock record;
		header text := 'CREATE FUNCTION pgtest_clock.%I(%s) RETURNS %s LANGUAGE sql STABLE PARALLEL SAFE AS %L';
	BEGIN
		FOR clock IN SELECT * FROM (VALUES
			('now', 'timestamptz', 1), ('transaction_timestamp', 'timestamptz', 1),
			('statement_timestamp', 'timestamptz', 2), ('clock_timestamp', 'timestamptz', 2),
			('current_timestamp', 'timestamptz', 1), ('localtimestamp', 'timestamp', 1),
			('current_date', 'date', 1), ('current_time', 'timetz', 1), ('localtime', 'time', 1)
		) clocks (name, type, part) LOOP
			EXECUTE format(header, clock.name, '', clock.type,
				format('SELECT pgtest_clock.read(%s)::%s', clock.part, clock.type));
			EXECUTE format(header, clock.name, 'digits int', clock.type,
				format('SELECT to_timestamp(round(extract(epoch FROM pgtest_clock.read(%s))::numeric, digits))::%s',
					clock.part, clock.type));
		END LOOP;
	END $$;
	CREATE SEQUENCE pgtest_clock.calls MINVALUE 0;
	CREATE SEQUENCE pgtest_clock.latest MINVALUE 0;
	GRANT USAGE, SELECT ON ALL SEQUENCES IN SCHEMA pgtest_clock TO PUBLIC;
	CREATE FUNCTION pgtest_clock.slept() RETURNS bigint LANGUAGE sql AS $$
		SELECT coalesce(nullif(current_setting('pgtest.slept', true), ''), '0')::bigint $$;
	CREATE OR REPLACE FUNCTION pgtest_clock.clock_timestamp() RETURNS timestamptz LANGUAGE sql AS $$
		SELECT greatest(pgtest_clock.read(2), (SELECT to_timestamp(0) + interval '1 microsecond' * last_value FROM pgtest_clock.latest))
			+ interval '1 microsecond' * (pgtest_clock.slept() + CASE
			WHEN current_setting('pgtest.clock', true) <> '' THEN 0
			WHEN current_setting('transaction_read_only')::boolean THEN 0
			ELSE nextval('pgtest_clock.calls') END) $$`

// defineClock returns the statements that create the clocks, for cases that begin at start.
func defineClock(start time.Time) []string {
	return []string{strings.Replace(createClock, "{start}", start.Format(time.RFC3339), 1), createSleep}
}

// setClock returns the statement that gives a session its time. It takes no snapshot, so it does
// not change what a transaction sees.
func setClock(transaction, statement time.Time) string {
	const layout = "2006-01-02T15:04:05.000000Z"
	return fmt.Sprintf("SET pgtest.clock = '%s %s'", transaction.UTC().Format(layout), statement.UTC().Format(layout))
}

var (
	clockFunctions = []string{"now", "transaction_timestamp", "statement_timestamp", "clock_timestamp"}
	clockKeywords  = []string{"current_timestamp", "current_date", "current_time", "localtimestamp", "localtime"}
	clockLiterals  = []string{"'now'", "'now()'", "'today'", "'tomorrow'", "'yesterday'"}
	timeTypes      = []string{"timestamptz", "timestamp", "date", "timetz", "time"}
)

// clockInText matches a clock in a string that cannot be read as SQL, even after an escape such as \n.
var clockInText = regexp.MustCompile(`(?i)(?:\b|\\[nrt])((?:timeofday|` + strings.Join(clockFunctions, "|") + `)\s*\(\s*\)|(?:` +
	strings.Join(clockKeywords, "|") + `)\b)`)

// clockUse has the first clocks of the server that a text reads.
type clockUse struct {
	covered   string // by virtual time
	uncovered string
}

// name returns any of the clocks, or nothing.
func (u clockUse) name() string { return cmp.Or(u.covered, u.uncovered) }

func errRealClock(clock string) error {
	return fmt.Errorf("%s reads the server's real clock, which virtual time cannot replace; "+
		"use now() in plain SQL or a parameter, or pass pgtest.RealTime() to New", clock)
}

// replace returns sql with the virtual clocks, and records those that it has found.
func (u *clockUse) replace(sql string) string {
	var b strings.Builder
	copied := 0
	put := func(start, end int, text string) {
		b.WriteString(sql[copied:start] + text)
		copied = end
	}
	statements := tokenize(sql)
	isCode, isDynamic := codeStrings(statements)
	for _, ts := range statements {
		for i, t := range ts {
			start, isOwn := t.start, ts.word(i-1) != "."
			if !isOwn && ts.name(i-2) == "pg_catalog" {
				start, isOwn = ts[i-2].start, true
			}
			switch {
			case isOwn && isUncoveredClock(ts, i):
				u.uncovered = cmp.Or(u.uncovered, t.text)
			case isCode[t.start] && !hasEscapes(t):
				put(t.start, t.end(), mapString(t.text, u.replace))
			case t.word == "" && (isCode[t.start] || isDynamic):
				if match := clockInText.FindStringSubmatch(t.text); match != nil {
					u.uncovered = cmp.Or(u.uncovered, match[1]+" in a string that may become SQL")
				}
			case isOwn && isSleep(ts, i):
				put(start, t.end(), clockSchema+"."+ts.name(i))
			case isOwn && isClock(ts, i):
				u.covered = cmp.Or(u.covered, t.text)
				call := clockSchema + "." + ts.name(i)
				if ts.word(i+1) != "(" {
					call += "()"
				}
				put(start, t.end(), call)
			}
		}
	}
	return b.String() + sql[copied:]
}

func isClock(ts tokens, i int) bool {
	if slices.Contains(clockKeywords, ts.word(i)) {
		return !isAlias(ts, i)
	}
	isCall := ts.word(i+1) == "(" && ts.word(i+2) == ")" && ts.word(i-1) != "function"
	return isCall && slices.Contains(clockFunctions, ts.name(i))
}

func isSleep(ts tokens, i int) bool {
	return slices.Contains(sleepFunctions, ts.name(i)) && ts.word(i+1) == "(" && ts.word(i-1) != "function"
}

// isAlias reports whether the keyword at i names a column. Without AS, it must end an item of the
// select list, and follow a token that is known to end an expression.
func isAlias(ts tokens, i int) bool {
	previous := ts.word(i - 1)
	switch {
	case previous == "as":
		return true
	case i == 0 || !slices.Contains([]string{",", ")", "from", ""}, ts.word(i+1)):
		return false
	case previous == ")":
		for j := range i { // DISTINCT ON (a) and OPERATOR(<) come before an expression
			if (ts.word(j) == "on" || ts.word(j) == "operator") && ts.word(j+1) == "(" {
				if _, end := ts.arguments(j + 1); end == i-1 {
					return false
				}
			}
		}
		return true
	case previous == "" || previous == "]" || previous == "end" || previous[0] == '"':
		return true
	}
	isOperand := isWordByte(previous[0]) && previous != "distinct" && previous != "all"
	return isOperand && slices.Contains([]string{"select", ",", ".", ":"}, ts.word(i-2))
}

func isUncoveredClock(ts tokens, i int) bool {
	switch name := ts.name(i); {
	case name == "":
		return slices.Contains(clockLiterals, strings.ToLower(ts[i].text)) && isTime(ts, i)
	case ts.word(i+1) != "(":
		return false
	case name == "age":
		arguments, end := ts.arguments(i + 1)
		return len(arguments) == 1 && end < len(ts) && !transactionID.MatchString(ts.name(end-1))
	default:
		return name == "timeofday"
	}
}

// transactionID matches the type xid and the system's columns of that type. Their age is no time.
var transactionID = regexp.MustCompile(`(^|_|frozen)(xid|xmin|xmax)$|^transactionid$`)

// isTime reports whether the string at i has a type of time, or is on the right of <, <=, > or >=.
// It misses a string that gets its type from a column or a function, which looks like any text.
func isTime(ts tokens, i int) bool {
	isType := func(i int) bool {
		if ts.name(i) == "pg_catalog" {
			i += 2
		}
		return slices.Contains(timeTypes, ts.name(i))
	}
	if ts.word(i+1) == ":" {
		next := i + 4 // after a cast to text, as in ('now'::text)::date
		if ts.word(next) == ")" {
			next++
		}
		return isType(i+3) || ts.name(i+3) == "text" && ts.word(next) == ":" && isType(next+2)
	}
	operator := ""
	for j := i - 1; len(ts.word(j)) == 1 && strings.Contains("<>=-#@~|", ts.word(j)); j-- {
		operator = ts.word(j) + operator
	}
	return slices.Contains([]string{"<", "<=", ">", ">="}, operator) ||
		ts.word(i+1) == "as" && ts.word(i-2) == "cast" && isType(i+2) ||
		isType(i-1) || ts.word(i-1) == ")" && isType(i-4) || // timestamp(3)
		ts.word(i-1) == "zone" && strings.HasPrefix(ts.word(i-3), "with")
}
