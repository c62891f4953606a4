package command

import (
	"io"
	"testing"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/cmd/internal/stores"
)

func TestRefusalByKubernetesIsRetriedOnlyAfterAnOutage(t *testing.T) {
	down, refused := &simba.OpenError{Last: io.EOF}, &simba.OpenError{Last: backend.ErrPermission}
	shouldRetry := retryPolicy(stores.Location{Kind: "kubernetes"})
	for i, attempt := range []struct {
		err  error
		want bool
	}{{refused, false}, {down, true}, {refused, true}, {nil, false}} {
		if got := shouldRetry(attempt.err); got != attempt.want {
			t.Errorf("attempt %d: got %t", i, got)
		}
	}
}
