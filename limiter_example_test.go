package simba_test

import (
	"context"
	"errors"
	"fmt"
	"log"
	"net/http"
	"net/http/httptest"
	"time"

	"github.com/simba-go/simba"
)

// Each sender may send two mails at the same time, and ten in an hour.
func ExampleClient_Limiter() {
	ctx := context.Background()
	client, err := simba.Connect(ctx, "memory:")
	if err != nil {
		log.Fatal(err)
	}
	defer client.Close(ctx)

	mail := client.Limiter("mail", 10, time.Hour, 2)
	for _, sender := range []string{"alice", "alice", "alice", "bob"} {
		err := mail.Allow(ctx, sender)
		if limited, ok := errors.AsType[*simba.RateError](err); ok {
			fmt.Println(sender, "may retry in", limited.RetryAfter.Round(time.Minute))
		} else if err != nil {
			log.Fatal(err) // the store has failed
		} else {
			fmt.Println(sender, "sends")
		}
	}
	// Output:
	// alice sends
	// alice sends
	// alice may retry in 6m0s
	// bob sends
}

type relay struct {
	mail *simba.Limiter
	send http.HandlerFunc
}

func (s *relay) handleMail(w http.ResponseWriter, r *http.Request) {
	err := s.mail.Allow(r.Context(), r.FormValue("sender"))
	if limited, ok := errors.AsType[*simba.RateError](err); ok {
		w.Header().Set("Retry-After", fmt.Sprint(int(limited.RetryAfter/time.Second)+1))
		http.Error(w, "too many mails", http.StatusTooManyRequests)
	} else if err != nil {
		http.Error(w, "try again later", http.StatusServiceUnavailable)
	} else {
		s.send(w, r)
	}
}

// A handler answers 429 for a sender that is over its rate, and 503 if the store fails.
func ExampleLimiter_Allow() {
	ctx := context.Background()
	client, err := simba.Connect(ctx, "memory:")
	if err != nil {
		log.Fatal(err)
	}
	defer client.Close(ctx)

	s := &relay{mail: client.Limiter("mail", 1, time.Hour, 1), send: func(http.ResponseWriter, *http.Request) {}}
	for range 2 {
		answer := httptest.NewRecorder()
		s.handleMail(answer, httptest.NewRequest("POST", "/mail?sender=alice", nil))
		fmt.Println(answer.Code)
	}
	// Output:
	// 200
	// 429
}

// A worker waits for its turn. One key is enough for a limit that all calls share.
func ExampleLimiter_Wait() {
	ctx := context.Background()
	client, err := simba.Connect(ctx, "memory:")
	if err != nil {
		log.Fatal(err)
	}
	defer client.Close(ctx)

	vendor := client.Limiter("vendor", 100, time.Second, 1)
	for page := range 3 {
		if err := vendor.Wait(ctx, ""); err != nil {
			log.Fatal(err)
		}
		fmt.Println("fetching page", page)
	}
	// Output:
	// fetching page 0
	// fetching page 1
	// fetching page 2
}

// While the store fails, each of three replicas allows a third of the rate.
func ExampleLimiter_OrLocal() {
	ctx := context.Background()
	client, err := simba.Connect(ctx, "memory:")
	if err != nil {
		log.Fatal(err)
	}
	defer client.Close(ctx)

	mail := client.Limiter("mail", 30, time.Minute, 6).OrLocal(3)
	fmt.Println(mail.Allow(ctx, "alice"))
	// Output: <nil>
}
