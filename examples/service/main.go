// Service relays an outbox on one of the replicas that use the store in SIMBA_STORE, while the
// others stand by. All replicas serve requests, even while that store is down. It is the program of
// docs/elections.md, and examples/deploy/shop.yaml runs it in Kubernetes.
//
// It adds CrashBackoff, in case a message kills its process, and WithAwaitStore, in case the store
// is down at the start. Run it in two terminals: only the first prints "active with token". Press
// Ctrl-C there, and the second continues with a greater token.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"log"
	"net"
	"net/http"
	"os"
	"os/signal"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/simba-go/simba"
	_ "github.com/simba-go/simba/backend/postgres"
	_ "github.com/simba-go/simba/backend/sqlite"
	"github.com/simba-go/simba/status"
)

func main() {
	address := flag.String("http", "127.0.0.1:0", "the address of the service and the probes")
	pageAddress := flag.String("status", "127.0.0.1:0", "the address of the status page, which has no login")
	flag.Parse()
	if err := run(*address, *pageAddress); err != nil && !errors.Is(err, context.Canceled) {
		log.Fatal(err)
	}
}

func run(address, pageAddress string) error {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	listener, err := net.Listen("tcp", address)
	if err != nil {
		return err
	}
	pageListener, err := net.Listen("tcp", pageAddress)
	if err != nil {
		return err
	}
	var routes atomic.Pointer[http.ServeMux]
	routes.Store(routesWhileConnecting())
	// The server runs until the process exits, so that the probes answer during Close.
	go http.Serve(listener, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		routes.Load().ServeHTTP(w, r)
	}))
	fmt.Printf("serving at http://%s\n", listener.Addr())

	client, err := simba.Connect(ctx, os.Getenv("SIMBA_STORE"),
		simba.WithMigration(), simba.WithAwaitStore(), simba.WithEnvironment())
	if err != nil {
		return err
	}
	defer client.Close(ctx)

	_, err = client.Run("outbox", func(ctx context.Context, t *simba.Term) error {
		return relay(ctx, t)
	}, simba.CrashBackoff())
	if err != nil {
		return err
	}

	mux := serviceRoutes()
	mux.Handle("/livez", status.Live(client))
	mux.Handle("/readyz", status.Ready(client))
	go http.Serve(pageListener, status.Page(client)) // not on the port that the service's users reach
	routes.Store(mux)
	fmt.Printf("status page at http://%s\n", pageListener.Addr())
	<-ctx.Done()
	signal.Reset(os.Interrupt) // a second Ctrl-C does not wait for running work
	return nil
}

// serviceRoutes has the requests that need no lease.
func serviceRoutes() *http.ServeMux {
	mux := http.NewServeMux()
	mux.HandleFunc("/{$}", func(w http.ResponseWriter, _ *http.Request) { fmt.Fprintln(w, "hello") })
	return mux
}

// routesWhileConnecting reports the process as alive, because a restart would not bring the store back.
func routesWhileConnecting() *http.ServeMux {
	mux := serviceRoutes()
	mux.HandleFunc("/livez", func(w http.ResponseWriter, _ *http.Request) { fmt.Fprintln(w, "ok") })
	mux.HandleFunc("/", func(w http.ResponseWriter, _ *http.Request) {
		http.Error(w, "connecting to the store", http.StatusServiceUnavailable)
	})
	return mux
}

// relay runs while this process leads.
//
// Keep the watchdog, or the client renews the lease while a round hangs.
// A message that always fails or hangs stops the relay on each replica in turn.
func relay(ctx context.Context, t *simba.Term) error {
	fmt.Println("active with token", t.Token())
	defer fmt.Println("no longer active")
	for {
		t.Watchdog(time.Minute) // if a round takes longer, a standby takes over
		select {
		case <-time.After(time.Second):
			if err := sendNext(t.Context()); err != nil { // a handover lets this round finish
				return err
			}
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// sendNext is the place for the code that sends the next messages.
var sendNext = func(context.Context) error { return nil }
