// Webhook handles each event once, whichever replica it reaches, and gives a repeated request the
// first answer. It is the program of docs/recipes/webhooks.md.
package main

import (
	"context"
	"crypto/rand"
	"errors"
	"flag"
	"fmt"
	"log"
	"net/http"
	"os"
	"os/signal"
	"syscall"
	"time"

	"github.com/simba-go/simba"
	_ "github.com/simba-go/simba/backend/postgres"
	"github.com/simba-go/simba/backend/registry"
	_ "github.com/simba-go/simba/backend/sqlite"
)

func main() {
	address := flag.String("http", "127.0.0.1:8080", "the address to listen on")
	flag.Parse()
	if err := run(*address); err != nil {
		log.Fatal(err)
	}
}

func run(address string) error {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	store, err := registry.Open(ctx, os.Getenv("SIMBA_STORE"))
	if err != nil {
		return err
	}
	defer store.Close()
	client, err := simba.Open(ctx, store, simba.WithEnvironment())
	if err != nil {
		return err
	}
	defer client.Close(ctx)

	server := &http.Server{Addr: address, Handler: handler(client, book), ReadHeaderTimeout: 10 * time.Second}
	failed := make(chan error, 1)
	go func() { failed <- server.ListenAndServe() }()
	select {
	case err := <-failed:
		return err
	case <-ctx.Done():
		return server.Shutdown(context.Background()) // answers the current requests before Close
	}
}

// A bookFunc does the work for an event, and returns the answer for its sender.
type bookFunc func(ctx context.Context, event string) (receipt string, err error)

func book(_ context.Context, event string) (string, error) {
	fmt.Println("booked", event)
	return "receipt " + rand.Text()[:8], nil
}

func handler(client *simba.Client, book bookFunc) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		event := r.Header.Get("Idempotency-Key")
		if event == "" || len(event) > 255 {
			http.Error(w, "want an Idempotency-Key of 1 to 255 bytes", http.StatusBadRequest)
			return
		}
		ctx, cancel := context.WithCancel(r.Context())
		defer cancel()
		time.AfterFunc(5*time.Second, cancel) // ends a wait, while a run has its Drain
		options := simba.OnceOptions{Keep: 72 * time.Hour, Drain: 15 * time.Second}
		result, err := client.OnceValue(ctx, "payments", event, options,
			func(ctx context.Context, _ *simba.Term) (string, error) {
				return book(ctx, event)
			})
		_, inProgress := errors.AsType[*simba.HeldError](err)
		switch {
		case err == nil, errors.Is(err, simba.ErrNoResult):
			fmt.Fprintln(w, result.Value)
		case errors.Is(err, simba.ErrUnknownOutcome): // booked, but perhaps not recorded
			fmt.Fprintln(w, result.Value)
		case inProgress:
			http.Error(w, "the first request still runs", http.StatusConflict)
		default:
			log.Print(err)
			http.Error(w, "try again later", http.StatusServiceUnavailable)
		}
	}
}
