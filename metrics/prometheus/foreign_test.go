package prometheus_test

import (
	"fmt"
	"slices"
	"testing"

	"github.com/simba-go/simba/internal/testkit/testprogram"
)

// addLeaderGauge adds a series of a different library, with one value in all scrapes. It has the labels
// of the fleet's process with that name, if there is one.
func (f *fleet) addLeaderGauge(instance, name, value string) {
	samples := make(map[int]string)
	for i := range f.scrapes {
		samples[i] = value
	}
	f.series[fmt.Sprintf(`%s{job="app",instance=%q,name=%q}`, leaderGauge, instance, name)] = samples
}

func TestAlertsJudgeOnlyProcessesWithSimba(t *testing.T) {
	t.Parallel()
	testprogram.Need(t, "promtool")
	type gauge struct{ instance, name, value string }
	for name, c := range map[string]struct {
		gauges []gauge
		want   []string
	}{
		"two endpoints of one scheduler": {gauges: []gauge{{"x", "kube-scheduler", "1"}, {"y", "kube-scheduler", "1"}}},
		"an operator without a leader":   {gauges: []gauge{{"x", "operator", "0"}}},
		"a foreign leader of our name":   {gauges: []gauge{{"x", "report", "1"}}},
		// With the adapter for client-go, this gauge is the only one of the manager's lease.
		"a manager with a leader":    {gauges: []gauge{{"a", "manager", "1"}, {"b", "manager", "0"}}},
		"a manager with two leaders": {[]gauge{{"a", "manager", "1"}, {"b", "manager", "1"}}, []string{"SimbaTwoLeaders"}},
		"a manager without a leader": {[]gauge{{"a", "manager", "0"}, {"b", "manager", "0"}}, []string{"SimbaNoLeader"}},
		"a foreign leader hides none": {
			[]gauge{{"a", "manager", "0"}, {"x", "manager", "1"}}, []string{"SimbaNoLeader"},
		},
	} {
		f, _, _ := playFleet(t, func(f *fleet) {
			for _, process := range []string{"a", "b"} {
				f.must(f.start(process).Run("report", works))
			}
			f.run(10 * scrapeInterval)
		})
		for _, g := range c.gauges {
			f.addLeaderGauge(g.instance, g.name, g.value)
		}
		if got := f.fired(t, 0); !slices.Equal(got, c.want) {
			t.Errorf("%s: the alerts are %v, want %v", name, got, c.want)
		}
	}
}
