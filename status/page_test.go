package status_test

import (
	"context"
	"crypto/sha256"
	"encoding/base64"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"html"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/simbatest"
	"github.com/simba-go/simba/status"
)

var pages = flag.String("pages", "", "write the pages of TestPage into this `FOLDER`")

func get(h http.Handler, url string) *httptest.ResponseRecorder {
	w := httptest.NewRecorder()
	h.ServeHTTP(w, httptest.NewRequest(http.MethodGet, url, nil))
	return w
}

var (
	invisible = regexp.MustCompile(`(?s)<(style|script|svg|title)\b.*?</(style|script|svg|title)>`)
	tag       = regexp.MustCompile(`<[^>]*>`)
)

// text returns the words of a page, as a person reads them.
func text(page string) string {
	page = tag.ReplaceAllString(invisible.ReplaceAllString(page, " "), " ")
	return strings.Join(strings.Fields(html.UnescapeString(page)), " ")
}

func expect(t *testing.T, page string, want ...string) {
	t.Helper()
	for _, w := range want {
		if !strings.Contains(text(page), w) {
			t.Errorf("%q is missing in:\n%s", w, text(page))
		}
	}
}

func untilDone(ctx context.Context, _ *simba.Term) error { <-ctx.Done(); return nil }

// startService starts what the process of a service runs.
func startService(p *simbatest.Process) {
	p.Run("invoices", untilDone)
	p.Run("ledger-export", untilDone)
	p.Run("mail-queue", untilDone)
	p.Schedule("exchange-rates", simba.Rate(time.Minute), func(context.Context, *simba.Term) error {
		time.Sleep(340 * time.Millisecond)
		if time.Now().Minute() == 20 {
			return errors.New("rates.example answers 503 Service Unavailable")
		}
		return nil
	})
	p.Schedule("nightly-report", simba.Cron("0 3 * * *", "UTC"), func(context.Context, *simba.Term) error { return nil })
	p.Share("orders", 16, func(ctx context.Context, _ int, t *simba.Term) error { return untilDone(ctx, t) })
}

// TestPage shows what operators see while a leader loses its connection to the store.
func TestPage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		time.Sleep(time.Until(time.Date(2026, time.January, 5, 0, 0, 0, 0, time.UTC)))
		cluster := simbatest.New(t)
		a, b := cluster.Start("billing-1"), cluster.Start("billing-2")
		pageA, pageB := status.Page(a.Client), status.Page(b.Client)
		show := func(name string, h http.Handler, want ...string) {
			t.Helper()
			page := get(h, "/").Body.String()
			if *pages != "" {
				if err := os.WriteFile(filepath.Join(*pages, name+".html"), []byte(page), 0o644); err != nil {
					t.Fatal(err)
				}
			}
			expect(t, page, want...)
		}
		startService(a)
		a.AwaitTerm("mail-queue")
		startService(b)
		time.Sleep(2*time.Hour + 9*time.Minute)
		for _, name := range []string{"refund-4711", "refund-4712"} {
			if _, err := a.Lock(t.Context(), name); err != nil {
				t.Fatal(err)
			}
		}
		cluster.RemoveLease("ledger-export")
		time.Sleep(42500 * time.Millisecond)
		show("leader", pageA, "billing-1",
			"Session valid 12.3 s left Renewals succeed, one every 5 s.", "Leads 4 of 5 Partitions 8 Locks 2",
			"invoices This process 2 h 9 min since 00:00:00",
			"ledger-export billing-2 42 s since 02:09:00 lost: the lease was removed at the store 02:09:0",
			"No job needs attention 2 in all",
			"exchange-rates schedule, led by billing-1 ok succeeded 42 s ago 02:09:00 due in 17 s rate 1m0s",
			"nightly-report schedule, led by billing-1 ok no run has been due yet due in 50 min 17 s 0 3 * * * (UTC)",
			"Group orders 16 partitions, 2 members.", "This process 8", "billing-2 8",
			"refund-4711 42 s", "01:20:00 exchange-rates a run has failed 2 times rates.example answers 503")
		show("follower", pageB, "Session valid", "Leads 1 of 5", "invoices billing-1 2 h 9 min since 00:00:00", "nightly-report schedule, led by billing-1")

		a.Disconnect()
		time.Sleep(8 * time.Second)
		show("expiring", pageA, "Session expiring 3.3 s left The last renewal failed.", "the store did not answer in time",
			"The store does not say who leads elsewhere: it did not answer within a second. The page shows its answer of 02:09:42",
			"invoices This process 2 h 9 min", "billing-2 51 s")
		time.Sleep(20 * time.Second)
		show("lost", pageA, "Session lost This process has no session at the store, so it leads nothing.", "Leads 0 of 5 Partitions 0 Locks 0 Session none",
			"invoices Unknown, last known: billing-1 lost: no renewal succeeded in time 02:09:54",
			"Unknown, last known: billing-2", "Unknown 16")
		show("takeover", pageB, "Session valid", "Leads 5 of 5", "invoices This process 1", "This process 16 0–15")

		a.Reconnect()
		time.Sleep(time.Minute)
		show("back", pageA, "Session valid", "invoices billing-2 1 min 1", "lost: no renewal succeeded in time 02:09:54")
		if err := a.Close(t.Context()); err != nil {
			t.Fatal(err)
		}
		show("closed", pageA, "Closed The client is closed. This process leads nothing.")
	})
}

// TestPageEscapes: labels, errors and the query come from others, and may contain markup.
func TestPageEscapes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const markup = `"><script>alert(1)</script><img src=x onerror=alert(2)>'`
		cluster := simbatest.New(t)
		a, b := cluster.Start("a"+markup), cluster.Start("b"+markup)
		a.Run("elsewhere", untilDone)
		a.AwaitTerm("elsewhere")
		page := status.Page(b.Client)
		b.Run("elsewhere", untilDone)
		b.Run("failing", func(context.Context, *simba.Term) error { return errors.New("c" + markup) })
		b.Schedule("run", simba.Rate(time.Minute), func(context.Context, *simba.Term) error { return errors.New("d" + markup) })
		b.Run("panicking", func(context.Context, *simba.Term) error { return badError{} })
		time.Sleep(time.Minute)
		got := get(page, "/?q=").Body.String()
		for _, dangerous := range []string{"<script>alert", "<img"} {
			if strings.Contains(got, dangerous) {
				t.Errorf("the page contains %s", dangerous)
			}
		}
		expect(t, got, "a"+markup, "b"+markup, "c"+markup, "d"+markup, "status_test.badError")
		got = get(page, "/?q=%22%3E%3Cscript%3Ealert(1)").Body.String()
		if strings.Contains(got, "<script>alert") || !strings.Contains(got, `value="&#34;&gt;&lt;script&gt;alert(1)"`) {
			t.Errorf("the query is not escaped:\n%s", got)
		}
	})
}

// badError is an error of a user whose method panics.
type badError struct{}

func (badError) Error() string { panic("no text") }

// TestPageHidesSecrets: errors of drivers and tasks may quote the URL of the store.
func TestPageHidesSecrets(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := simbatest.New(t).Start("a")
		page := status.Page(p.Client)
		p.Run("x", func(context.Context, *simba.Term) error {
			return errors.New("cannot connect to postgres://admin:hunter2@db.example:5432/prod?x=1: host=db password=hunter2 refused\nhunter2")
		})
		time.Sleep(time.Second)
		for _, url := range []string{"/", "/?format=json"} {
			got := get(page, url).Body.String()
			if strings.Contains(got, "hunter2") || strings.Contains(got, "db.example") {
				t.Errorf("%s shows a secret:\n%s", url, got)
			}
			if !strings.Contains(got, "cannot connect to [hidden] host=db [hidden] refused") {
				t.Errorf("%s does not show the error:\n%s", url, got)
			}
		}
	})
}

// TestPageIsSelfContained: the page works below any path, and its policy allows exactly its own style and script.
func TestPageIsSelfContained(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := simbatest.New(t).Start("a")
		w := get(status.Page(p.Client), "/some/path?q=x")
		body, policy := w.Body.String(), w.Header().Get("Content-Security-Policy")
		for _, kind := range []string{"style", "script"} {
			found := regexp.MustCompile("(?s)<"+kind+">(.*?)</"+kind+">").FindAllStringSubmatch(body, -1)
			if len(found) != 1 {
				t.Fatalf("%d elements %s, want 1", len(found), kind)
			}
			sum := sha256.Sum256([]byte(found[0][1]))
			if want := kind + "-src 'sha256-" + base64.StdEncoding.EncodeToString(sum[:]) + "'"; !strings.Contains(policy, want) {
				t.Errorf("the policy %q does not contain %q", policy, want)
			}
		}
		links := regexp.MustCompile(`(?:href|src|action)="([^"]*)"`).FindAllStringSubmatch(body, -1)
		for _, link := range links {
			if !strings.HasPrefix(link[1], "?") && !strings.HasPrefix(link[1], "#") && link[1] != "data:," {
				t.Errorf("the page links to %q", link[1])
			}
		}
		if len(links) < 3 || strings.Contains(tag.FindString(body), "style=") {
			t.Errorf("found only %d links", len(links))
		}
	})
}

func TestPageAsJSON(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cluster := simbatest.New(t)
		a, b := cluster.Start("a"), cluster.Start("b")
		a.Run("x", untilDone)
		a.AwaitTerm("x")
		page := status.Page(b.Client)
		b.Run("x", untilDone)
		time.Sleep(time.Hour)
		w := get(page, "/?format=json")
		var got struct {
			Client struct {
				State     string
				Remaining string
				Seconds   float64 `json:"remaining_seconds"`
				Elections []struct{ Name, Status string }
			}
			Leaders []struct {
				Name, State, Process string
				Since                time.Time
			}
			Events []struct{ Text string }
		}
		if err := json.Unmarshal(w.Body.Bytes(), &got); err != nil {
			t.Fatalf("%v in %s", err, w.Body)
		}
		c := got.Client
		if c.State != "LIVE" || c.Seconds <= 0 || c.Remaining != fmt.Sprintf("%.1fs", c.Seconds) || len(c.Elections) != 1 || c.Elections[0].Status != "CANDIDATE" {
			t.Errorf("%+v", c)
		}
		if len(got.Leaders) != 1 {
			t.Fatalf("%+v", got.Leaders)
		}
		l := got.Leaders[0]
		if l.Name != "x" || l.State != "elsewhere" || l.Process != "a" || time.Since(l.Since).Round(time.Second) != time.Hour {
			t.Errorf("%+v", l)
		}
	})
}

// startMany starts n elections.
func startMany(t testing.TB, c *simba.Client, n int) {
	for i := range n {
		if _, err := c.Elect(fmt.Sprintf("tenant-%05d", i), simba.Listener{}); err != nil {
			t.Fatal(err)
		}
	}
}

// TestPageWithManyNames: the page lists some names, says how many it does not list, and finds them.
func TestPageWithManyNames(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := simbatest.New(t).Start("a")
		startMany(t, p.Client, 2000)
		time.Sleep(61 * time.Second)
		page := status.Page(p.Client)
		all := get(page, "/").Body.String()
		expect(t, all, "Leads 2,000 of 2,000", "tenant-00099 This process 1 min", "1,900 of 2,000 elections are not listed.")
		if n := strings.Count(all, "tenant-"); n != 100 {
			t.Errorf("the page lists %d names, want 100", n)
		}
		found := get(page, "/?q=01234").Body.String()
		expect(t, found, "Leads 2,000 of 2,000", "tenant-01234 This process", "1,999 of 2,000 elections are not listed.")
		if n := strings.Count(found, "tenant-"); n != 1 {
			t.Errorf("the search lists %d names, want 1", n)
		}
		expect(t, get(page, "/?q=x").Body.String(), "Show all 2,000 of 2,000 elections are not listed.")
	})
}

func TestHandlersOnlyRead(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := simbatest.New(t).Start("a")
		for _, c := range []struct {
			handler http.Handler
			allow   string
			options int // the answer to that method
		}{
			{status.Page(p.Client), "GET, HEAD", http.StatusMethodNotAllowed},
			{status.Live(p.Client), "GET, HEAD, OPTIONS", http.StatusOK},
			{status.Ready(p.Client), "GET, HEAD, OPTIONS", http.StatusOK},
			{status.Leader(p.Client, "x"), "GET, HEAD, OPTIONS", http.StatusServiceUnavailable},
		} {
			w := httptest.NewRecorder()
			c.handler.ServeHTTP(w, httptest.NewRequest(http.MethodPost, "/", nil))
			if w.Code != http.StatusMethodNotAllowed || w.Header().Get("Allow") != c.allow {
				t.Errorf("%d %v", w.Code, w.Header())
			}
			w = httptest.NewRecorder()
			c.handler.ServeHTTP(w, httptest.NewRequest(http.MethodOptions, "/", nil))
			if w.Code != c.options {
				t.Errorf("the answer to OPTIONS is %d, want %d", w.Code, c.options)
			}
		}
	})
}

// An election keeps its last error after it has recovered, so the page must not show it as current.
func TestPageLabelsTheLastFailure(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := simbatest.New(t).Start("a")
		p.Run("x", func(context.Context, *simba.Term) error { return errors.New("disk full") })
		time.Sleep(time.Second)
		if got := get(status.Page(p.Client), "/").Body.String(); !strings.Contains(got, "last failure: disk full") {
			t.Errorf("the error has no label:\n%s", got)
		}
	})
}
