//go:build unix

package mysql

import (
	"math/rand/v2"
	"syscall"
	"testing"
	"time"
)

// The server process is suspended for longer than the lease.
func TestServerIsSuspended(t *testing.T) {
	t.Parallel()
	db := ownServer(t)
	url := newDatabase(t, db)
	contend(t, func(int) string { return url }, func() {
		for range 2 {
			time.Sleep(rand.N(500 * time.Millisecond))
			syscall.Kill(db.Pid(), syscall.SIGSTOP)
			time.Sleep(500*time.Millisecond + rand.N(time.Second))
			syscall.Kill(db.Pid(), syscall.SIGCONT)
		}
	})
}
