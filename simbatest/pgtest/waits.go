package pgtest

import (
	"context"
	"fmt"
	"runtime"
	"slices"
	"time"
)

// settle returns when each request is answered, sleeps, or waits for a session that does nothing. It
// returns the relays whose requests it has found answered, the oldest first.
//
// If one commit wakes several statements that want the same row, the server decides their order. It
// also chooses the victim of a deadlock, which is nearly always the one that has waited longest.
func (d *Database) settle(ctx context.Context) (answered []*relay, err error) {
	const first, longest = 2 * time.Millisecond, 50 * time.Millisecond
	answered = slices.Clone(d.waiting)
	if isBlocked, err := d.findLikelyWait(ctx); isBlocked || err != nil {
		return nil, err
	}
	for limit := first; ; limit = min(2*limit, longest) {
		// The server ends a deadlock by itself, so those sessions count as working.
		for _, r := range slices.Clone(d.waiting) {
			if r.isWorking() && r.session.receive(r.current, limit) {
				d.waiting, r.blockers = without(d.waiting, r), nil
			}
		}
		if len(d.waiting) > 0 {
			err = d.findBlockers(ctx)
		}
		i := slices.IndexFunc(d.waiting, (*relay).isWorking)
		switch {
		case i >= 0 && ctx.Err() != nil:
			return nil, d.server.errNoAnswer(d.waiting[i].current)
		case i < 0, err != nil:
			return slices.DeleteFunc(answered, func(r *relay) bool { return slices.Contains(d.waiting, r) }), err
		}
	}
}

func (s *Server) errNoAnswer(q *request) error {
	err := fmt.Errorf("no answer to %q within %v of real time", q.text(), answerTimeout)
	if s.isVirtual {
		return fmt.Errorf("%w; if it waits for the clock, let it call pg_sleep, or pass pgtest.RealTime() to New", err)
	}
	return err
}

// findLikelyWait reports whether all requests wait, if a write has just been sent while a commit is
// held. That is common with a hot row, and asking is much faster than the shortest timeout.
func (d *Database) findLikelyWait(ctx context.Context) (isBlocked bool, err error) {
	const attempts = 3
	i := slices.IndexFunc(d.waiting, (*relay).isWorking)
	if i < 0 || !d.waiting[i].current.isUncommitted || !slices.ContainsFunc(d.relays, (*relay).isHeld) {
		return false, nil
	}
	runtime.Gosched() // for the goroutine of [session.send]
	for range attempts {
		err = d.findBlockers(ctx)
		if isBlocked = !slices.ContainsFunc(d.waiting, (*relay).isWorking); isBlocked || err != nil {
			break
		}
	}
	return isBlocked, err
}

// selectBlockers also covers a DEFERRABLE transaction, which waits for older ones without a lock.
// pg_safe_snapshot_blocking_pids misses that wait just after the session's last commit.
const selectBlockers = `SELECT pg_blocking_pids($1) || ARRAY(
	SELECT older.pid FROM pg_stat_get_activity($1) reader, pg_stat_get_activity(NULL) older
	WHERE reader.wait_event = 'SafeSnapshot' AND older.wait_event IS DISTINCT FROM 'SafeSnapshot'
		AND older.backend_xmin IS NOT NULL AND older.xact_start < reader.query_start)`

// findBlockers asks the server for whom each unanswered request waits. It ignores the server's own
// processes, which continue in real time.
func (d *Database) findBlockers(ctx context.Context) error {
	for _, r := range d.waiting {
		var pids []int32
		if err := d.server.admin.QueryRow(ctx, selectBlockers, int32(r.session.PID)).Scan(&pids); err != nil {
			return err
		}
		r.blockers = slices.DeleteFunc(slices.Clone(d.relays), func(other *relay) bool {
			return !slices.Contains(pids, int32(other.session.PID))
		})
	}
	return nil
}

// isWorking reports whether the server may answer the relay without a further request.
func (r *relay) isWorking() bool {
	reached := slices.Clone(r.blockers)
	for i := 0; i < len(reached); i++ {
		for _, next := range reached[i].blockers {
			if !slices.Contains(reached, next) {
				reached = append(reached, next)
			}
		}
	}
	return !r.isAsleep() && (len(reached) == 0 || slices.Contains(reached, r))
}
