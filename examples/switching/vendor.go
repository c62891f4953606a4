package switching

import (
	"context"
	"log"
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
	wait, cancel := context.WithTimeout(r.Context(), 2*time.Second)
	defer cancel()
	permit, err := s.client.Semaphore("vendor", 100).Unordered().Acquire(wait)
	if err != nil {
		http.Error(w, "try again later", http.StatusServiceUnavailable)
		return
	}
	defer func() { go permit.Release(wait) }() // the answer need not wait for the store

	ctx, stop := context.WithCancel(permit.Context())
	defer stop()
	context.AfterFunc(r.Context(), stop) // the work ends with the request too
	if err := s.askVendor(ctx, w); err != nil {
		log.Print(err)
		http.Error(w, "the vendor has failed", http.StatusBadGateway)
	}
}
