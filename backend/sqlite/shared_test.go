package sqlite

import (
	"context"
	"path/filepath"
	"sync/atomic"
	"testing"
	"time"

	"github.com/simba-go/simba/backend/internal/drivertest"
	"github.com/simba-go/simba/internal/testkit/testtier"
)

func TestShared(t *testing.T) {
	testtier.Race(t)
	drivertest.RunShared(t, func(t *testing.T) drivertest.Subject {
		var ahead atomic.Int64 // years
		path, env := filepath.Join(t.TempDir(), "leases.db"), systemEnvironment()
		env.wall = func() time.Time { return time.Now().AddDate(int(ahead.Load()), 0, 0) }
		return drivertest.Subject{
			ErrClosed: ErrClosed, Sweep: 100,
			Open: func(context.Context, string) (drivertest.Store, error) {
				return openStore(t, path, env), nil
			},
			ClockAhead: func(_ string, use func() uint64) uint64 {
				ahead.Store(1)
				defer ahead.Store(0)
				return use()
			},
			Records: drivertest.Records{
				MaxEnded: 1, // the next new session removes an expired one
				Expire: func(session string) {
					testConn(t, path).mustRun(t, "UPDATE sessions SET deadline = 1 WHERE id = '"+session+"'")
				},
				Waiting: func(name string) int {
					return int(testConn(t, path).queryNumber(t, "SELECT count(*) FROM queue WHERE name = '"+name+"'"))
				},
				Save: func() func() {
					copied := filepath.Join(t.TempDir(), "copy.db")
					testConn(t, path).mustRun(t, "VACUUM INTO '"+copied+"'")
					return func() { path = copied }
				},
			},
		}
	})
}
