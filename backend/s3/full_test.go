package s3_test

import (
	"errors"
	"fmt"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/backend/cas"
	"github.com/simba-go/simba/backend/internal/drivertest"
	"github.com/simba-go/simba/backend/s3"
	"github.com/simba-go/simba/internal/startup/neterr"
)

// The scenario Full of make matrix runs a real SeaweedFS. The other answers are from the sources of
// MinIO and Ceph.
func TestFullBucket(t *testing.T) {
	for _, c := range []struct {
		server, code string
		status       int
		full         bool
	}{
		{"Ceph", "QuotaExceeded", 403, true},
		{"MinIO", "XMinioAdminBucketQuotaExceeded", 400, true},
		{"MinIO", "XMinioStorageFull", 507, true},
		{"SeaweedFS 30GB 4.18", "InternalError", 500, true},
		{"AmazonS3", "AccessDenied", 403, false},
	} {
		t.Run(c.code, func(t *testing.T) {
			t.Parallel()
			url := serve(t, newServer(), func(w http.ResponseWriter, r *http.Request) bool {
				if r.Method == "PUT" {
					w.Header().Set("Server", c.server)
					writeError(w, c.status, c.code)
				}
				return r.Method == "PUT"
			})
			store, err := s3.Open(drivertest.Context(t), url)
			if err != nil {
				t.Fatal(err)
			}
			defer store.Close()
			_, err = store.Open(drivertest.Context(t), time.Hour, "")
			if errors.Is(err, cas.ErrFull) != c.full || errors.Is(err, backend.ErrPermission) == c.full {
				t.Errorf("got %v", err)
			}
			if neterr.IsUnreachable(err) != (c.status == 500) { // SeaweedFS also answers that while it restarts
				t.Errorf("whether a save waits is wrong for %v", err)
			}
			if got := drivertest.Statuses(t, store); (got["space"] == backend.Problem) != c.full {
				t.Errorf("the findings are %v", got)
			}
		})
	}
}

// A process that starts on a full bucket deletes records only if it knows that conditions hold.
func TestDeletionFromFullBucket(t *testing.T) {
	for _, conditional := range []bool{true, false} {
		t.Run(fmt.Sprint("conditional=", conditional), func(t *testing.T) {
			ctx, server := drivertest.Context(t), newServer()
			if !conditional {
				server.ignored = []string{"DELETE If-Match"}
			}
			var full atomic.Bool
			server.refuse = func(w http.ResponseWriter, r *http.Request) bool {
				switch {
				case !full.Load():
					return false
				case r.Method == "PUT":
					writeError(w, http.StatusForbidden, "QuotaExceeded")
				case conditional && r.Header.Get("If-Match") != "" && strings.Contains(r.URL.Path, "/check/"):
					writeError(w, http.StatusPreconditionFailed, "PreconditionFailed")
				default:
					return false
				}
				return true
			}
			earlier := openKV(t, server)
			old := mustPut(t, earlier, "note/a", `{"n":1}`, "")
			current := mustPut(t, earlier, "note/a", `{"n":2}`, old)
			full.Store(true)
			kv := openKV(t, server)
			for _, version := range []string{old, current} {
				err := kv.Delete(ctx, "note/a", version)
				e, failed := kv.Get(ctx, "note/a")
				if want := conditional && version == current; failed != nil || (err == nil) != want || (e.Version == "") != want {
					t.Errorf("Delete(%s) returned %v, and left %+v, %v", version, err, e, failed)
				}
			}
		})
	}
}
