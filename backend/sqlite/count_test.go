package sqlite

import (
	"fmt"
	"testing"
	"time"

	"github.com/simba-go/simba/backend"
)

// hourly returns a count for a key that has a burst of 5, and regains one call an hour.
func hourly(key string, calls int64) backend.Count {
	return backend.Count{Key: key, Calls: calls, Size: 1, Step: time.Hour, Burst: 5}
}

func (s *testStore) expectCount(c backend.Count, counted, used int64) {
	s.TB.Helper()
	if got, err := s.Count(s.Ctx, []backend.Count{c}); err != nil || got[0].Counted != counted || got[0].Used != used {
		s.TB.Fatalf("Count(%+v) returned %+v and the error %v, want %d counted and %d used", c, got, err, counted, used)
	}
}

func TestRefusalsAndReadsTakeNoLock(t *testing.T) {
	s := newStore(t, systemEnvironment())
	s.expectCount(hourly("key", 5), 5, 5)
	writer := s.rawConn()
	writer.mustRun(t, "BEGIN IMMEDIATE")
	defer writer.mustRun(t, "ROLLBACK")
	s.expectCount(hourly("key", 1), 0, 5)
	s.expectCount(hourly("key", 0), 0, 5)
	s.expectCount(hourly("new", -1), 0, 0)
}

func TestOnlyLastingCountsWaitForTheDisk(t *testing.T) {
	s := newStore(t, systemEnvironment())
	for _, c := range []backend.Count{hourly("quota", 1), {Key: "brief", Calls: 1, Size: 1, Step: time.Second, Burst: 1}} {
		s.expectCount(c, 1, 1)
		const full = 2
		if got := s.writer.conn.queryNumber(t, "PRAGMA synchronous"); (got == full) != (c.Key == "quota") {
			t.Errorf("the key %s was written with synchronous = %d", c.Key, got)
		}
	}
}

// The clock of sessions begins again after a restart of the machine. A tally does not.
func TestTallySurvivesRestartOfMachine(t *testing.T) {
	before, after := &testClock{}, &testClock{}
	before.advance(100 * time.Hour)
	s := newStore(t, before.environment())
	s.expectCount(hourly("key", 5), 5, 5)
	before.advance(2 * time.Hour)
	env := after.environment()
	env.wall = before.wall
	openStore(t, s.path, env).expectCount(hourly("key", 0), 0, 3)
}

func TestClockThatIsSetBackBlocksNoKey(t *testing.T) {
	c := &testClock{}
	s := newStore(t, c.environment())
	s.expectCount(hourly("key", 5), 5, 5)
	c.advance(-24 * time.Hour)
	s.expectCount(hourly("key", 0), 0, 5)
	c.advance(time.Hour)
	s.expectCount(hourly("key", 2), 1, 5)
}

func TestSweepRemovesForgottenTallies(t *testing.T) {
	c := &testClock{}
	s := newStore(t, c.environment())
	var counts []backend.Count
	for i := range backend.MaxBatch {
		counts = append(counts, hourly(fmt.Sprintf("key %04d", i), 1))
	}
	if _, err := s.Count(s.Ctx, counts); err != nil {
		t.Fatal(err)
	}
	s.expectCount(hourly("one more", 1), 1, 1)
	s.expectCount(hourly("stays", 2), 2, 2)
	c.advance(time.Hour)
	raw := s.rawConn()
	for _, want := range []int64{2, 1} {
		more, err := s.SweepNotes(s.Ctx)
		if left := raw.queryNumber(t, `SELECT count(*) FROM tallies`); err != nil || left != want || more != (want == 2) {
			t.Fatalf("SweepNotes returned %t, %v and left %d keys, want %d", more, err, left, want)
		}
	}
	s.expectCount(hourly("stays", 0), 0, 1)
}

// A file of v0.18 works without counts, and an open store counts as soon as it is migrated.
func TestCountsInUnmigratedFile(t *testing.T) {
	c := &testClock{}
	path := newStore(t, c.environment()).path
	raw := testConn(t, path)
	raw.mustRun(t, toRevision2...)
	s := openStore(t, path, c.environment())
	_, err := s.Count(s.Ctx, []backend.Count{hourly("key", 1)})
	s.expectErr(err, backend.ErrNoCounts)
	_, err = s.ListTallies(s.Ctx, "")
	s.expectErr(err, backend.ErrNoCounts)
	s.WantFinding("limits", backend.Warning)

	s.mustWrite(s.OpenSession(time.Hour), "a", backend.NoteWrite{Note: backend.Note{Version: 1, Text: "x"}, Lifetime: time.Minute})
	c.advance(time.Minute)
	if _, err := s.SweepNotes(s.Ctx); err != nil || raw.queryNumber(t, `SELECT count(*) FROM notes`) != 0 {
		t.Errorf("SweepNotes returned %v, or has left the note", err)
	}

	wantSteps(t, path, "create the table tallies", "create the index expiring_tallies", "record revision 3")
	s.expectCount(hourly("key", 1), 1, 1)
	if oldest := raw.queryNumber(t, `SELECT oldest_client FROM format`); oldest > 2 {
		t.Errorf("the migrated file needs clients of revision %d", oldest)
	}
}
