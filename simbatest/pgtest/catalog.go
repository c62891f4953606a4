package pgtest

import (
	"cmp"
	"context"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5"
)

// A catalog says what the code that the migration has stored in the database may do.
type catalog struct {
	writers     map[string]bool // the names of the volatile functions
	realClocks  map[string]bool // the names of the functions of extensions that read the server's clock
	clock       string          // any other code that reads it, or nothing
	readsXmin   bool            // see [statement]
	locksTables bool            // a function, such as that of a trigger, may lock a whole table
}

// selectCode returns the kind, the name and the source of each piece of code, whether it may write,
// and whether it is a function of an extension.
const selectCode = `
	SELECT 'function', proname::text, CASE WHEN lanname IN ('sql', 'plpgsql') THEN pg_get_functiondef(p.oid) ELSE '' END,
		provolatile = 'v', EXISTS (SELECT FROM pg_depend WHERE classid = 'pg_proc'::regclass AND objid = p.oid AND deptype = 'e')
		FROM pg_proc p JOIN pg_language l ON l.oid = prolang WHERE p.oid >= 16384 AND prokind IN ('f', 'p')
			AND pronamespace::regnamespace::text <> 'pgtest_clock'
	UNION ALL SELECT 'default of', adrelid::regclass::text, pg_get_expr(adbin, adrelid), false, false FROM pg_attrdef
	UNION ALL SELECT 'view', ev_class::regclass::text, pg_get_ruledef(r.oid), false, false FROM pg_rewrite r WHERE r.oid >= 16384
		AND NOT EXISTS (SELECT FROM pg_depend WHERE classid = 'pg_class'::regclass AND objid = ev_class AND deptype = 'e')`

// selectClockTrigger describes a trigger of the extension moddatetime, which reads the clock in C.
const selectClockTrigger = `SELECT coalesce(min('moddatetime in the trigger ' || tgname), '')
	FROM pg_trigger JOIN pg_proc p ON p.oid = tgfoid WHERE prosrc = 'moddatetime'`

var tableLock = regexp.MustCompile(`(?i)\b(truncate|lock|refresh|alter|drop|cluster|reindex|partition|execute|table)\b`)

func readCatalog(ctx context.Context, conn *pgx.Conn) (*catalog, error) {
	c := &catalog{writers: make(map[string]bool), realClocks: make(map[string]bool)}
	var kind, name, source string
	var mayWrite, isOfExtension bool
	rows, _ := conn.Query(ctx, selectCode)
	_, err := pgx.ForEachRow(rows, []any{&kind, &name, &source, &mayWrite, &isOfExtension}, func() error {
		code := newStatement(source, false)
		if mayWrite {
			c.writers[strings.ToLower(name)] = true
			c.locksTables = c.locksTables || tableLock.MatchString(source)
		}
		switch clock := code.clocks.name(); {
		case clock == "":
		case isOfExtension: // it matters only if the service calls it
			c.realClocks[strings.ToLower(name)] = true
		default:
			c.clock = cmp.Or(c.clock, fmt.Sprintf("%s in the %s %s", clock, kind, name))
		}
		c.readsXmin = c.readsXmin || code.readsXmin && !isOfExtension
		return nil
	})
	if err == nil && c.clock == "" {
		err = conn.QueryRow(ctx, selectClockTrigger).Scan(&c.clock)
	}
	return c, err
}

// mayWrite misses a write of a function that the statement calls only through a view.
func (c *catalog) mayWrite(s *statement) bool {
	return s.hasWrite || slices.ContainsFunc(s.calls, func(name string) bool { return c.writers[name] })
}

// uncoveredClock returns a clock in the statement that virtual time cannot replace, or nothing.
func (c *catalog) uncoveredClock(s *statement) string {
	if i := slices.IndexFunc(s.calls, func(name string) bool { return c.realClocks[name] }); i >= 0 {
		return s.calls[i]
	}
	return s.clocks.uncovered
}
