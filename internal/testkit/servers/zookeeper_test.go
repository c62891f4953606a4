package servers

import (
	"errors"
	"strings"
	"testing"

	"github.com/simba-go/simba/internal/testkit/testprogram"
	"github.com/simba-go/simba/internal/testkit/testtier"
)

func TestMissingZooKeeperDoesNotBlameJava(t *testing.T) {
	testtier.Long(t)
	t.Setenv(testprogram.PackagesVariable, "zookeeper=0.1") // missing on every machine
	_, err := ZooKeeper()
	if !errors.Is(err, testprogram.ErrMissing) || !strings.HasPrefix(err.Error(), "servers: ZooKeeper: ") {
		t.Errorf("got %v, want an error that says that ZooKeeper is missing", err)
	}
}
