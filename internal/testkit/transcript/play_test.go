package transcript

import (
	"strings"
	"testing"
)

// echo makes an event of each word, and reads once for each.
func echo(commands string) Result {
	words := strings.Fields(commands)
	return Result{Events: words, Costs: map[string]int{"reads": len(words)}}
}

func TestEventsAreExactAndCostsAreBounds(t *testing.T) {
	const step = "# rule\n- unseen\n> a b\n"
	const exact = "  a\n  b\n  cost: at most 2 reads"
	for name, tt := range map[string]struct{ written, want string }{
		"equal":           {exact, exact},
		"below the bound": {"  a\n  b\n  cost: at most 3 reads", "  a\n  b\n  cost: at most 3 reads"},
		"above the bound": {"  a\n  b\n  cost: at most 1 reads", exact},
		"without a bound": {"  a\n  b", exact},
		"wrong order":     {"  b\n  a\n  cost: at most 2 reads", exact},
		"missing event":   {"  a\n  b\n  c\n  cost: at most 2 reads", exact},
	} {
		if got := play(step+tt.written, echo); got != step+tt.want {
			t.Errorf("%s: got\n%s\nwant\n%s", name, got, step+tt.want)
		}
	}
}

func TestMalformedScenarioFails(t *testing.T) {
	for _, scenario := range []string{"# rule\n>a", "# rule\n- a\n  a", "# rule\n> "} {
		if play(scenario, echo) == scenario {
			t.Errorf("%q passes", scenario)
		}
	}
}

func TestFormOfBlocks(t *testing.T) {
	for block, valid := range map[string]bool{
		"# rule\n> a\n  a":        true,
		"## heading\n# why\n- a":  true,
		"> a\n  a":                false,
		"# checks nothing\n- a":   false,
		"## heading\n> a\n  a":    false,
		"# rule\n> " + longLine(): false,
	} {
		if err := checkForm(block); (err == nil) != valid {
			t.Errorf("%q: got the error %v", block, err)
		}
	}
}

func longLine() string { return strings.Repeat("é", maxLine) }

func TestLongEventIsWrappedWithoutLoss(t *testing.T) {
	for _, event := range []string{strings.Repeat("word ", 50) + "end", strings.Repeat(`"a":1,`, 50), longLine() + "x"} {
		lines := wrap(indent + event)
		for _, line := range lines {
			if len([]rune(line)) > maxLine || !strings.HasPrefix(line, indent) {
				t.Errorf("got the line %q", line)
			}
		}
		if got := strings.Join(lines, ""); strings.ReplaceAll(got, " ", "") != strings.ReplaceAll(event, " ", "") {
			t.Errorf("got %q, want %q", lines, event)
		}
	}
}
