package outside

import (
	"testing"

	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/backend/backendtest"
	"github.com/simba-go/simba/examples/messagestore"
)

func TestConformance(t *testing.T) {
	backendtest.Run(t, backendtest.Config{
		NoQueues: true,
		Open: func(tb testing.TB) backendtest.Store {
			store := messagestore.New()
			connect := func(tb testing.TB) backend.Driver { return backendtest.FromActor(tb, store.Behavior()) }
			return backendtest.Store{Driver: connect(tb), Peer: connect}
		},
	})
}
