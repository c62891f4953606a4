package simbatest_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/simba-go/simba/simbatest"
)

// Check fails with this Spec, because each process charges the card.
func ExampleRoundTripper() {
	charges := 0
	bank := http.HandlerFunc(func(http.ResponseWriter, *http.Request) { charges++ })
	_ = simbatest.Spec{
		Start: func(_ context.Context, p *simbatest.Process) error {
			client := http.Client{Transport: simbatest.RoundTripper(p, bank)}
			if response, err := client.Post("http://bank.test/charges", "text/plain", nil); err == nil {
				response.Body.Close()
			}
			return nil
		},
		Always: func() error {
			if charges > 1 {
				return fmt.Errorf("the card was charged %d times", charges)
			}
			return nil
		},
	}
}

func TestRoundTripperFinishesARequestWhoseCallerHasGone(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var served []string
		a := simbatest.New(t).Start("a")
		client := http.Client{Transport: simbatest.RoundTripper(a, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if body, err := io.ReadAll(r.Body); err == nil && r.Context().Err() == nil {
				served = append(served, string(body))
			}
			w.WriteHeader(http.StatusCreated)
		}))}
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		post := func(body string) (*http.Response, error) {
			r, err := http.NewRequestWithContext(ctx, http.MethodPost, "http://bank.test/", strings.NewReader(body))
			if err != nil {
				t.Fatal(err)
			}
			return client.Do(r)
		}
		if response, err := post("in time"); err != nil || response.StatusCode != http.StatusCreated {
			t.Fatalf("got %v, %v, want the status 201", response, err)
		}
		a.Pause()
		time.AfterFunc(2*time.Second, a.Resume)
		for _, body := range []string{"late", "not sent"} {
			if _, err := post(body); !errors.Is(err, context.DeadlineExceeded) {
				t.Errorf("%s: got %v, want the context's error", body, err)
			}
		}
		time.Sleep(time.Minute)
		synctest.Wait()
		if want := []string{"in time", "late"}; !slices.Equal(served, want) {
			t.Errorf("served %q, want %q", served, want)
		}
	})
}
