package redis

import (
	"testing"

	"github.com/simba-go/simba/backend/internal/drivertest"
	"github.com/simba-go/simba/internal/testkit/servers"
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

// The store finds out by itself that the URL of one node leads to a cluster.
func (c *cluster) passwordFile(t *testing.T) {
	onEachNode := func(command ...any) {
		for _, node := range c.nodes {
			if err := rawClient(t, node).Do(t.Context(), command...).Err(); err != nil {
				t.Fatal(err)
			}
		}
	}
	oneNode := "redis://rotated@" + c.nodes[0].Addr + "?"
	for _, url := range []string{oneNode, oneNode + "addr=" + c.nodes[1].Addr + "&"} {
		namespace := newNamespace()
		allowGrants(t, c, namespace)
		onEachNode("ACL", "SETUSER", "rotated", "reset", "on", "~*", "&*", "+@all", ">"+drivertest.FirstPassword)
		drivertest.CheckRotation(t, url+"namespace="+namespace+"&", func() {
			onEachNode("ACL", "SETUSER", "rotated", "resetpass", ">"+drivertest.SecondPassword)
			onEachNode("CLIENT", "KILL", "USER", "rotated")
		})
	}
}
