package sqlite

import (
	"fmt"
	"os"
	"testing"
	"time"
)

// Commits do not attempt a checkpoint while a backup blocks it, and -wal shrinks afterwards.
func TestCheckpointsDuringBackup(t *testing.T) {
	s := newStore(t, systemEnvironment())
	s.OpenSession(time.Hour)
	queries := 0
	thresholdAfterCommit := func() int64 {
		s.writer.conn.nextCheckpoint = time.Time{}
		s.OpenSession(time.Hour)
		queries++ // a prepared PRAGMA would repeat its first result
		return s.writer.conn.queryNumber(t, fmt.Sprint("PRAGMA wal_autocheckpoint /* ", queries, " */"))
	}
	backup := s.rawConn()
	backup.mustRun(t, "BEGIN", "SELECT count(*) FROM sessions")
	s.rawConn().mustRun(t, "PRAGMA synchronous = OFF", fmt.Sprintf("CREATE TABLE filler AS SELECT zeroblob(%d)", usualWAL))
	if n := thresholdAfterCommit(); n != 0 {
		t.Errorf("during the backup, SQLite attempts a checkpoint after %d pages", n)
	}
	backup.mustRun(t, "COMMIT")
	if n := thresholdAfterCommit(); n != checkpointPages {
		t.Errorf("after the backup, SQLite attempts a checkpoint after %d pages", n)
	}
	s.OpenSession(time.Hour)
	if info, err := os.Stat(s.path + "-wal"); err != nil || info.Size() > usualWAL {
		t.Errorf("-wal has not shrunk; the error is %v", err)
	}
}
