package redis

import (
	"testing"

	"github.com/simba-go/simba/backend/internal/drivertest"
	"github.com/simba-go/simba/internal/servers"
)

func TestPasswordFile(t *testing.T) {
	t.Parallel()
	server := startServer(t)
	sentinel, err := servers.RedisSentinel(server)
	servers.Check(t, err)
	t.Cleanup(func() { sentinel.Stop() })
	s := openStore(t, server.URL)
	for _, url := range []string{"redis://app@" + server.Addr + "?", sentinel.URL + "&username=app&"} {
		s.admin("ACL", "SETUSER", "app", "reset", "on", "~*", "&*", "+@all", ">"+drivertest.FirstPassword)
		drivertest.CheckRotation(t, url, func() {
			s.admin("ACL", "SETUSER", "app", "resetpass", ">"+drivertest.SecondPassword)
			s.admin("CLIENT", "KILL", "USER", "app")
		})
	}
}
