package etcd

import (
	"testing"

	"github.com/simba-go/simba/backend/internal/drivertest"
	"github.com/simba-go/simba/internal/testkit/servers"
)

func TestPasswordFile(t *testing.T) {
	t.Parallel()
	server, err := startServer(noSync, "bcrypt-cost: 4")
	servers.Check(t, err)
	defer server.Stop()
	s := openStore(t, Options{User: "root", Password: drivertest.FirstPassword}, server.Addr)
	must(s.client.RoleAdd(s.Ctx, "root"))
	for _, user := range []string{"root", "app"} {
		must(s.client.UserAdd(s.Ctx, user, drivertest.FirstPassword))
		must(s.client.UserGrantRole(s.Ctx, user, "root"))
	}
	must(s.client.AuthEnable(s.Ctx))
	s.Holder("a") // logs in
	drivertest.CheckRotation(t, "etcd://app@"+server.Addr+"?", func() {
		must(s.client.UserChangePassword(s.Ctx, "app", drivertest.SecondPassword))
	})
}
