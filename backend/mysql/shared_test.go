package mysql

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
		url := newDatabase(t, db)
		return drivertest.Subject{
			Addr: db.Addr, ErrClosed: ErrClosed, Sweep: 500,
			Open: func(ctx context.Context, addr string) (drivertest.Store, error) {
				return Open(ctx, strings.Replace(url, db.Addr, addr, 1))
			},
			ClockAhead: func(name string, use func() uint64) uint64 {
				token := 2 * use()
				connect(t, url).MustExec("REPLACE INTO simba_lease (name, released, token) VALUES (?, TRUE, ?)", name, token)
				return token
			},
		}
	})
}
