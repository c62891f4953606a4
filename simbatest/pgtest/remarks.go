package pgtest

import (
	"cmp"
	"context"
	"fmt"
	"strings"
)

// observe records what a statement of the service depends on. It returns an error if the check
// cannot go on with that statement. Any goroutine of the service may call it.
func (d *Database) observe(s *statement) error {
	uncovered := d.server.catalog.uncoveredClock(s)
	d.mu.Lock()
	defer d.mu.Unlock()
	d.readsClock = d.readsClock || cmp.Or(s.clocks.covered, uncovered) != ""
	d.readsXmin = d.readsXmin || s.readsXmin
	switch {
	case s.isListen:
		return errListen
	case d.server.isVirtual && uncovered != "":
		return errRealClock(uncovered)
	}
	return nil
}

// review returns the reasons to doubt the verdict of a case that has ended.
func (d *Database) review(hasFailed bool) (remarks []string) {
	s := d.server
	add := func(format string, args ...any) { remarks = append(remarks, "pgtest: "+fmt.Sprintf(format, args...)) }
	d.mu.Lock()
	readsClock, readsXmin := d.readsClock || s.catalog.clock != "", d.readsXmin || s.catalog.readsXmin
	d.mu.Unlock()
	if readsClock && !s.isVirtual {
		add("the service or its schema reads the server's clock, as with now(). With pgtest.RealTime(), " +
			"nothing expires by that clock in a case.")
	}
	if hasFailed && readsXmin {
		add("the service reads the oldest open transaction of the whole server, so one in a different database, "+
			"such as that of a parallel test, can stall it%s. Use a separate server, as with an empty URL.", s.neighbours())
	}
	if hasFailed && s.snapshot.leak == nil {
		// An error here does not change the verdict, and the next Reset reports it.
		_ = s.realTime.run(s.snapshot.restoreAndVerify)
	}
	if s.snapshot.leak != nil {
		add("%v", s.snapshot.leak)
	}
	return remarks
}

// neighbours continues a sentence with the other databases that have an open transaction, if any
// do.
func (s *Server) neighbours() string {
	const query = `SELECT DISTINCT datname::text FROM pg_stat_activity
		WHERE backend_xid IS NOT NULL AND datname <> current_database() ORDER BY 1`
	var names []string
	err := s.realTime.run(func(ctx context.Context) (err error) {
		names, err = s.snapshot.texts(ctx, query)
		return err
	})
	if err != nil || len(names) == 0 {
		return ""
	}
	return " (one is open now in " + strings.Join(names, ", ") + ")"
}
