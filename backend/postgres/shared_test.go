package postgres

import (
	"context"
	"strings"
	"testing"

	"github.com/simba-go/simba/backend/internal/drivertest"
)

func TestShared(t *testing.T) {
	t.Parallel()
	drivertest.RunShared(t, func(t *testing.T) drivertest.Subject {
		db := server.For(t)
		url, options := newSchema(t, db)
		return drivertest.Subject{
			Addr: db.Addr, ErrClosed: ErrClosed, Sweep: 2000,
			Open: func(ctx context.Context, addr string) (drivertest.Store, error) {
				return Open(ctx, strings.Replace(url, db.Addr, addr, 1))
			},
			ClockAhead: func(name string, use func() uint64) uint64 {
				token := 2 * use()
				connect(t, db).MustExec("UPDATE "+options.Schema+".lease SET token = $1 WHERE name = $2", int64(token), name)
				return token
			},
		}
	})
}
