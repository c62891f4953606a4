package zookeeper

import (
	"errors"
	"testing"

	"github.com/go-zookeeper/zk"

	"github.com/simba-go/simba/backend/internal/drivertest"
)

// An operator changes the password with setAcl -R.
func TestPasswordFile(t *testing.T) {
	t.Parallel()
	address := sharedServer.For(t).Addr
	options := Options{Namespace: newNamespace(), User: "app", Password: drivertest.FirstPassword}
	s := openStore(t, []string{address}, options)
	c := s.rawClient()
	if err := c.AddAuth("digest", []byte("app:"+drivertest.FirstPassword)); err != nil {
		t.Fatal(err)
	}
	var setACL func(path string)
	setACL = func(path string) {
		children, _, _ := c.Children(path)
		for _, child := range children {
			setACL(path + "/" + child)
		}
		_, err := c.SetACL(path, zk.DigestACL(zk.PermAll, "app", drivertest.SecondPassword), -1)
		if err != nil && !errors.Is(err, zk.ErrNoNode) {
			t.Fatal(err)
		}
	}
	drivertest.CheckRotation(t, "zookeeper://app@"+address+options.Namespace+"?", func() { setACL(options.Namespace) })
}
