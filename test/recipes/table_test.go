//go:build unix

// Package recipes_test runs each scheduled job that the manual or the help prints, on three
// replicas, with a fault during a run. The work of that tick must be finished, and no two runs of
// it may overlap. A deployment must not repeat it either, and the job must continue afterwards.
//
// A newly printed job needs a row in the table below, and a loop over items one in loops_test.go.
package recipes_test

import (
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"
)

// A row is one printed job.
type row struct {
	page  string  // from the root of the repository
	part  string  // text that only this job's code has on the page
	loses []fault // that the job does not survive. The page must say so before the code

	start starter       // for Go code: calls its copy in printed_test.go
	due   time.Duration // for Go code: a tick after midnight UTC; the default is 03:00 in Berlin
	line  *row          // for simba cron: the printed line that it runs
	daily bool          // for simba schedule: it runs once a day, instead of every 2 s
}

const (
	nightlyPage   = "docs/recipes/nightly-job.md"
	switchingPage = "docs/recipes/switching.md"
	crontabPage   = "docs/recipes/crontab.md"
	podsPage      = "docs/recipes/kubernetes.md"
	patternsPage  = "docs/schedule-patterns.md"
	rootHelp      = "cmd/internal/command/root.go"
	scheduleHelp  = "cmd/internal/command/schedule.go"
)

// A plain line of a crontab runs on during a restart of simba and during an outage.
var plainLineLoses = []fault{crash, failure}

var (
	plainLine = row{page: crontabPage, part: "name=hello", loses: plainLineLoses}
	safeLine  = row{page: crontabPage, part: "name=backup"}
)

var table = []row{
	{page: "README.md", part: `"invoices"`, start: readme, loses: withoutRetries},
	{page: "doc.go", part: `"report"`, start: tour, loses: withoutRetries},
	{page: "docs/getting-started.md", part: `"report"`, start: tutorial},
	{page: "docs/schedules.md", part: `"report"`, start: reference, loses: withoutRetries},
	{page: nightlyPage, part: `"invoices"`, start: invoices},
	{page: nightlyPage, part: "invoiceEach", start: invoicesWithKeys},
	{page: "docs/recipes/customers.md", part: `"reports"`, start: reportOfEachCustomer},
	{page: switchingPage, part: "cleanUpWithSimba", start: formerTicker},
	{page: switchingPage, part: "refreshAll", start: formerTickerWithPool},
	{page: switchingPage, part: "reportWithSimba", start: formerRobfig, due: 210 * time.Minute},
	{page: switchingPage, part: "remindWithSimba", start: reminders},
	{page: patternsPage, part: "scheduleInWindow", start: inWindow, due: 7 * time.Hour},

	{page: nightlyPage, part: "schedule invoices"},
	{page: nightlyPage, part: "invoices.sh", daily: true},
	{page: rootHelp, part: "schedule report", daily: true, loses: withoutRetries},
	{page: scheduleHelp, part: "schedule report"},
	{page: scheduleHelp, part: "schedule mailbox", loses: faults},
	{page: scheduleHelp, part: "schedule metrics", loses: faults},

	{page: "cmd/internal/command/once.go", part: "once backup"},
	{page: podsPage, part: "once backup"},
	{page: "docs/deployment.md", part: "once backup"},
	{page: "docs/deployment.md", part: "lock sync", loses: faults},

	safeLine,
	plainLine,
	{page: crontabPage, part: "flock", loses: plainLineLoses},
	{page: crontabPage, part: "pipefail", loses: plainLineLoses},
	{page: "README.md", part: "simba cron", line: &plainLine, loses: plainLineLoses},
	{page: rootHelp, part: "simba cron", line: &plainLine, loses: plainLineLoses},
	{page: crontabPage, part: "--failover /etc/shop/crontab", line: &safeLine},
	{page: crontabPage, part: "--leave-runs", line: &safeLine},
	{page: podsPage, part: "simba cron", line: &safeLine},
}

// withoutTicks lists the recipes that schedule nothing. The tests of their examples have faults.
var withoutTicks = []string{"connections.md", "consumer.md", "one-instance.md", "webhooks.md"}

func (r row) String() string { return filepath.Base(r.page) + ":" + r.part }

// snippet returns the printed code of the row.
func (r row) snippet(t *testing.T) snippet {
	t.Helper()
	found := slices.DeleteFunc(snippetsOf(t, r.page), func(s snippet) bool { return !strings.Contains(s.code, r.part) })
	if len(found) != 1 {
		t.Fatalf("%s has %d pieces of code with %q, want 1", r.page, len(found), r.part)
	}
	return found[0]
}

func TestEachPrintedJobHasARow(t *testing.T) {
	pages := map[string]bool{}
	for _, r := range table {
		pages[r.page] = true
	}
	recipes, _ := filepath.Glob(root + "docs/recipes/*.md")
	for _, path := range recipes {
		page := strings.TrimPrefix(path, root)
		if !pages[page] && !slices.Contains(withoutTicks, filepath.Base(page)) {
			t.Errorf("the recipe %s has no row", page)
		}
		pages[page] = true
	}
	for page := range pages {
		for _, s := range snippetsOf(t, page) {
			runsIt := func(r row) bool { return r.page == page && strings.Contains(s.code, r.part) }
			if s.isJob && !slices.ContainsFunc(table, runsIt) {
				t.Errorf("%s prints a job that has no row:\n%s", page, s.code)
			}
		}
	}
}

func TestALossIsStatedBeforeTheCode(t *testing.T) {
	for _, r := range table {
		if len(r.loses) > 0 && !strings.Contains(r.snippet(t).introduction, " is lost") {
			t.Errorf("%v: the text before the code does not say that a run \"is lost\"", r)
		}
	}
}
