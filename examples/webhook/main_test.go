package main

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/simba-go/simba/simbatest"
)

func expectAnswer(t *testing.T, h http.Handler, event, want string) {
	t.Helper()
	request, answer := httptest.NewRequest(http.MethodPost, "/", nil), httptest.NewRecorder()
	request.Header.Set("Idempotency-Key", event)
	h.ServeHTTP(answer, request)
	if got := fmt.Sprint(answer.Code, " ", answer.Body); got != want+"\n" {
		t.Errorf("event %q: got %q, want %q", event, got, want)
	}
}

func TestRepeatedRequestsOnTwoReplicas(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var calls atomic.Int64
		slowBook := func(ctx context.Context, _ string) (answer, error) {
			call := calls.Add(1)
			if call == 1 {
				return answer{}, errors.New("the bank is down")
			}
			time.Sleep(10 * time.Second) // longer than a request waits
			return answer{http.StatusOK, fmt.Sprint("receipt ", call)}, ctx.Err()
		}
		cluster := simbatest.New(t)
		a, b := handler(cluster.Start("a").Client, slowBook), handler(cluster.Start("b").Client, slowBook)

		expectAnswer(t, a, "", "400 want an Idempotency-Key of 1 to 255 bytes")
		expectAnswer(t, a, "evt_1", "503 try again later")
		go expectAnswer(t, a, "evt_1", "200 receipt 2")
		time.Sleep(time.Second)
		expectAnswer(t, b, "evt_1", "409 the first request still runs")
		expectAnswer(t, b, "evt_1", "200 receipt 2")
		expectAnswer(t, b, "evt_2", "200 receipt 3")
		expectAnswer(t, a, "evt_2", "200 receipt 3")
	})
}

func TestWorkWithoutRecordIsAnswered(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := simbatest.New(t).Start("a")
		defer p.Reconnect()
		h := handler(p.Client, func(context.Context, string) (answer, error) {
			p.Disconnect()
			return answer{http.StatusOK, "receipt 1"}, nil
		})
		expectAnswer(t, h, "evt_1", "200 receipt 1")
		expectAnswer(t, h, "evt_2", "503 try again later")
	})
}

func TestRefusalIsFinal(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		calls := 0
		h := handler(simbatest.New(t).Start("a").Client, func(ctx context.Context, event string) (answer, error) {
			calls++
			return book(ctx, event)
		})
		for range 3 {
			expectAnswer(t, h, "declined_1", "402 the card was declined")
		}
		if calls != 1 {
			t.Errorf("the card was tried %d times", calls)
		}
	})
}
