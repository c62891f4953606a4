//go:build unix

// Package recipes_test runs each scheduled job that the manual, its examples or the help print, on
// three replicas, with a fault during a run. The work of that tick must be finished, and no two runs
// of it may overlap. A deployment must not repeat it either, and the job must continue afterwards.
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
	schedulesPage    = "docs/schedules.md"
	crontabPage      = "docs/cron.md"
	nightlyExample   = "examples/nightly/main.go"
	switchingExample = "examples/switching/switching.go"
	patternsExample  = "examples/patterns/patterns.go"
	rootHelp         = "cmd/internal/command/root.go"
	scheduleHelp     = "cmd/internal/command/schedule.go"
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
	{page: schedulesPage, part: `Schedule("report"`, start: reference, loses: withoutRetries},
	{page: schedulesPage, part: `"invoices"`, start: invoices},
	{page: schedulesPage, part: `"reports"`, start: plainSet, loses: withoutRetries},
	{page: "docs/switching.md", part: `"cleanup"`, start: plainTicker, loses: withoutRetries},

	{page: nightlyExample, part: "func scheduleInvoices", start: invoices},
	{page: nightlyExample, part: "func invoiceEach", start: invoicesWithKeys},
	{page: "examples/customers/main.go", part: "func scheduleReports", start: reportOfEachCustomer},
	{page: switchingExample, part: "func cleanUpWithSimba", start: formerTicker},
	{page: switchingExample, part: "func refreshAll", start: formerTickerWithPool},
	{page: switchingExample, part: "func remindWithSimba", start: reminders},
	{page: "adapters/switching_test.go", part: "func reportWithSimba", start: formerRobfig, due: 210 * time.Minute},
	{page: patternsExample, part: "func scheduleInWindow", start: inWindow, due: 7 * time.Hour},

	{page: schedulesPage, part: "schedule invoices"},
	{page: schedulesPage, part: "invoices.sh", daily: true},
	{page: rootHelp, part: "schedule report", daily: true, loses: withoutRetries},
	{page: scheduleHelp, part: "schedule report"},
	{page: scheduleHelp, part: "schedule mailbox", loses: faults},
	{page: scheduleHelp, part: "schedule metrics", loses: faults},

	{page: "cmd/internal/command/once.go", part: "once backup"},
	{page: "examples/deploy/backup.yaml", part: "once backup"},
	{page: "docs/deployment.md", part: "once backup"},
	{page: "docs/deployment.md", part: "lock sync", loses: faults},

	safeLine,
	plainLine,
	{page: crontabPage, part: "flock", loses: plainLineLoses},
	{page: crontabPage, part: "pipefail", loses: plainLineLoses},
	{page: "README.md", part: "simba cron", line: &plainLine, loses: plainLineLoses},
	{page: rootHelp, part: "simba cron", line: &plainLine, loses: plainLineLoses},
	{page: crontabPage, part: "--failover /etc/shop/crontab", line: &safeLine},
	{page: "examples/deploy/shop-cron.service", part: "--leave-runs", line: &safeLine},
	{page: "examples/deploy/shop-cron.yaml", part: "simba cron", line: &safeLine},
}

// recipePages has the pages and files whose jobs readers copy, even if they have no row yet.
var recipePages = []string{"docs/once.md", "docs/elections.md", "docs/groups.md", "docs/locks.md", "examples/deploy/*.yaml", "examples/deploy/*.service"}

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
	for _, pattern := range recipePages {
		paths, _ := filepath.Glob(root + pattern)
		if len(paths) == 0 {
			t.Errorf("no file matches %s", pattern)
		}
		for _, path := range paths {
			pages[strings.TrimPrefix(path, root)] = true
		}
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
