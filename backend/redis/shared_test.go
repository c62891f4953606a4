package redis

import (
	"context"
	"slices"
	"strings"
	"testing"

	"github.com/simba-go/simba/backend/internal/drivertest"
	"github.com/simba-go/simba/backend/internal/waitertest"
)

func TestShared(t *testing.T) {
	drivertest.RunShared(t, func(t *testing.T) drivertest.Subject {
		server, ns := shared.For(t), newNamespace()
		s, admin, url := openGranting(t, server, ns), rawClient(t, server), namespaceURL(server, ns)
		return drivertest.Subject{
			Addr: server.Addr, ErrClosed: ErrClosed,
			Open: func(ctx context.Context, addr string) (drivertest.Store, error) {
				return Open(ctx, strings.Replace(url, server.Addr, addr, 1))
			},
			Lose: func(ctx context.Context) (drivertest.Store, error) {
				// The sessions stay, as on a replica that takes over.
				return s.Store, admin.HSet(ctx, s.key("leases"), "#granting", "master_replid:former").Err()
			},
			ClockAhead: func(_ string, use func() uint64) uint64 {
				token := 2 * use()
				if err := admin.HSet(s.Ctx, s.key("leases"), "#last", token).Err(); err != nil {
					t.Fatal(err)
				}
				return max(token, use())
			},
			Records: drivertest.Records{
				MaxEnded: 20,
				Expire:   func(session string) { s.admin("ZADD", s.key("sessions"), 1, session) },
				Waiting:  func(name string) int { return int(admin.ZCard(s.Ctx, s.key("queue:"+name)).Val()) },
				Names: func(prefix string) int {
					names := admin.HKeys(s.Ctx, s.key("leases")).Val()
					return len(slices.DeleteFunc(names, func(name string) bool { return !strings.HasPrefix(name, prefix) }))
				},
			},
		}
	})
}

func TestFreeNameReachesAWaiter(t *testing.T) {
	t.Parallel()
	server, ns := shared.For(t), newNamespace()
	allowGrants(t, rawClient(t, server), ns)
	waitertest.Run(t, namespaceURL(server, ns)+"&max_lease="+waitertest.Lease.String(), server.Addr, Open)
}
