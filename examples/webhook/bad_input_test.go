package main

import (
	"context"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/simba-go/simba/examples/internal/badinput"
	"github.com/simba-go/simba/simbatest"
)

func TestBadEventBlocksNoOther(t *testing.T) {
	badinput.Test(t, func(t *testing.T, bad func() error) {
		h := handler(simbatest.New(t).Start("a").Client, func(_ context.Context, event string) (answer, error) {
			if event == "bad" {
				return answer{}, bad()
			}
			return answer{http.StatusOK, "receipt"}, nil
		})
		post := func(event string) int {
			request := httptest.NewRequest(http.MethodPost, "/", nil)
			request.Header.Set("Idempotency-Key", event)
			answer := httptest.NewRecorder()
			h(answer, request)
			return answer.Code
		}
		go post("bad")
		time.Sleep(time.Minute)
		want := http.StatusServiceUnavailable
		if strings.HasSuffix(t.Name(), "hangs") {
			want = http.StatusConflict
		}
		if again, other := post("bad"), post("good"); again != want || other != http.StatusOK {
			t.Errorf("a copy gets %d and a different event %d, want %d and 200", again, other, want)
		}
	})
}
