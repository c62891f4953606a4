package outside

import (
	"testing"

	"github.com/simba-go/simba/backend/backendtest"
	"github.com/simba-go/simba/examples/messagestore"
)

func TestConformance(t *testing.T) {
	backendtest.Run(t, backendtest.Config{
		NoQueues: true,
		Open: func(tb testing.TB) backendtest.Store {
			return backendtest.Store{Driver: backendtest.FromActor(tb, messagestore.New())}
		},
	})
}
