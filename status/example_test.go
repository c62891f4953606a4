package status_test

import (
	"context"
	"fmt"
	"log"
	"net/http"
	"net/http/httptest"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/backend/memory"
	"github.com/simba-go/simba/status"
)

// A service serves the page and the probes beside its own handlers.
func Example() {
	ctx := context.Background()
	client, err := simba.Open(ctx, memory.New())
	if err != nil {
		log.Fatal(err)
	}
	defer client.Close(ctx)

	mux := http.NewServeMux()
	mux.Handle("/leases", status.Page(client)) // for people; /leases?format=json for programs
	mux.Handle("/livez", status.Live(client))
	mux.Handle("/readyz", status.Ready(client))

	// Usually http.ListenAndServe("127.0.0.1:8080", mux)
	for _, path := range []string{"/leases", "/livez", "/readyz"} {
		w := httptest.NewRecorder()
		mux.ServeHTTP(w, httptest.NewRequest(http.MethodGet, path, nil))
		fmt.Println(path, w.Code)
	}
	// Output:
	// /leases 200
	// /livez 200
	// /readyz 200
}

// With this liveness probe, Kubernetes restarts a process in which a function has outlasted its term.
func ExampleNotHung() {
	ctx := context.Background()
	client, err := simba.Open(ctx, memory.New())
	if err != nil {
		log.Fatal(err)
	}
	defer client.Close(ctx)

	w := httptest.NewRecorder()
	status.NotHung(client).ServeHTTP(w, httptest.NewRequest("GET", "/livez", nil))
	fmt.Print(w.Code, " ", w.Body)
	// Output: 200 ok
}
