package switching

import (
	"context"
	"net/http"
	"time"

	"github.com/simba-go/simba"
)

// shop has a request handler with a permit. It waits for at most 2 s, and answers 503 during an
// outage of the store. Unordered is optional: it keeps more permits in use under load.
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
