package main

import (
	"context"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/simba-go/simba/simbatest"
)

func TestLargeAnswersAndReusedKeys(t *testing.T) {
	for size, repeated := range map[int]int{0: 200, 667: 200, 668: 208, 701: 208} {
		synctest.Test(t, func(t *testing.T) {
			receipt := strings.Repeat("x", size)
			h := handler(simbatest.New(t).Start("a").Client, func(context.Context, string) (answer, error) {
				return answer{http.StatusOK, receipt}, nil
			})
			post := func(body string, want int) {
				t.Helper()
				request := httptest.NewRequest(http.MethodPost, "/", strings.NewReader(body))
				request.Header.Set("Idempotency-Key", "evt_1")
				answer := httptest.NewRecorder()
				h(answer, request)
				if answer.Code != want || want == 200 && answer.Body.String() != receipt+"\n" {
					t.Errorf("size %d: got %d %.20q, want %d", size, answer.Code, answer.Body, want)
				}
			}
			post(strings.Repeat("x", 1<<20+1), 400)
			post("pay 10", 200)
			post("pay 10", repeated)
			post("pay 20", 422)
		})
	}
}
