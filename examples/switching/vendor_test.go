package switching

import (
	"context"
	"fmt"
	"maps"
	"net/http"
	"net/http/httptest"
	"testing"
	"testing/synctest"
	"time"

	"github.com/simba-go/simba/simbatest"
)

func TestVendorGetsAHundredCallsAtATime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		slowVendor := func(ctx context.Context, _ http.ResponseWriter) error {
			time.Sleep(3 * time.Second) // longer than a request waits
			return ctx.Err()
		}
		cluster := simbatest.NewCluster(t, nil)
		var shops []*shop
		for i := range 3 {
			shops = append(shops, &shop{client: cluster.Start(fmt.Sprint("web-", i)).Client, askVendor: slowVendor})
		}
		for range 2 { // the second wave needs the permits of the first
			codes := make(chan int)
			for i := range 120 {
				go func() {
					w := httptest.NewRecorder()
					shops[i%len(shops)].handleQuote(w, httptest.NewRequest(http.MethodGet, "/", nil))
					codes <- w.Code
				}()
			}
			got := make(map[int]int)
			for range 120 {
				got[<-codes]++
			}
			if want := map[int]int{http.StatusOK: 100, http.StatusServiceUnavailable: 20}; !maps.Equal(got, want) {
				t.Errorf("got the answers %v, want %v", got, want)
			}
		}
	})
}

func TestPermitEndsWithTheRequest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		web := simbatest.New(t).Start("web")
		s := &shop{client: web.Client, askVendor: func(ctx context.Context, _ http.ResponseWriter) error { return hang(ctx) }}
		request, cancel := context.WithTimeout(t.Context(), 5*time.Second)
		defer cancel()
		go s.handleQuote(httptest.NewRecorder(), httptest.NewRequestWithContext(request, http.MethodGet, "/", nil))
		wantHoldersUntil(t, web, request)
	})
}

func TestAnswerDoesNotWaitForASilentStore(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		web := simbatest.New(t).Start("web")
		s := &shop{client: web.Client, askVendor: func(context.Context, http.ResponseWriter) error {
			web.Disconnect()
			return nil
		}}
		began := time.Now()
		s.handleQuote(httptest.NewRecorder(), httptest.NewRequest(http.MethodGet, "/", nil))
		if took := time.Since(began); took > 0 {
			t.Errorf("the handler has waited for %v, want no wait", took)
		}
	})
}
