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

const mailBurst = 2

type relay struct {
	mail *simba.Limiter
	send http.HandlerFunc
}

func (s *relay) handleMail(w http.ResponseWriter, r *http.Request) {
	seconds := func(d time.Duration) string { return fmt.Sprint(int64((d + time.Second - 1) / time.Second)) }
	quota, err := s.mail.AllowN(r.Context(), r.FormValue("sender"), 1)
	limited, isLimited := errors.AsType[*simba.RateError](err)
	if err != nil && !isLimited {
		http.Error(w, "try again later", http.StatusServiceUnavailable)
		return
	}
	w.Header().Set("X-RateLimit-Limit", fmt.Sprint(mailBurst))
	w.Header().Set("X-RateLimit-Remaining", fmt.Sprint(quota.Remaining))
	w.Header().Set("X-RateLimit-Reset", seconds(quota.ResetAfter))
	if isLimited {
		w.Header().Set("Retry-After", seconds(limited.RetryAfter))
		http.Error(w, "too many mails", http.StatusTooManyRequests)
		return
	}
	s.send(w, r)
}

// A handler answers 429 for a sender that is over its rate, and 503 if the store fails.
func ExampleLimiter_AllowN() {
	ctx := context.Background()
	client, err := simba.Connect(ctx, "memory:")
	if err != nil {
		log.Fatal(err)
	}
	defer client.Close(ctx)

	s := &relay{mail: client.Limiter("mail", 1, time.Hour, mailBurst), send: func(http.ResponseWriter, *http.Request) {}}
	for range 3 {
		answer := httptest.NewRecorder()
		s.handleMail(answer, httptest.NewRequest("POST", "/mail?sender=alice", nil))
		fmt.Println(answer.Code, "with", answer.Header().Get("X-RateLimit-Remaining"), "left")
	}
	// Output:
	// 200 with 1 left
	// 200 with 0 left
	// 429 with 0 left
}

type site struct {
	logins      *simba.Limiter
	hasPassword func(user, password string) bool
}

func (s *site) handleLogin(w http.ResponseWriter, r *http.Request) {
	ctx, user := r.Context(), r.FormValue("user")
	switch err := s.logins.Allow(ctx, user); {
	case errors.Is(err, simba.ErrRateLimited):
		http.Error(w, "too many attempts", http.StatusTooManyRequests)
	case err != nil:
		http.Error(w, "try again later", http.StatusServiceUnavailable)
	case !s.hasPassword(user, r.FormValue("password")):
		http.Error(w, "wrong password", http.StatusUnauthorized)
	default:
		if err := s.logins.Reset(ctx, user); err != nil {
			log.Print(err) // the attempt may stay counted
		}
		fmt.Fprintln(w, "welcome")
	}
}

// A login counts only the failures since the last success.
func ExampleLimiter_Reset() {
	ctx := context.Background()
	client, err := simba.Connect(ctx, "memory:")
	if err != nil {
		log.Fatal(err)
	}
	defer client.Close(ctx)

	s := &site{client.Limiter("logins", 2, time.Hour, 2), func(_, password string) bool { return password == "right" }}
	for _, password := range []string{"wrong", "right", "wrong", "wrong", "right"} {
		answer := httptest.NewRecorder()
		s.handleLogin(answer, httptest.NewRequest("POST", "/login?user=alice&password="+password, nil))
		fmt.Println(answer.Code)
	}
	// Output:
	// 401
	// 200
	// 401
	// 401
	// 429
}

// A call must pass two limits, and the first does not count it if the second refuses.
func ExampleLimiter_Refund() {
	ctx := context.Background()
	client, err := simba.Connect(ctx, "memory:")
	if err != nil {
		log.Fatal(err)
	}
	defer client.Close(ctx)

	daily, hourly := client.Limiter("maps", 30, 24*time.Hour, 30), client.Limiter("maps", 3, time.Hour, 3)
	for range 5 {
		if daily.Allow(ctx, "alice") == nil && hourly.Allow(ctx, "alice") != nil {
			if err := daily.Refund(ctx, "alice", 1); err != nil {
				log.Print(err)
			}
		}
	}
	quota, err := daily.AllowN(ctx, "alice", 0)
	fmt.Println(quota.Remaining, err)
	// Output: 27 <nil>
}

// A vendor limits the words that it translates in a second.
func ExampleLimiter_WaitN() {
	ctx := context.Background()
	client, err := simba.Connect(ctx, "memory:")
	if err != nil {
		log.Fatal(err)
	}
	defer client.Close(ctx)

	vendor := client.Limiter("words", 10_000, time.Second, 500)
	for _, words := range []int{400, 300} {
		if err := vendor.WaitN(ctx, "", words); err != nil {
			log.Fatal(err)
		}
		fmt.Println("translating", words, "words")
	}
	// Output:
	// translating 400 words
	// translating 300 words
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

// One call counts, or the error says when to retry.
func ExampleLimiter_Allow() {
	ctx := context.Background()
	client, err := simba.Connect(ctx, "memory:")
	if err != nil {
		log.Fatal(err)
	}
	defer client.Close(ctx)

	exports := client.Limiter("exports", 1, time.Hour, 1)
	fmt.Println(exports.Allow(ctx, "alice"), errors.Is(exports.Allow(ctx, "alice"), simba.ErrRateLimited))
	// Output: <nil> true
}
