package switching

import (
	"context"
	"net/http"
	"time"

	"github.com/simba-go/simba"
)

// shop has the request handler of docs/semaphores.md.
type shop struct {
	client    *simba.Client
	askVendor func(ctx context.Context, w http.ResponseWriter) error
}

func (s *shop) handleQuote(w http.ResponseWriter, r *http.Request) {
	ctx := simba.WaitAtMost(r.Context(), 2*time.Second)
	err := s.client.Semaphore("vendor", 100).Unordered().WithPermit(ctx, func(ctx context.Context, _ int, _ *simba.Term) error {
		return s.askVendor(ctx, w)
	})
	writeError(w, err)
}
