//go:build unix

package mysql

import (
	"syscall"
	"testing"
	"time"

	"github.com/simba-go/simba/internal/testkit/testseed"
)

// The server process is suspended for longer than the lease.
func TestServerIsSuspended(t *testing.T) {
	t.Parallel()
	db := ownServer(t)
	url := newDatabase(t, db)
	random := testseed.New(t.Name())
	contend(t, func(int) string { return url }, func() {
		for range 2 {
			time.Sleep(random.Duration(500 * time.Millisecond))
			syscall.Kill(db.Pid(), syscall.SIGSTOP)
			time.Sleep(500*time.Millisecond + random.Duration(time.Second))
			syscall.Kill(db.Pid(), syscall.SIGCONT)
		}
	})
}
