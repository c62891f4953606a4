package sqlite

import (
	"fmt"
	"os"
	"time"
)

// While a reader such as a backup keeps its snapshot, no checkpoint can finish, and the file -wal
// grows. SQLite would try again after each commit, and each attempt sorts the index of the whole
// file. So a connection then makes rare attempts itself. The file grows by about 41 kB for each
// key that is completed alone.
const (
	// checkpointPages is the size of -wal at which SQLite makes a checkpoint by default.
	checkpointPages = 1000
	// usualWAL is the size in bytes to which -wal shrinks, and above which a reader may block it.
	usualWAL = 16 << 20
	// An attempt is followed by a pause of checkpointPause, or checkpointRest times its duration.
	checkpointPause = time.Second
	checkpointRest  = 50
)

// paceCheckpoints follows a commit to the database at path. After an error it tries again later,
// because the commit has succeeded.
func (c *conn) paceCheckpoints(path string) {
	began := time.Now()
	if began.Before(c.nextCheckpoint) {
		return
	}
	blocked := false
	if info, err := os.Stat(path + "-wal"); err == nil && info.Size() > usualWAL {
		_ = c.run(fmt.Sprint("PRAGMA journal_size_limit = ", usualWAL))
		_ = c.query(func(r row) { blocked = r.number(1)-r.number(2) > checkpointPages }, "PRAGMA wal_checkpoint")
	}
	if blocked != c.checkpointsBlocked {
		pages := checkpointPages
		if blocked {
			pages = 0 // never
		}
		if c.run(fmt.Sprint("PRAGMA wal_autocheckpoint = ", pages)) == nil {
			c.checkpointsBlocked = blocked
		}
	}
	c.nextCheckpoint = time.Now().Add(max(checkpointPause, checkpointRest*time.Since(began)))
}
