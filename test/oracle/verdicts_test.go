//go:build linux

package oracle_test

import (
	"slices"
	"testing"
)

func TestVerdicts(t *testing.T) {
	for _, c := range []struct {
		measure       string
		before, after []float64
		worse         bool
	}{
		{"work done: task", []float64{7, 8}, []float64{6, 5}, true},
		{"work done: task", []float64{7, 8}, []float64{6, 7}, false},
		{"warnings", []float64{0}, []float64{1}, true},
		{"warnings", []float64{1}, []float64{0}, false},
		{"exit code", []float64{75}, []float64{69}, true},
		{"seconds of Close", []float64{1}, []float64{3}, false},
		{"seconds of Close", []float64{1}, []float64{3.1}, true},
		{"store calls: writes", []float64{200}, []float64{230}, false},
		{"store calls: writes", []float64{200}, []float64{231}, true},
	} {
		d := difference{measure: c.measure, before: c.before, after: c.after}
		if d.isWorse() != c.worse {
			t.Errorf("%v: worse is %v, want %v", d, d.isWorse(), c.worse)
		}
	}
}

func TestCorrectedResultHasHalfTheTolerance(t *testing.T) {
	for after, want := range map[float64]bool{215: false, 216: true} {
		d := difference{measure: "store calls", before: []float64{200}, after: []float64{after}, corrected: true}
		if d.isWorse() != want {
			t.Errorf("%v: worse is %v, want %v", d, d.isWorse(), want)
		}
	}
}

func TestCorrectionOfAResultThatVariesStaysInUse(t *testing.T) {
	for _, c := range []struct {
		before, after []float64
		isUsed        bool
	}{
		{[]float64{54, 60, 56, 54}, []float64{60, 62, 62, 60}, true},
		{[]float64{60, 54, 56, 54}, []float64{60, 60, 62, 62}, true},
		{[]float64{54, 54, 54, 54}, []float64{54, 54, 54, 54}, false},
		{[]float64{54, 60, 56, 54}, []float64{56, 56, 54, 54}, false},
	} {
		worse := []difference{{scenario: "a", measure: "warnings", corrected: true}}
		for i := range c.before {
			worse = stillWorse(worse, results{"a": {"warnings": c.before[i]}}, results{"a": {"warnings": c.after[i]}})
		}
		if isUsed := len(worse) > 0; isUsed != c.isUsed {
			t.Errorf("%v, then %v: in use is %v, want %v", c.before, c.after, isUsed, c.isUsed)
		}
	}
}

func TestMissingMeasureIsZero(t *testing.T) {
	before, after := results{"a": {"work done": 1}}, results{"a": {"overlaps": 1}}
	if worse := stillWorse(differences(before, after), before, after); len(worse) != 2 {
		t.Errorf("worse: %q, want both measures", worse)
	}
}

func TestCorrectionsAcceptOnlyWhatTheyName(t *testing.T) {
	before, after := results{"a/stall": {}}, results{"a/stall": {"warnings": 1, "overlaps": 1}}
	list := []correction{
		{scenarios: "a/.*", measures: "warnings"},
		{scenarios: "a", measures: "overlaps"},
	}
	regressions, unused := accept(stillWorse(differences(before, after), before, after), list)
	if len(regressions) != 1 || regressions[0].measure != "overlaps" {
		t.Errorf("regressions: %q, want only the overlaps", regressions)
	}
	if !slices.Equal(unused, list[1:]) {
		t.Errorf("unused: %v, want %v", unused, list[1:])
	}
}
