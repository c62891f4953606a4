package mysql

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/backend/internal/drivertest"
	"github.com/simba-go/simba/backend/internal/pollwatch"
)

// counted returns by how much a statement raises the connection's counters whose names match a pattern.
func (c *testConn) counted(pattern, statement string, args ...any) int64 {
	c.tb.Helper()
	sum := func() (total int64) {
		var n int64
		query := "SHOW SESSION STATUS LIKE '" + pattern + "'"
		if err := forEachRow(drivertest.Context(c.tb), c.Conn, query, func() { total += n }, new(string), &n); err != nil {
			c.tb.Fatal(err)
		}
		return total
	}
	c.MustExec("SET time_zone = '+00:00', group_concat_max_len = 16777216")
	c.MustExec("SET SESSION TRANSACTION ISOLATION LEVEL READ COMMITTED")
	before := sum()
	c.MustExec(statement, args...)
	return sum() - before
}

func TestEndOfALeaderReadsFewRowsForEachLease(t *testing.T) {
	s, conn := newTestStore(t)
	names := drivertest.Names(300)
	leader, standby := s.OpenSession(time.Hour), s.OpenSession(time.Hour)
	s.MustAcquireAll(leader, names...)
	s.MustQueueAll(standby, names...)
	if rows := conn.counted("Handler_read%", "CALL simba_end(?, FALSE)", leader); rows > int64(20*len(names)) {
		t.Errorf("%d leases cost %d rows", len(names), rows)
	}
	if got := len(s.MustRenew(standby).Leases); got != len(names) {
		t.Errorf("the standby has %d of %d leases", got, len(names))
	}
}

// Each commit waits for the disk. The user has only grants on single tables.
func TestEndOfAStandbyLeavesItsQueuesTogether(t *testing.T) {
	url := newDatabase(t, server.For(t))
	grants := []string{"EXECUTE ON *"}
	for _, r := range tableRights {
		grants = append(grants, strings.ReplaceAll(r.privileges, " ", ", ")+" ON "+r.table)
	}
	s, conn := openStore(t, url), connect(t, newUser(t, url, grants...))
	names := drivertest.Names(1100)
	s.MustAcquireAll(s.OpenSession(time.Hour), names...)
	standby, other := s.OpenSession(time.Hour), s.OpenSession(time.Hour)
	s.MustQueueAll(standby, names...)
	s.MustQueue(other, names[0])
	if commits := conn.counted("Handler_commit", "CALL simba_end(?, FALSE)", standby); commits > 100 {
		t.Errorf("%d places cost %d commits", len(names), commits)
	}
	if n := conn.QueryNumber("SELECT COUNT(*) FROM simba_queue"); n != 1 {
		t.Errorf("%d places are left, want that of the other standby", n)
	}
}

// A call that has no time for all leases leaves the rest to the attempts of the standbys, in their order.
func TestEndPassesOnOnlyWhatItHasTimeFor(t *testing.T) {
	for change, end := range map[string]func(s *store, leader string){
		"expires_at = 1": func(s *store, _ string) { s.OpenSession(time.Hour) },
		"lease = 1":      func(s *store, leader string) { s.MustClose(leader) },
	} {
		s, conn := newTestStore(t)
		names := drivertest.Names(250)
		leader, first, second := s.OpenSession(time.Hour), s.OpenSession(time.Hour), s.OpenSession(time.Hour)
		s.MustAcquireAll(leader, names...)
		s.MustQueueAll(first, names...)
		s.MustQueueAll(second, names...)
		conn.MustExec("UPDATE simba_session SET "+change+" WHERE id = ?", leader)
		end(s, leader)
		if got := len(s.MustRenew(first).Leases); got == 0 || got == len(names) {
			t.Errorf("%s: the call has passed on %d of %d leases", change, got, len(names))
		}
		s.KeepWatching(first, names...).Await(slices.Max(names))
		s.MustQueueAll(second, names...)
		if got := len(s.MustRenew(first).Leases); got != len(names) {
			t.Errorf("%s: the first standby has %d of %d leases", change, got, len(names))
		}
	}
}

func TestPollOfAnIdleStandbyReadsFewRows(t *testing.T) {
	s, conn := newTestStore(t)
	names := drivertest.Names(40)
	s.MustAcquireAll(s.OpenSession(time.Hour), names...)
	var last string
	for range 30 {
		last = s.OpenSession(time.Hour)
		s.MustQueueAll(last, names...)
	}
	wantFewRows := func(names []string) {
		t.Helper()
		rows := conn.counted("Handler_read_next", "CALL simba_poll(?, ?)", last, jsonNames(names))
		if rows > int64(3*len(names)) {
			t.Errorf("%d names cost %d rows of queues", len(names), rows)
		}
	}
	wantFewRows(names)
	conn.MustExec("UPDATE simba_lease SET token = token - 61000000")
	wantFewRows(names[:1])
}

// Sessions that have left a queue must not make the next owners poll less often.
func TestPlacesInAQueueWithGaps(t *testing.T) {
	s, conn := newTestStore(t)
	s.MustAcquire(s.OpenSession(time.Hour), "name")
	var sessions []string
	for range 6 {
		sessions = append(sessions, s.OpenSession(time.Hour))
		s.MustQueue(sessions[len(sessions)-1], "name")
	}
	for _, i := range []int{0, 2, 4} {
		s.TryAcquire(sessions[i], "name") // leaves the queue
	}
	wantPlaces := func(want ...int) {
		t.Helper()
		got := make([]int, len(sessions))
		for i, session := range sessions {
			var skip any
			row := conn.QueryRowContext(s.Ctx, `CALL simba_poll(?, '["name"]')`, session)
			if err := row.Scan(&skip, &skip, &skip, &skip, &got[i], &skip); err != nil {
				t.Fatal(err)
			}
		}
		if !slices.Equal(got, want) {
			t.Errorf("got the places %v, want %v", got, want)
		}
	}
	conn.MustExec("SET time_zone = '+00:00'")
	wantPlaces(0, 1, 0, 2, 0, 3)
	p := &poller{store: s.Store, set: backend.NewNameSet()}
	p.set.SetSession(sessions[5])
	leases, err := p.read(s.Ctx, append(drivertest.Names(fewNames), "name"))
	if !slices.ContainsFunc(leases, func(l pollwatch.Lease) bool { return l.Place == 3 }) {
		t.Errorf("among many names, got %+v and the error %v", leases, err)
	}
	conn.MustExec("UPDATE simba_lease SET token = token - 61000000")
	wantPlaces(0, 1, 0, 2, 0, 4) // the last one is an estimate
}

// A large batch must not keep all of its leases locked until its end.
func TestLargeBatchesCommitInParts(t *testing.T) {
	s, conn := newTestStore(t)
	names, session := drivertest.Names(maxLocked+1), s.OpenSession(time.Hour)
	leases := s.MustAcquireAll(session, names...)
	var writes []backend.NoteWrite
	for _, l := range leases {
		writes = append(writes, backend.NoteWrite{Lease: l, Note: backend.Note{Version: 1, Text: l.Name}})
	}
	before := conn.globalStatus("Com_commit")
	results, err := s.WriteNotes(s.Ctx, session, writes)
	if err != nil || len(results) != len(writes) || !results[maxLocked].Held {
		t.Fatalf("got %d results and the error %v", len(results), err)
	}
	if err := s.releaseEach(s.Ctx, session, leases); err != nil {
		t.Fatal(err)
	}
	if commits := conn.globalStatus("Com_commit") - before; commits != 4 || len(s.MustRenew(session).Leases) > 0 {
		t.Errorf("got %d commits, and the session has %d leases", commits, len(s.MustRenew(session).Leases))
	}
}
