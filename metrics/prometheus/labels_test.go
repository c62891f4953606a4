package prometheus_test

import (
	"maps"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/simba-go/simba/backend/memory"
	"github.com/simba-go/simba/internal/testkit/testprogram"
)

// labelSets are the usual ways in which metrics reach Prometheus. Each changes a copy of the samples.
var labelSets = map[string]func(*fleet){
	"plain": func(*fleet) {},
	"kube-prometheus-stack": func(f *fleet) {
		f.addTargetLabel("namespace", "shop")
		f.addTargetLabel("container", "app")
		f.addTargetLabel("service", "shop")
		f.addTargetLabel("endpoint", "metrics")
		f.relabel(regexp.MustCompile(`instance=("\w+")`), `instance=$1,pod=$1`)
	},
	"honor_labels": func(f *fleet) { f.addTargetLabel("name", "billing") },
	"a target's name": func(f *fleet) {
		f.relabel(regexp.MustCompile(`\bname=`), "exported_name=")
		f.addTargetLabel("name", "billing")
	},
	"pushed samples": func(f *fleet) {
		f.addTargetLabel("otel_scope_name", "simba")
		f.pushEvery(time.Minute)
	},
	"foreign leaders": func(f *fleet) {
		f.addLeaderGauge("x", "kube-scheduler", "1")
		f.addLeaderGauge("y", "kube-scheduler", "1")
		f.addLeaderGauge("x", "operator", "0")
		f.addLeaderGauge("x", "mailer", "1")
	},
}

// with returns the samples of f after a change.
func (f *fleet) with(change func(*fleet)) *fleet {
	changed := &fleet{rules: f.rules, scrapes: f.scrapes, slots: f.slots, series: make(map[string]map[int]string)}
	for series, samples := range f.series {
		changed.series[series] = maps.Clone(samples)
	}
	change(changed)
	return changed
}

func (f *fleet) rename(newName func(series string) string) {
	renamed := make(map[string]map[int]string)
	for series, samples := range f.series {
		renamed[newName(series)] = samples
	}
	f.series = renamed
}

func (f *fleet) relabel(pattern *regexp.Regexp, replacement string) {
	f.rename(func(series string) string { return pattern.ReplaceAllString(series, replacement) })
}

// addTargetLabel adds a label to the series that lack it.
func (f *fleet) addTargetLabel(name, value string) {
	f.rename(func(series string) string {
		if strings.Contains(series, ","+name+"=") {
			return series
		}
		return strings.Replace(series, `job="app"`, `job="app",`+name+"="+strconv.Quote(value), 1)
	})
}

func (f *fleet) pushEvery(interval time.Duration) {
	f.pushed = true
	maps.DeleteFunc(f.series, func(series string, _ map[int]string) bool { return strings.HasPrefix(series, "up{") })
	for _, samples := range f.series {
		maps.DeleteFunc(samples, func(scrape int, _ string) bool { return scrape%int(interval/scrapeInterval) != 0 })
	}
}

// wantAlerts checks the alerts on each set of labels.
func (f *fleet) wantAlerts(t *testing.T, from time.Duration, want []string) {
	t.Helper()
	for name, change := range labelSets {
		if got := f.with(change).fired(t, from); !slices.Equal(got, want) {
			t.Errorf("%s: the alerts are %v, want %v", name, got, want)
		}
	}
}

// TestSignals runs each situation on all label sets, so this makes it cover each rule.
func TestEachAlertHasASituation(t *testing.T) {
	rules, err := os.ReadFile("alerts.yml")
	if err != nil {
		t.Fatal(err)
	}
	var fired []string
	for _, s := range situations {
		fired = append(fired, strings.Fields(s.alerts)...)
	}
	for _, m := range regexp.MustCompile(`alert: (\w+)`).FindAllStringSubmatch(string(rules), -1) {
		if !slices.Contains(fired, m[1]) {
			t.Errorf("no situation fires %s", m[1])
		}
	}
}

// The dashboard and the recording rule fire nothing, so this counts the series of their results.
func TestQueriesOfTheLeaderGauge(t *testing.T) {
	t.Parallel()
	testprogram.Need(t, "promtool")
	dashboard, err := os.ReadFile("dashboard.json")
	if err != nil {
		t.Fatal(err)
	}
	queries := []string{"simba:without_leader:ratio_1h == 0", "simba:without_leader:ratio_1h == 1"}
	for _, m := range regexp.MustCompile(`"expr": (".*`+leaderGauge+`.*")`).FindAllSubmatch(dashboard, -1) {
		query, err := strconv.Unquote(string(m[1]))
		if err != nil {
			t.Fatal(err)
		}
		queries = append(queries, strings.ReplaceAll(query, "$job", "app"))
	}
	f, _, _ := playFleet(t, func(f *fleet) {
		f.slots["a"] = 1 // the first scrape shows the leader
		f.serve("a")
		refused := f.serve("b")
		f.run(scrapeInterval)
		refused.fail(errDenied, "acquire")
		f.must(refused.Run("refused", works))
		f.run(3 * time.Minute)
	})
	want := []int{2, 1, 2, 1} // with and without a leader, in the rule and in the dashboard
	for name, change := range labelSets {
		var got []int
		for _, query := range queries {
			got = append(got, strings.Count(f.with(change).query(t, query), "{"))
		}
		if !slices.Equal(got, want) {
			t.Errorf("%s: the queries %q have %v series, want %v", name, queries, got, want)
		}
	}
}

func TestTwoLeadersAtEachInterval(t *testing.T) {
	t.Parallel()
	testprogram.Need(t, "promtool")
	for _, interval := range []time.Duration{scrapeInterval, time.Minute, 2 * time.Minute} {
		for killed, want := range map[bool][]string{true: nil, false: {"SimbaTwoLeaders"}} {
			f, _, _ := playFleet(t, func(f *fleet) {
				old := f.start("old")
				f.must(old.Run("mailer", works))
				f.run(8*time.Minute + scrapeInterval)
				if killed {
					old.kill()
				} else {
					f.store = memory.New(memory.WithClock(f.clock))
				}
				f.must(f.start("new").Run("mailer", works))
				f.run(12 * time.Minute)
			})
			f.pushEvery(interval)
			if got := f.fired(t, 0); !slices.Equal(got, want) {
				t.Errorf("pushed every %v, killed %v: the alerts are %v, want %v", interval, killed, got, want)
			}
		}
	}
}

// Two stores each have a leader all the time, but one of them keeps changing it.
func TestTwoLeadersWhileOneChanges(t *testing.T) {
	t.Parallel()
	testprogram.Need(t, "promtool")
	f, _, _ := playFleet(t, func(f *fleet) {
		f.must(f.start("a").Run("mailer", works))
		f.store = memory.New(memory.WithClock(f.clock))
		for i := range 8 {
			p := f.start("b" + strconv.Itoa(i))
			f.must(p.Run("mailer", works))
			f.run(3 * scrapeInterval)
			p.stop()
		}
	})
	if f.query(t, `count_over_time(ALERTS{alertname="SimbaTwoLeaders",alertstate="firing"}[8m]) >= 8`) == "" {
		t.Error("SimbaTwoLeaders has not fired for the whole time")
	}
}

// With Docker's service discovery, the label is often the name of the container.
func TestNoLeaderIfEachTargetHasADifferentName(t *testing.T) {
	t.Parallel()
	testprogram.Need(t, "promtool")
	for _, refused := range []bool{false, true} {
		f, _, _ := playFleet(t, func(f *fleet) {
			for _, name := range []string{"a", "b"} {
				p := f.start(name)
				if refused {
					p.fail(errDenied, "acquire")
				}
				f.must(p.Run("mailer", works))
			}
			f.run(4 * time.Minute)
		})
		f.relabel(regexp.MustCompile(`\bname=`), "exported_name=")
		f.relabel(regexp.MustCompile(`instance=("\w+")`), `instance=$1,name=$1`)
		if got := f.fired(t, 0); slices.Contains(got, "SimbaNoLeader") != refused {
			t.Errorf("the store refuses acquisitions: %v; the alerts are %v", refused, got)
		}
	}
}
