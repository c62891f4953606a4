package prometheus_test

import (
	"context"
	"fmt"
	"log/slog"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/backend/memory"
	"github.com/simba-go/simba/metrics/prometheus"
)

func withScrapes(t *testing.T, test func(t *testing.T, c *simba.Client, page func() string)) {
	synctest.Test(t, func(t *testing.T) {
		c, err := simba.Open(t.Context(), memory.New(), simba.WithLogger(slog.New(slog.DiscardHandler)))
		if err != nil {
			t.Fatal(err)
		}
		defer c.Close(t.Context())
		handler, err := prometheus.Handler(c)
		if err != nil {
			t.Fatal(err)
		}
		test(t, c, func() string {
			synctest.Wait()
			w := httptest.NewRecorder()
			handler.ServeHTTP(w, httptest.NewRequest("GET", "/", nil))
			return w.Body.String()
		})
	})
}

func TestShortJobsShareASeries(t *testing.T) {
	withScrapes(t, func(t *testing.T, c *simba.Client, page func() string) {
		for i := range 1500 {
			c.Lead(t.Context(), fmt.Sprint("job-", i), func(context.Context, *simba.Term) error { return nil })
		}
		lasting, _ := c.Elect("billing", simba.Listener{})
		page()
		lasting.Stop(t.Context())
		text := page()
		if n := strings.Count(text, `simba_name="job-`); n > 1000 {
			t.Errorf("%d series of finished jobs, want at most 1000", n)
		}
		for _, want := range []string{`simba_name="other"`, `simba_name="billing"`} {
			if !strings.Contains(text, want) {
				t.Errorf("no series with %s", want)
			}
		}
	})
}

func TestLeaderLeadsBesideWaitingElections(t *testing.T) {
	withScrapes(t, func(t *testing.T, c *simba.Client, page func() string) {
		for range 20 {
			c.Elect("billing", simba.Listener{})
			if text := page(); !strings.Contains(text, `leader_election_master_status{name="billing"} 1`) {
				t.Fatalf("the leader does not lead:\n%s", text)
			}
		}
	})
}
