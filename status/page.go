package status

import (
	"bytes"
	"crypto/sha256"
	_ "embed" // for the files of the page
	"encoding/base64"
	"encoding/json"
	"html/template"
	"net/http"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/simba-go/simba"
)

// page serves the state of a client.
type page struct {
	client  *simba.Client
	history *history
	holders holders
	jobs    *jobFacts
}

// Page returns a page with the jobs of all processes, failures first, and with the state of a client:
// its session, who leads each name and since when, groups, locks, and recent events. It updates itself.
// With ?format=json it is a JSON document, and with ?q=TEXT it lists only names that contain the text.
//
// The handler serves one path, whichever it is. It asks the store who leads, at most about once a second. Call Page once
// for a client, and early: it knows only events from then on.
//
// Its tables have up to 100 rows. Like the log, stored records and the JSON of snapshots, it hides
// the URLs, passwords and tokens that it recognises in an error. Go values keep the original error.
//
// The page shows names, labels, errors and the beginning of a failed key, so keep it off the port
// that users reach. The JSON document has the fields leaders and client, which is
// [simba.Client.Snapshot].
func Page(c *simba.Client) http.Handler {
	p := &page{client: c, history: newHistory(c), holders: holders{client: c}, jobs: newJobFacts(c)}
	_ = c.Subscribe(p.history.record) // fails only if the client is closed, and the page says that
	return only("GET, HEAD", p.serve)
}

func (p *page) serve(w http.ResponseWriter, r *http.Request) {
	v := p.view(r.FormValue("q"))
	// A slow browser gets the finished page, so it holds nothing up.
	var body bytes.Buffer
	var err error
	contentType := "text/html; charset=utf-8"
	if r.FormValue("format") == "json" {
		contentType = "application/json"
		e := json.NewEncoder(&body)
		e.SetIndent("", "  ")
		err = e.Encode(v)
	} else {
		err = pageTemplate().Execute(&body, htmlPage{v, summarize(v.Client), template.CSS(style), template.JS(script)})
	}
	if err != nil {
		http.Error(w, err.Error(), http.StatusInternalServerError)
		return
	}
	h := w.Header()
	h.Set("Content-Type", contentType)
	h.Set("Cache-Control", "no-store")
	h.Set("Content-Security-Policy", contentPolicy)
	h.Set("X-Content-Type-Options", "nosniff")
	h.Set("Referrer-Policy", "no-referrer")
	_, _ = w.Write(body.Bytes()) // fails if the browser has gone
}

var (
	//go:embed page.html
	source string
	//go:embed page.css
	style string
	//go:embed page.js
	script string
)

// contentPolicy lets browsers run the script and apply the style of the page, and nothing else.
var contentPolicy = strings.Join([]string{
	"default-src 'none'", "style-src " + hashOf(style), "script-src " + hashOf(script), "connect-src 'self'", "img-src data:",
	"form-action 'self'", "base-uri 'none'", "frame-ancestors 'self'",
}, "; ")

func hashOf(text string) string {
	sum := sha256.Sum256([]byte(text))
	return "'sha256-" + base64.StdEncoding.EncodeToString(sum[:]) + "'"
}

// pageTemplate parses the page at its first use, which keeps that out of the start of each command.
var pageTemplate = sync.OnceValue(func() *template.Template {
	return template.Must(template.New("page").Funcs(template.FuncMap{
		"clock":    clock,
		"duration": duration,
		"lower":    strings.ToLower,
		"number":   number,
		"ranges":   ranges,
		"rfc3339":  func(t time.Time) string { return t.Format(time.RFC3339) },
		"seconds":  seconds,
	}).Parse(jobsSource + source))
})

// clock returns the time of day, with the date if that is not today.
func clock(t time.Time) string {
	t = t.Local()
	if now := time.Now(); t.YearDay() != now.YearDay() || t.Year() != now.Year() {
		return t.Format("2 Jan 15:04")
	}
	return t.Format("15:04:05")
}

// number returns a number with separators, like "10,000".
func number(n int) string {
	text := strconv.Itoa(n)
	for i := len(text) - 3; i > 0; i -= 3 {
		text = text[:i] + "," + text[i:]
	}
	return text
}

// htmlPage is what the template shows.
type htmlPage struct {
	*view
	Summary summary
	Style   template.CSS
	Script  template.JS
}

// JobsFirst reports whether the jobs come before the session, because only they have a problem.
func (p htmlPage) JobsFirst() bool {
	level := p.JobsSummary().Level
	return p.Summary.Level == good && (level == bad || level == warning)
}

// summary says whether the leases of the process are safe, or whether the jobs are well.
type summary struct {
	Level   level
	Title   string
	Text    string
	Percent int // of the lease that is left
}

func summarize(s simba.Snapshot) summary {
	left := summary{Percent: int(min(100, 100*s.Remaining/max(1, s.Lease)))}
	switch err := alive(s); {
	case s.State == simba.StateClosed:
		left.Level, left.Title, left.Text = neutral, "Closed", "The client is closed. This process leads nothing."
	case err != nil:
		left.Level, left.Title, left.Text = bad, "Session lost", "This process leads nothing: "+err.Error()+"."
	case s.State == simba.StateOpening:
		left.Level, left.Title, left.Text = bad, "Session lost", "This process has no session at the store, so it leads nothing. It keeps trying to open one."
	case s.State == simba.StateSuspended:
		left.Level, left.Title, left.Text = warning, "Session expiring", "The last renewal failed. All leases of this process end when the time is over, unless a renewal succeeds."
	case s.CallErr != nil:
		left.Level, left.Title, left.Text = bad, "Store refuses calls", "Renewals succeed, but this process cannot acquire or release leases, so work does not start."
	case s.Leases == 0:
		left.Level, left.Title, left.Text = good, "Session valid", "Renewals succeed, one every "+duration(s.Interval)+". This process holds no lease."
	default:
		left.Level, left.Title = good, "Session valid"
		left.Text = "Renewals succeed, one every " + duration(s.Interval) + ". No other process can take the leases of this one."
	}
	return left
}

// The methods below are for the template.

// Leader returns who leads a listed name.
func (v *view) Leader(name string) leader { return v.leaders[name] }

// Ago returns how long ago t was.
func (v *view) Ago(t time.Time) string { return duration(v.Time.Sub(t)) }

// Until returns how long it is until t.
func (v *view) Until(t time.Time) string { return duration(t.Sub(v.Time)) }

// Dropped returns the number of events that receivers were too slow for.
func (v *view) Dropped() int { return int(v.Client.Dropped) }

// Granted returns when a term with this token began, or nil if that is not known.
func (v *view) Granted(token uint64) *time.Time { return granted(v.Client, token) }

// UserLocks returns the listed locks, without those that Simba takes for itself.
func (v *view) UserLocks() []simba.LockSnapshot { return userLocks(v.Client.Locks) }

// Names returns the number of elections and schedules.
func (v *view) Names() int { return v.Total.Elections + v.Total.Schedules }

// NotListed says how many rows are not listed, if there are any.
func (v *view) NotListed(total, listed int, what string) string {
	if total == listed {
		return ""
	}
	return number(total-listed) + " of " + number(total) + " " + what + " are not listed. Search for a name to see it."
}

// Searchable reports whether the page offers to search: it does if some rows are not listed.
func (v *view) Searchable() bool {
	all, c := v.Total, v.Client
	return v.Query != "" || v.Jobs.Total > len(v.Jobs.Rows) || all.ConfigErrors > len(c.ConfigErrors) ||
		all.Elections+all.Schedules+all.Groups+all.Locks > len(c.Elections)+len(c.Schedules)+len(c.Groups)+len(c.Locks)
}

// End says how the last term of this process ended.
func (l leader) End() string {
	if l.reason.Voluntary() {
		return "given up: " + reasonText(l.reason)
	}
	return "lost: " + reasonText(l.reason)
}

// EndLevel returns bad if this process has lost its last term.
func (l leader) EndLevel() level {
	if l.reason.Voluntary() {
		return neutral
	}
	return bad
}
