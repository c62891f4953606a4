package kubernetes_test

import (
	"errors"
	"fmt"
	"net/http"
	"testing"
	"time"

	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/backend/cas"
	"github.com/simba-go/simba/backend/internal/drivertest"
	"github.com/simba-go/simba/backend/kubernetes"
)

func TestWarnsOfManyObjects(t *testing.T) {
	for objects, want := range map[int]backend.Status{4000: "", 5000: backend.Warning} {
		server := newAPIServer()
		for i := range objects {
			server.objects[fmt.Sprint("test/other-", i)] = object{Metadata: objectMeta{Namespace: "test"}}
		}
		address, _ := server.start(t, "127.0.0.1:0")
		store := openStore(t, kubernetes.Options{Namespace: "test", Server: "http://" + address})
		ctx, warnings := drivertest.WarnContext(t)
		c := drivertest.NewClient(t, store)
		session := c.OpenSession(time.Hour)
		outcomes, err := store.Acquire(ctx, session, []string{"a"}, backend.Each)
		if err == nil {
			_, _, err = store.PutNote(ctx, session, drivertest.Won(outcomes)[0], backend.Note{Version: 1, Text: "done"})
		}
		if err != nil || (len(warnings) > 0) != (want != "") {
			t.Errorf("with %d objects: got %v and %d warnings", objects, err, len(warnings))
		}
		if got := drivertest.Statuses(t, store); got["capacity"] != want || got["crash"] != backend.OK || got["failover"] != backend.OK {
			t.Errorf("with %d objects: got %v", objects, got)
		}
	}
}

// The API server counts objects, and goes on with a list, as the store expects.
func TestSizeAndPages(t *testing.T) {
	kv := openRecords(t, startServer(t).newNamespace(t))
	for i := range 5 {
		mustPut(t, kv, fmt.Sprint("due-17/", i), "{}", "")
	}
	if size, err := kv.Size(t.Context()); err != nil || size.Records != 5 {
		t.Errorf("got %+v, %v, want 5 records", size, err)
	}
	first, next, err := kv.ListPage(t.Context(), "due-17/", "", 3)
	if err != nil || len(first) != 3 {
		t.Fatalf("the first page has %d records, %v", len(first), err)
	}
	if second, next, err := kv.ListPage(t.Context(), "due-17/", next, 3); err != nil || len(second) != 2 || next != "" {
		t.Errorf("the second page has %d records and the cursor %q, %v", len(second), next, err)
	}
}

// Only a quota makes the store look for expired records.
func TestQuotaMeansFull(t *testing.T) {
	for message, want := range map[string]bool{
		"exceeded quota: leases, requested: count/leases.coordination.k8s.io=1": true,
		`User "u" cannot create resource "leases"`:                              false,
	} {
		server := newAPIServer()
		server.refuse = func(w http.ResponseWriter, _ *http.Request) bool {
			writeStatus(w, http.StatusForbidden, "Forbidden", "", message)
			return true
		}
		_, err := openSmallServer(t, server).Put(t.Context(), "lease/a", []byte("{}"), "")
		if errors.Is(err, cas.ErrFull) != want || !errors.Is(err, backend.ErrPermission) {
			t.Errorf("got %v, want ErrPermission, and ErrFull: %t", err, want)
		}
	}
}
