package pgtest

import (
	"context"
	"slices"
	"time"
)

// A statement of the service sleeps in virtual time. It tells its relay in a notice when it wants
// to wake, and waits until the server's time has reached that. The other processes continue
// meanwhile, as they do while it waits for a lock.

// sleepNotice is the SQLSTATE of that notice. Its message has the time, in Unix microseconds.
const sleepNotice = "PGT01"

// createSleep defines the functions that sleep. On a connection without a relay, virtual time cannot
// pass. They sleep in real time there, and advance only the clock_timestamp of their transaction.
const createSleep = `CREATE FUNCTION pgtest_clock.pg_sleep(seconds float8) RETURNS void LANGUAGE plpgsql STRICT AS $$
	DECLARE
		micros bigint := ceil(least(greatest(seconds, 0), 1e9) * 1e6);
		wake bigint;
	BEGIN
		IF coalesce(current_setting('pgtest.clock', true), '') = '' OR current_setting('` + connMark + `', true) = 'on' THEN
			PERFORM pg_catalog.pg_sleep(seconds), set_config('pgtest.slept', (pgtest_clock.slept() + micros)::text, true);
		ELSIF micros > 0 THEN
			wake := (extract(epoch FROM pgtest_clock.clock_timestamp()) * 1e6)::bigint + micros;
			RAISE INFO USING ERRCODE = '` + sleepNotice + `', MESSAGE = wake::text;
			WHILE (SELECT last_value FROM pgtest_clock.latest) < wake LOOP
				PERFORM pg_catalog.pg_sleep(0.001);
			END LOOP;
		END IF;
	END $$;
	CREATE FUNCTION pgtest_clock.pg_sleep_for(interval) RETURNS void LANGUAGE sql STRICT AS $$
		SELECT pgtest_clock.pg_sleep(extract(epoch FROM $1)::float8) $$;
	CREATE FUNCTION pgtest_clock.pg_sleep_until(timestamptz) RETURNS void LANGUAGE sql STRICT AS $$
		SELECT pgtest_clock.pg_sleep((extract(epoch FROM $1) - extract(epoch FROM pgtest_clock.clock_timestamp()))::float8) $$`

var sleepFunctions = []string{"pg_sleep", "pg_sleep_for", "pg_sleep_until"}

func (r *relay) isAsleep() bool { return !r.session.wakesAt.IsZero() }

// advanceClock gives the virtual time to the statements that have begun earlier, and wakes those
// whose sleep has ended.
func (d *Database) advanceClock(ctx context.Context, now time.Time) error {
	isUnfinished := func(r *relay) bool { return len(r.blockers) > 0 || r.isAsleep() || r.isHeld() }
	if !d.server.isVirtual || !slices.ContainsFunc(d.relays, isUnfinished) {
		return nil
	}
	for _, r := range d.waiting {
		if !r.session.wakesAt.After(now) {
			r.session.wakesAt, r.isWakePlanned = time.Time{}, false
		}
	}
	_, err := d.server.admin.Exec(ctx, "SELECT setval('pgtest_clock.latest', $1)", now.UnixMicro())
	return err
}

// planWakes plans a step for the end of each new sleep.
func (d *Database) planWakes() {
	for _, r := range d.waiting {
		if r.isAsleep() && !r.isWakePlanned {
			r.isWakePlanned = true
			r.host.After(time.Until(r.session.wakesAt), func() { d.step(nil, func(context.Context) error { return nil }) })
		}
	}
}
