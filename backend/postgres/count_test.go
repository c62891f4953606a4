package postgres

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/backend/internal/drivertest"
	"github.com/simba-go/simba/internal/testkit/proxy"
	"github.com/simba-go/simba/internal/testkit/servers"
)

// daily returns a count for a key that has a burst of 3, and regains one call a day.
func daily(key string, calls int64) backend.Count {
	return backend.Count{Key: key, Calls: calls, Size: 1, Step: 24 * time.Hour, Burst: 3}
}

func (s *store) mustCount(counts ...backend.Count) []backend.CountResult {
	s.TB.Helper()
	results, err := s.Count(s.Ctx, counts)
	if err != nil {
		s.TB.Fatal(err)
	}
	return results
}

func (s *store) wantCount(c backend.Count, counted, used int64) {
	s.TB.Helper()
	if got := s.mustCount(c)[0]; got.Counted != counted || got.Used != used {
		s.TB.Errorf("%+v: got %+v, want %d counted and %d used", c, got, counted, used)
	}
}

// wantNoCounts checks that the store works, except for counts. It returns the warnings of those.
func (s *store) wantNoCounts() <-chan backend.StoreWarning {
	s.TB.Helper()
	ctx, warnings := drivertest.WarnContext(s.TB)
	if _, err := s.SweepNotes(ctx); err != nil {
		s.TB.Error(err)
	}
	for _, calls := range []int64{0, 1} {
		_, err := s.Count(ctx, []backend.Count{daily("key", calls)})
		wantError(s.TB, err, backend.ErrNoCounts)
	}
	s.WantWorking()
	s.WantFinding("limits", backend.Warning)
	return warnings
}

// moveTallies changes the times of all keys, as if the clock had moved in the opposite direction.
func moveTallies(conn *testConn, schema string, d time.Duration) {
	conn.MustExec(fmt.Sprintf("UPDATE %s SET since = since + %d, forget_at = forget_at + %[2]d, remove_at = remove_at + %[2]d", schema+".rate_tally", d.Microseconds()))
}

func TestRefusalsAndReadsWriteNothing(t *testing.T) {
	t.Parallel()
	s, conn, schema := newTestStore(t)
	s.wantCount(daily("full", 3), 3, 3)
	moveTallies(conn, schema, -time.Hour)
	checksum := "SELECT sum(xmin::text::bigint + xmax::text::bigint)::bigint FROM " + schema + ".rate_tally" // a lock sets xmax
	before := conn.QueryNumber(checksum)
	s.wantCount(daily("full", 1), 0, 3)
	tooLarge := daily("large", 4)
	tooLarge.Size = 4
	s.mustCount(daily("full", 1), tooLarge, daily("read", 0), daily("reset", -backend.MaxCount))
	if after := conn.QueryNumber(checksum); after != before {
		t.Errorf("the checksum of the rows has changed from %d to %d", before, after)
	}
}

// The time that has passed counts once, and a key that stays busy keeps its entry in the index.
func TestCountKeepsThePartOfAStep(t *testing.T) {
	t.Parallel()
	s, conn, schema := newTestStore(t)
	count := backend.Count{Key: "key", Calls: 1, Size: 1, Step: 20 * time.Second, Burst: 5}
	s.wantCount(count, 1, 1)
	s.wantCount(count, 1, 2)
	moveTallies(conn, schema, -30*time.Second)
	before := conn.QueryNumber("SELECT remove_at FROM " + schema + ".rate_tally")
	s.wantCount(count, 1, 2)
	if after := conn.QueryNumber("SELECT remove_at FROM " + schema + ".rate_tally"); after != before {
		t.Errorf("remove_at has changed from %d to %d", before, after)
	}
	moveTallies(conn, schema, -10*time.Second)
	s.wantCount(count, 1, 2)
}

func TestSweepRemovesForgottenKeys(t *testing.T) {
	t.Parallel()
	s, conn, schema := newTestStore(t)
	var counts []backend.Count
	for i := range sweepBatch {
		counts = append(counts, daily(fmt.Sprintf("old %04d", i), 1))
	}
	for batch := range slices.Chunk(counts, backend.MaxBatch) {
		s.mustCount(batch...)
	}
	s.mustCount(daily("live", 1), daily("locked", 1), daily("old", 1))
	s.wantCount(daily("live", 2), 2, 3)
	moveTallies(conn, schema, -48*time.Hour)
	conn.MustExec("BEGIN")
	conn.MustExec("SELECT 1 FROM " + schema + ".rate_tally WHERE key = 'locked' FOR UPDATE")
	for _, want := range []bool{true, false} {
		if more, err := s.SweepNotes(s.Ctx); more != want || err != nil {
			t.Fatalf("got %v and the error %v, want %v", more, err, want)
		}
	}
	conn.MustExec("COMMIT")
	if n := conn.QueryNumber("SELECT count(*) FROM " + schema + ".rate_tally"); n != 2 {
		t.Errorf("%d keys are left, want the live one and the locked one", n)
	}
	s.wantCount(daily("live", 0), 0, 1)
}

func TestClockThatIsSetBackBlocksNoKey(t *testing.T) {
	t.Parallel()
	s, conn, schema := newTestStore(t)
	s.wantCount(daily("key", 3), 3, 3)
	moveTallies(conn, schema, 1000*time.Hour)
	if got := s.mustCount(daily("key", 1))[0]; got.Counted != 0 || got.Used != 3 || got.Left > 72*time.Hour {
		t.Errorf("after the clock was set back: got %+v", got)
	}
	moveTallies(conn, schema, -24*time.Hour)
	s.wantCount(daily("key", 2), 1, 3)
}

// A count that has waited for a row takes it as it is then, and does not move its time back.
func TestCountWaitsForARow(t *testing.T) {
	t.Parallel()
	s, conn, schema := newTestStore(t)
	s.wantCount(daily("key", 1), 1, 1)
	conn.MustExec("BEGIN")
	conn.MustExec("UPDATE " + schema + ".rate_tally SET used = 2")
	var counting sync.WaitGroup
	counting.Go(func() {
		if got, err := s.Count(s.Ctx, []backend.Count{daily("key", 3)}); err != nil || got[0].Counted != 1 {
			t.Errorf("got %+v and the error %v, want one call", got, err)
		}
	})
	conn.waitForLock(schema)
	since := conn.QueryNumber("SELECT (extract(epoch FROM clock_timestamp()) * 1000000)::bigint")
	conn.MustExec(fmt.Sprintf("UPDATE %s SET since = %d", schema+".rate_tally", since))
	conn.MustExec("COMMIT")
	counting.Wait()
	if got := conn.QueryNumber("SELECT since FROM " + schema + ".rate_tally"); got != since {
		t.Errorf("the time of the key has moved by %d µs", got-since)
	}
}

func TestOnlyRefundsAreNotRepeated(t *testing.T) {
	t.Parallel()
	db := server.For(t)
	url, _ := newSchema(t, db)
	p, err := proxy.New(db.Addr)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { p.Close() })
	s := openStore(t, strings.Replace(url, db.Addr, p.Addr, 1)+"&default_query_exec_mode=exec")
	p.CutNextAnswer("rate_tally_count")
	s.wantCount(daily("key", 2), 1, 3)
	p.CutNextAnswer("rate_tally_count")
	if _, err := s.Count(s.Ctx, []backend.Count{daily("key", -1)}); err == nil {
		t.Error("a refund without an answer returned no error")
	}
	s.wantCount(daily("key", 0), 0, 2)
}

// Only the commits of long limits wait for the disk, whatever the server's default is.
func TestDailyQuotaOutlastsACrash(t *testing.T) {
	t.Parallel()
	db := ownServer(t)(servers.Postgres("-c", "synchronous_commit=off", "-c", "wal_writer_delay=10s"))
	url, o := newSchema(t, db)
	s, conn := openStore(t, url), connect(t, db)
	for _, tt := range []struct {
		step time.Duration
		want string
	}{{time.Millisecond, "off"}, {time.Hour, "on"}} {
		conn.MustExec("BEGIN; SET LOCAL synchronous_commit = local")
		conn.MustExec(o.expand("SELECT {{schema}}.rate_tally_count($1, $2, $3)"),
			countArguments([]backend.Count{{Key: "other", Calls: 1, Size: 1, Step: tt.step, Burst: 1}})...)
		if conn.QueryNumber("SELECT (current_setting('synchronous_commit') = $1)::int", tt.want) != 1 {
			t.Errorf("with a step of %v, synchronous_commit is not %s", tt.step, tt.want)
		}
		conn.MustExec("COMMIT")
	}
	s.wantCount(daily("quota", 3), 3, 3)
	db.Kill()
	if err := db.Start(s.Ctx); err != nil {
		t.Fatal(err)
	}
	s.wantCount(daily("quota", 1), 0, 3) // over a connection from before the crash
}

// The tables of v0.18 are usable. A running store counts after their migration, with the old grants.
func TestMigrateRevision6(t *testing.T) {
	t.Parallel()
	url, app, _ := oldSchema(t, revision6)
	s := openStore(t, app)
	s.OpenSession(time.Hour)
	if warnings := s.wantNoCounts(); len(warnings) > 0 {
		t.Errorf("got the warning %+v", <-warnings)
	}
	_, err := s.ListTallies(s.Ctx, "")
	wantError(t, err, backend.ErrNoCounts)
	steps := []string{
		"create the table rate_tally", "create the index rate_tally_removal", "replace the function origin_check",
		"create the function rate_tally_count", "create the function rate_tally_sweep", "record revision 7",
	}
	wantSkipped(t, app, steps...)
	wantSteps(t, url, steps...)
	s.wantCount(daily("key", 1), 1, 1)
	s.MustAcquire(s.OpenSession(time.Hour), "name") // the migration is no loss
}

func TestCountWithoutPrivileges(t *testing.T) {
	t.Parallel()
	db := server.For(t)
	url, o := newSchema(t, db)
	admin, app := connect(t, db), strings.Replace(url, "postgres@", o.Schema+"@", 1)
	grantAsInTheManual(t, admin, o)
	openStore(t, app).wantCount(daily("key", 1), 1, 1)
	admin.MustExec(o.expand("REVOKE INSERT, UPDATE, DELETE ON {{schema}}.rate_tally FROM {{schema}}"))
	s := openStore(t, app)
	warnings := s.wantNoCounts()
	if len(warnings) != 1 {
		t.Fatalf("got %d warnings, want 1", len(warnings))
	}
	if page, err := s.ListTallies(s.Ctx, ""); len(page.Tallies) != 1 {
		t.Errorf("got the list %+v and the error %v", page, err)
	}
	admin.MustExec(o.expand("REVOKE SELECT ON {{schema}}.rate_tally FROM {{schema}}"))
	if _, err := s.ListTallies(s.Ctx, ""); !errors.Is(err, ErrPrivilege) || errors.Is(err, backend.ErrNoCounts) { // a copy would lack the key
		t.Errorf("ListTallies without SELECT returned %v", err)
	}
	_, grants, _ := strings.Cut((<-warnings).Text, "; ")
	admin.MustExec(strings.ReplaceAll(grants, "<user>", o.Schema))
	openStore(t, app).wantCount(daily("key", 1), 1, 2)
}
