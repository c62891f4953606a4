package prometheus_test

import (
	"cmp"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/simba-go/simba/internal/testkit/testprogram"
)

// fired returns the alerts that promtool fires for the scrapes, after the time from.
func (f *fleet) fired(t *testing.T, from time.Duration) []string {
	return slices.Compact(f.firedEach(t, from))
}

// firedEach is like fired, but has a name once for each set of labels.
func (f *fleet) firedEach(t *testing.T, from time.Duration) (alerts []string) {
	since := time.Duration(f.scrapes)*scrapeInterval - from
	result := f.query(t, fmt.Sprintf(`count_over_time(ALERTS{alertstate="firing"}[%.0fs])`, since.Seconds()))
	for _, m := range regexp.MustCompile(`alertname="(\w+)"`).FindAllStringSubmatch(result, -1) {
		alerts = append(alerts, m[1])
	}
	slices.Sort(alerts)
	return alerts
}

// recordingRule matches a rule that no alert uses, and that takes most of promtool's time.
var recordingRule = regexp.MustCompile(`(?s) *- record: simba:without_leader.*?\n\n`)

var instanceLabel = regexp.MustCompile(`instance="(.*?)"`)

// query returns the result of an expression after the last scrape, as promtool prints it.
func (f *fleet) query(t *testing.T, expression string) string {
	var test strings.Builder
	fmt.Fprintf(&test, "rule_files: [alerts.yml]\nevaluation_interval: 1m\ntests:\n- interval: %v\n  input_series:\n", slotLength)
	for series, samples := range f.series {
		fmt.Fprintf(&test, "  - series: '%s'\n    values: '_", series)
		slot := cmp.Or(f.slots[instanceLabel.FindStringSubmatch(series)[1]], scrapeSlots)
		for i := range f.scrapes {
			test.WriteString(strings.Repeat(" _", slot-1))
			switch {
			case samples[i] != "":
				test.WriteString(" " + samples[i])
			case samples[i-1] != "" && !f.pushed:
				test.WriteString(" stale")
			default:
				test.WriteString(" _")
			}
			test.WriteString(strings.Repeat(" _", scrapeSlots-slot))
		}
		test.WriteString("'\n")
	}
	// promtool has no query command for files. It prints the result of a test that expects none.
	end := time.Duration(f.scrapes) * scrapeInterval
	fmt.Fprintf(&test, "  promql_expr_test:\n  - eval_time: %.0fs\n    expr: %q\n", end.Seconds(), expression)
	rules := f.rules
	if !strings.Contains(expression, "simba:") {
		rules = recordingRule.ReplaceAllString(rules, "")
	}
	command := testprogram.Command(testprogram.Need(t, "promtool"), "test", "rules", "test.yml")
	command.Dir = t.TempDir()
	for name, text := range map[string]string{"test.yml": test.String(), "alerts.yml": rules} {
		if err := os.WriteFile(filepath.Join(command.Dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	out, err := command.CombinedOutput()
	_, result, found := strings.Cut(string(out), "got:")
	if err != nil && !found {
		t.Fatalf("promtool: %v\n%s", err, out)
	}
	return result
}
