package kubernetes_test

import (
	"net/http"
	"net/http/httptest"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/simba-go/simba/backend/kubernetes"
	"github.com/simba-go/simba/internal/testkit/testseed"
)

// unevenServer answers after 10 to 600 ms, whatever its load is.
type unevenServer struct {
	api *apiServer

	mu     sync.Mutex
	random testseed.Rand
}

func (s *unevenServer) wait() {
	s.mu.Lock()
	delay := 10*time.Millisecond + s.random.Duration(590*time.Millisecond)
	s.mu.Unlock()
	time.Sleep(delay)
}

func (s *unevenServer) RoundTrip(r *http.Request) (*http.Response, error) {
	s.wait()
	w := httptest.NewRecorder()
	s.api.ServeHTTP(w, r)
	return w.Result(), nil
}

// timeOfBurst returns how long the callers of a full batch need for 40 calls each.
func timeOfBurst(call func()) time.Duration {
	began := time.Now()
	var callers sync.WaitGroup
	for range 128 {
		callers.Go(func() {
			for range 40 {
				call()
			}
		})
	}
	callers.Wait()
	return time.Since(began)
}

func TestUnevenAnswersDoNotHoldABurstBack(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := &unevenServer{api: newAPIServer(), random: testseed.New(t.Name())}
		kv := openRecords(t, kubernetes.Options{
			Namespace: "test", Server: "http://127.0.0.1:1", Client: &http.Client{Transport: s},
		})
		unlimited := timeOfBurst(s.wait)
		took := timeOfBurst(func() {
			if _, err := kv.Get(t.Context(), "lease/a"); err != nil {
				t.Error(err)
			}
		})
		if took > unlimited*13/10 {
			t.Errorf("the burst took %v of virtual time, and %v without a window", took, unlimited)
		}
	})
}
