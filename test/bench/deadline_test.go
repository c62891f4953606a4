package main

import (
	"context"
	"maps"
	"testing"
	"testing/synctest"
	"time"
)

// hangsIn returns a library in which one kind of call ignores its context and waits for end.
func hangsIn(kind string, end <-chan struct{}) library {
	call := func(name string) error {
		if time.Sleep(time.Millisecond); name == kind {
			<-end
		}
		return nil
	}
	lock := func(context.Context, string) (func(context.Context) error, error) {
		return func(context.Context) error { return call("unlock") }, call("lock")
	}
	return library{name: kind, open: func(context.Context, options) (client, error) {
		return client{lock, func() error { return call("close") }}, call("open")
	}}
}

func TestHangIsAResult(t *testing.T) {
	for _, kind := range []string{"open", "lock", "unlock", "close"} {
		synctest.Test(t, func(t *testing.T) {
			end := make(chan struct{})
			defer time.Sleep(time.Minute) // the abandoned turns end
			defer close(end)
			c := config{turn: 20 * time.Millisecond, rounds: 2, deadline: time.Minute}
			good, bad := hangsIn("no call", end), hangsIn(kind, end)

			s := &store{libraries: []library{good, bad, good}, calls: uncounted}
			results, err := interleave(t.Context(), c, s, measurements["alone"])
			must(t, err)
			if !maps.Equal(results[1].Figures, figures{hung: 1}) || results[2].Figures[ratio] == 0 {
				t.Errorf("a peer hangs in %s: got %v, want that, and figures for the next peer", kind, results)
			}

			s.libraries = []library{bad, good}
			if _, err := interleave(t.Context(), c, s, measurements["alone"]); !isHang(err) {
				t.Errorf("the first library hangs in %s: got the error %v", kind, err)
			}
		})
	}
}

// With its default TryNextAfter, rueidislock never gets a free name from a server this slow.
func TestRueidislockOnASlowServer(t *testing.T) {
	t.Parallel()
	s := startStore(t, "redis", config{rtt: 40 * time.Millisecond})
	ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
	defer cancel()
	must(t, lockOnce(ctx, openOne(t, library{open: openRueidislock}, s.options()), "free", 0))
}
