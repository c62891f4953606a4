package mysql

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
func moveTallies(conn *testConn, d time.Duration) {
	conn.MustExec(fmt.Sprintf("UPDATE simba_rate_tally SET since = since + %d, forget_at = forget_at + %[1]d, remove_at = remove_at + %[1]d", d.Microseconds()))
}

func TestRefusalsAndReadsWriteNothing(t *testing.T) {
	t.Parallel()
	s, conn := newTestStore(t)
	s.wantCount(daily("full", 3), 3, 3)
	moveTallies(conn, -time.Hour)
	const checksum = "SELECT SUM(CRC32(CONCAT_WS(' ', name, used, since, forget_at, remove_at, writer, counted))) FROM simba_rate_tally"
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
	s, conn := newTestStore(t)
	count := backend.Count{Key: "key", Calls: 1, Size: 1, Step: 20 * time.Second, Burst: 5}
	s.wantCount(count, 1, 1)
	s.wantCount(count, 1, 2)
	moveTallies(conn, -30*time.Second)
	before := conn.QueryNumber("SELECT remove_at FROM simba_rate_tally")
	s.wantCount(count, 1, 2)
	if after := conn.QueryNumber("SELECT remove_at FROM simba_rate_tally"); after != before {
		t.Errorf("remove_at has changed from %d to %d", before, after)
	}
	moveTallies(conn, -10*time.Second)
	s.wantCount(count, 1, 2)
}

func TestSweepRemovesForgottenKeys(t *testing.T) {
	t.Parallel()
	s, conn := newTestStore(t)
	var counts []backend.Count
	for i := range backend.MaxBatch {
		counts = append(counts, daily(fmt.Sprintf("old %04d", i), 1))
	}
	for batch := range slices.Chunk(counts, backend.MaxBatch) {
		s.mustCount(batch...)
	}
	s.mustCount(daily("live", 1), daily("locked", 1), daily("old", 1))
	s.wantCount(daily("live", 2), 2, 3)
	moveTallies(conn, -48*time.Hour)
	conn.MustExec("BEGIN")
	conn.MustExec("SELECT 1 FROM simba_rate_tally WHERE name = 'locked' FOR UPDATE")
	for _, want := range []bool{true, false} {
		if more, err := s.SweepNotes(s.Ctx); more != want || err != nil {
			t.Fatalf("got %v and the error %v, want %v", more, err, want)
		}
	}
	conn.MustExec("COMMIT")
	if n := conn.QueryNumber("SELECT count(*) FROM simba_rate_tally"); n != 2 {
		t.Errorf("%d keys are left, want the live one and the locked one", n)
	}
	s.wantCount(daily("live", 0), 0, 1)
}

func TestClockThatIsSetBackBlocksNoKey(t *testing.T) {
	t.Parallel()
	s, conn := newTestStore(t)
	s.wantCount(daily("key", 3), 3, 3)
	moveTallies(conn, 1000*time.Hour)
	if got := s.mustCount(daily("key", 1))[0]; got.Counted != 0 || got.Used != 3 || got.Left > 72*time.Hour {
		t.Errorf("after the clock was set back: got %+v", got)
	}
	moveTallies(conn, -24*time.Hour)
	s.wantCount(daily("key", 2), 1, 3)
}

// A count that has waited for a row takes it as it is then, and does not move its time back.
func TestCountWaitsForARow(t *testing.T) {
	t.Parallel()
	s, conn := newTestStore(t)
	s.wantCount(daily("key", 1), 1, 1)
	conn.MustExec("BEGIN")
	conn.MustExec("UPDATE simba_rate_tally SET used = 2")
	var counting sync.WaitGroup
	counting.Go(func() {
		if got, err := s.Count(s.Ctx, []backend.Count{daily("key", 3)}); err != nil || got[0].Counted != 1 {
			t.Errorf("got %+v and the error %v, want one call", got, err)
		}
	})
	drivertest.Eventually(t, "the count waits for the row", func() bool {
		return conn.QueryNumber("SELECT COUNT(*) FROM information_schema.processlist WHERE db = DATABASE() AND info LIKE 'INSERT INTO simba_rate_tally%'") > 0
	})
	since := conn.QueryNumber(placeholders.Replace("SELECT {{utc}}"))
	conn.MustExec(fmt.Sprintf("UPDATE simba_rate_tally SET since = %d", since))
	conn.MustExec("COMMIT")
	counting.Wait()
	if got := conn.QueryNumber("SELECT since FROM simba_rate_tally"); got != since {
		t.Errorf("the time of the key has moved by %d µs", got-since)
	}
}

func TestOnlyRefundsAreNotRepeated(t *testing.T) {
	t.Parallel()
	db := server.For(t)
	url := newDatabase(t, db)
	p, err := proxy.New(db.Addr)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { p.Close() })
	s := openStore(t, strings.Replace(url, db.Addr, p.Addr, 1))
	p.CutNextAnswer("rate_tally_count")
	s.wantCount(daily("key", 2), 1, 3)
	p.CutNextAnswer("rate_tally_count")
	if _, err := s.Count(s.Ctx, []backend.Count{daily("key", -1)}); err == nil {
		t.Error("a refund without an answer returned no error")
	}
	s.wantCount(daily("key", 0), 0, 2)
}

func TestBlankAtTheEndOfAKey(t *testing.T) {
	t.Parallel()
	s, _ := newTestStore(t)
	s.wantCount(daily("key", 3), 3, 3)
	s.wantCount(daily("key ", 1), 1, 1)
}

// revision8Steps are the steps that revision 8 adds.
var revision8Steps = []string{
	addMarker,
	"create the table simba_rate_tally", "create the index simba_rate_tally.removal", "create the procedure simba_rate_tally_count",
	"create the procedure simba_rate_tally_count_one", "create the procedure simba_rate_tally_sweep",
}

// The tables of v0.18 are usable. A running store counts after their migration, with the old grants.
func TestMigrateRevision7(t *testing.T) {
	t.Parallel()
	url, _ := oldDatabase(t, revision7)
	app := newUser(t, url, "SELECT, INSERT, UPDATE, DELETE, EXECUTE ON *")
	s, single := openStore(t, app), userOfProcedures(t, url)
	if warnings := s.wantNoCounts(); len(warnings) > 0 {
		t.Errorf("got the warning %+v", <-warnings)
	}
	_, err := s.ListTallies(s.Ctx, "")
	wantError(t, err, backend.ErrNoCounts)
	steps := append(slices.Clone(revision8Steps), "record revision 8")
	wantSkipped(t, app, steps...)
	wantSteps(t, url, steps...)
	s.mustCount(daily("a", 1), daily("b", -1))
	openStore(t, single).wantCount(daily("a", 1), 1, 2)
	moveTallies(connect(t, url), -100*time.Hour)
	if _, err := s.sweepTallies(s.Ctx); err != nil || connect(t, url).QueryNumber("SELECT COUNT(*) FROM simba_rate_tally") != 0 {
		t.Errorf("the user has not removed the key; the error is %v", err)
	}
}

// This migration cannot copy the grants on single procedures.
func TestCountWithoutPrivileges(t *testing.T) {
	t.Parallel()
	url, _ := oldDatabase(t, revision7)
	app := userOfProcedures(t, url)
	mustMigrate(t, newUser(t, url, migratorGrant))
	mustMigrate(t, app)
	warnings := openStore(t, app).wantNoCounts()
	if len(warnings) != 1 || !strings.Contains((<-warnings).Text, "EXECUTE") {
		t.Error("want one warning that names the privilege")
	}
}

// A copy would otherwise lack the keys that other users have counted.
func TestListOfTalliesNeedsItsPrivilege(t *testing.T) {
	t.Parallel()
	s := openStore(t, newUser(t, newDatabase(t, server.For(t)), "SELECT ON simba_version", "EXECUTE ON *"))
	if _, err := s.ListTallies(s.Ctx, ""); !errors.Is(err, ErrPrivilege) || errors.Is(err, backend.ErrNoCounts) {
		t.Errorf("got %v, want only ErrPrivilege", err)
	}
}
