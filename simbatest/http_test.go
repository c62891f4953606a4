package simbatest_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"slices"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"pgregory.net/rapid"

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

// postError returns the error of a request.
func postError(ctx context.Context, transport http.RoundTripper, url string) error {
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, url, nil)
	if err != nil {
		return err
	}
	response, err := (&http.Client{Transport: transport}).Do(request)
	if err != nil {
		return err
	}
	return response.Body.Close()
}

func TestRoundTripperReturnsTheCauseLikeNetHTTP(t *testing.T) {
	cause := errors.New("handover")
	matches := func(transport http.RoundTripper, url string) [2]bool {
		ctx, cancel := context.WithCancelCause(context.Background())
		cancel(cause)
		err := postError(ctx, transport, url)
		return [2]bool{errors.Is(err, cause), errors.Is(err, context.Canceled)}
	}
	server := httptest.NewServer(http.NotFoundHandler())
	defer server.Close()
	want := matches(server.Client().Transport, server.URL)
	synctest.Test(t, func(t *testing.T) {
		transport := simbatest.RoundTripper(simbatest.New(t).Start("a"), http.NotFoundHandler())
		if got := matches(transport, "http://bank.test/"); got != want {
			t.Errorf("the error matches the cause and Canceled: got %v, want %v", got, want)
		}
	})
}

// breakingError returns the error of net/http for a server that resets or closes its socket.
func breakingError(t *testing.T, resets bool) error {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		conn, _, err := http.NewResponseController(w).Hijack()
		if err != nil {
			t.Error(err)
			return
		}
		defer conn.Close()
		if resets {
			conn.(*net.TCPConn).SetLinger(0)
		}
	}))
	defer server.Close()
	return postError(t.Context(), server.Client().Transport, server.URL)
}

func TestLostAnswerOfRoundTripperLooksLikeABrokenSocket(t *testing.T) {
	var lost error
	simbatest.Check(t, func(*rapid.T) simbatest.Spec {
		return simbatest.Spec{
			Start: func(ctx context.Context, p *simbatest.Process) error {
				err := postError(ctx, simbatest.RoundTripper(p, http.NotFoundHandler()), "http://bank.test/")
				if errors.Is(err, simbatest.ErrLostAnswer) {
					lost = err
				}
				return nil
			},
			Always:    func() error { return nil },
			Faults:    []simbatest.Fault{simbatest.LostAnswer},
			Processes: 1,
		}
	})
	afterReset, afterClose := breakingError(t, true), breakingError(t, false)
	for name, matches := range map[string]func(error) bool{
		"OpError":          func(err error) bool { return errors.As(err, new(*net.OpError)) },
		"SyscallError":     func(err error) bool { return errors.As(err, new(*os.SyscallError)) },
		"EOF":              func(err error) bool { return errors.Is(err, io.EOF) },
		"ErrUnexpectedEOF": func(err error) bool { return errors.Is(err, io.ErrUnexpectedEOF) },
		"Timeout":          os.IsTimeout,
		"Errno":            func(err error) bool { return errors.As(err, new(syscall.Errno)) },
	} {
		if got, want := matches(lost), matches(afterReset) || matches(afterClose); got != want {
			t.Errorf("%s: got %t for %v, want %t as for %v or %v", name, got, lost, want, afterReset, afterClose)
		}
	}
}
