package pgtest

import (
	"bytes"
	"context"
	"regexp"
	"slices"

	"github.com/jackc/pgx/v5/pgproto3"
)

// The server commits a statement outside of a transaction at the Sync that follows it. If both were
// one effect, such statements could never overlap, and each check-then-write within one would look
// safe. So the relay holds the Sync back for a moment. The client has sent it already, so its
// faults neither prevent nor delay that commit.
//
// The COMMIT of a simple query that begins with BEGIN is held back in the same way. COPY, a text or
// a batch with other commands, and a procedure that commits, are committed with their statement.

var (
	syncMessage  = encode(&pgproto3.Sync{})
	flushMessage = encode(&pgproto3.Flush{})
)

func encode(messages ...pgproto3.FrontendMessage) (encoded []byte) {
	for _, m := range messages {
		encoded, _ = m.Encode(encoded) // it fails only for a message of a gigabyte
	}
	return encoded
}

func encodeExtended(statements []string) (encoded []byte) {
	for _, sql := range statements {
		encoded = append(encoded, encode(&pgproto3.Parse{Query: sql}, &pgproto3.Bind{},
			&pgproto3.Describe{ObjectType: 'P'}, &pgproto3.Execute{})...)
	}
	return encoded
}

// canHoldCommit reports whether the request may write, and works without its Sync.
func (r *request) canHoldCommit(c *catalog) bool {
	isOther := func(e *execution) bool { return !e.isData && !(r.isSimple && e.isBlock) }
	mayWrite := func(e *execution) bool { return c.mayWrite(e.statement) }
	canSplit := r.completeRuns == len(r.executions)
	if r.isSimple { // as an extended query, one with a parameter would get a different error
		canSplit = len(r.executions) == 1 && !r.executions[0].hasParameter
	}
	return canSplit && !slices.ContainsFunc(r.executions, isOther) && slices.ContainsFunc(r.executions, mayWrite)
}

// holdCommit replaces the Sync of the request with a Flush. A simple query has no Sync, so it
// becomes an extended one.
func (r *request) holdCommit() {
	r.isUncommitted = true
	if r.isSimple {
		parts := r.executions[0].parts
		if last := len(parts) - 1; r.executions[0].isBlock {
			parts, r.heldMessages = parts[:last], encodeExtended(parts[last:])
		}
		r.messages, r.completeRuns, r.isConverted = encodeExtended(parts), len(parts), true
	} else {
		r.messages = bytes.TrimSuffix(r.messages, syncMessage)
	}
	r.messages = append(r.messages, flushMessage...)
}

var changedRows = regexp.MustCompile(`^(INSERT 0|UPDATE|DELETE|MERGE) [1-9]`)

// isPlainWrite reports whether the answer shows that the request has written rows, and has locked
// no whole table. That saves the most common writes a query.
func (r *request) isPlainWrite(c *catalog) bool {
	return r.err == nil && r.completeRuns == 1 && !c.locksTables && changedRows.MatchString(r.executions[0].tag)
}

// mayLockTable reports whether the request may want a lock that blocks the reads of a table.
func (r *request) mayLockTable(c *catalog) bool {
	return c.locksTables || slices.ContainsFunc(r.executions, func(e *execution) bool {
		return !e.isData || tableLock.MatchString(e.sql)
	})
}

// isHeld reports whether the server has run the current request, and waits for its Sync.
func (r *relay) isHeld() bool {
	q := r.current
	return q != nil && q.isUncommitted && !q.endsSession &&
		slices.Contains(r.database.relays, r) && !slices.Contains(r.database.waiting, r)
}

// sendCommit must be followed by [Database.settle].
func (r *relay) sendCommit() {
	r.current.isUncommitted = false
	r.database.waiting = append(r.database.waiting, r)
	r.session.send(slices.Concat(r.current.heldMessages, syncMessage))
}

// commitLater plans the commit of a request that is held.
func (r *relay) commitLater() {
	q := r.current
	q.isCommitPlanned = true
	r.host.Later(func() {
		if r.current == q && r.isHeld() {
			r.commit()
		}
	})
}

func (r *relay) commit() {
	r.database.step(nil, func(context.Context) error {
		r.sendCommit()
		return nil
	})
}

// commitBefore sends the held commits if sql, a query of [Database.Conn], may write or lock rows.
// Other queries leave them held, so that a property does not keep statements from overlapping.
//
// A property that locks such a row through the URL of the migration waits for the held commit. So
// does a service that uses Conn. That ends the check with a message about virtual time or a lock.
func (d *Database) commitBefore(sql string) {
	if d.ownCase.IsServiceTurn.Load() { // the caller may not be the scheduler
		return
	}
	for {
		i := slices.IndexFunc(d.relays, (*relay).isHeld)
		if i < 0 || !d.server.catalog.mayWrite(newStatement(sql, false)) {
			return
		}
		d.relays[i].commit()
	}
}

// selectWriters returns those of the sessions that have written or locked a row. It returns none
// while a session has or wants a lock that would block the reads of a property, as for TRUNCATE.
const selectWriters = `SELECT array_agg(pid) FILTER (WHERE locktype = 'transactionid' AND granted)
	FROM pg_locks WHERE pid = ANY($1)
	HAVING NOT bool_or(locktype = 'relation' AND mode = 'AccessExclusiveLock')
	UNION ALL SELECT NULL LIMIT 1`

// settleWithCommits is like [Database.settle], and leaves only the commits held that are worth it.
// The planned commits come first in its result, because they have ended the waits of the other
// requests.
func (d *Database) settleWithCommits(ctx context.Context) (answered []*relay, err error) {
	var commits, others []*relay
	for hasSent := true; hasSent; {
		if answered, err = d.settle(ctx); err != nil {
			return nil, err
		}
		for _, r := range answered {
			if r.current.isCommitPlanned {
				commits = append(commits, r)
			} else if !slices.Contains(others, r) {
				others = append(others, r)
			}
		}
		if hasSent, err = d.commitNeedless(ctx); err != nil {
			return nil, err
		}
	}
	return slices.DeleteFunc(append(commits, others...), func(r *relay) bool { return slices.Contains(d.waiting, r) }), nil
}

// commitNeedless sends the commits that must not be held, or with which no statement could race. It
// reports whether there were any.
func (d *Database) commitNeedless(ctx context.Context) (hasSent bool, err error) {
	var held []*relay
	var pids, writers []int32
	isInDoubt := slices.ContainsFunc(d.waiting, func(r *relay) bool { return r.current.mayLockTable(d.server.catalog) })
	for _, r := range d.relays {
		pids = append(pids, int32(r.session.PID))
		if r.isHeld() {
			held = append(held, r)
			isInDoubt = isInDoubt || !r.current.isCommitPlanned && !r.current.isPlainWrite(d.server.catalog)
		}
	}
	if len(held) == 0 || !isInDoubt {
		return false, nil
	}
	if err := d.server.admin.QueryRow(ctx, selectWriters, pids).Scan(&writers); err != nil {
		return false, err
	}
	for _, r := range held {
		if r.current.err != nil || !slices.Contains(writers, int32(r.session.PID)) {
			r.sendCommit()
			hasSent = true
		}
	}
	return hasSent, nil
}
