package transcript

import (
	"flag"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
)

var update = flag.Bool("update", false, "rewrite the steps in testdata that fail")

// Updating reports whether the flag -update is set, for a test with a different format.
func Updating() bool { return *update }

// Result is what a step has caused.
type Result struct {
	Events []string       // in order
	Costs  map[string]int // by unit, such as "reads"
}

// A Player runs the commands of one line.
type Player func(commands string) Result

// Play runs each scenario of the files that match pattern as a subtest, with a new player.
func Play(t *testing.T, pattern string, newPlayer func(t *testing.T) Player) {
	files, err := filepath.Glob(pattern)
	if err != nil || len(files) == 0 {
		t.Fatalf("no file matches %s: %v", pattern, err)
	}
	for _, file := range files {
		playFile(t, file, newPlayer)
	}
}

func playFile(t *testing.T, file string, newPlayer func(t *testing.T) Player) {
	data, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	scenarios := strings.Split(strings.TrimSpace(strings.ReplaceAll(string(data), "\r", "")), "\n\n")
	for i, want := range scenarios {
		first, _, _ := strings.Cut(want, "\n")
		rule, named := strings.CutPrefix(first, "# ")
		t.Run(strings.TrimSuffix(filepath.Base(file), ".txt")+"/"+rule, func(t *testing.T) {
			if !named {
				t.Fatalf(`%s: the scenario begins with %q, want "# RULE"`, file, first)
			}
			scenarios[i] = play(want, newPlayer(t))
			if scenarios[i] != want && !*update {
				t.Errorf("%s: got:\n%s\n\nwant:\n%s", file, scenarios[i], want)
			}
		})
	}
	if *update {
		if err := os.WriteFile(file, []byte(strings.Join(scenarios, "\n\n")+"\n"), 0o644); err != nil {
			t.Fatal(err)
		}
	}
}

// play returns the scenario, with the actual results in place of those that differ.
func play(scenario string, player Player) string {
	var out []string
	for lines := strings.Split(scenario, "\n"); len(lines) > 0; {
		line, want := lines[0], leadingResults(lines[1:])
		lines = lines[1+len(want):]
		out = append(out, line)
		kind, commands, _ := strings.Cut(line, " ")
		switch kind {
		case "#":
		case "-":
			player(commands)
		case ">":
			out = append(out, reconcile(player(commands), want)...)
		default:
			out = append(out, indent+`invalid line: want "#", "-" or ">" and a blank`)
		}
	}
	return strings.Join(out, "\n")
}

const (
	indent     = "  "
	costPrefix = indent + "cost: at most "
)

func leadingResults(lines []string) []string {
	n := 0
	for n < len(lines) && strings.HasPrefix(lines[n], indent) {
		n++
	}
	return lines[:n]
}

// reconcile returns the lines for a result. It keeps each bound of want that holds.
func reconcile(got Result, want []string) []string {
	var lines []string
	for _, event := range got.Events {
		lines = append(lines, indent+event)
	}
	if len(lines) == 0 {
		lines = append(lines, indent+"nothing")
	}
	bounds := parseBounds(want)
	for unit, n := range got.Costs {
		if n > bounds[unit] {
			bounds[unit] = n
		}
	}
	for _, unit := range slices.Sorted(maps.Keys(bounds)) {
		lines = append(lines, fmt.Sprint(costPrefix, bounds[unit], " ", unit))
	}
	return lines
}

func parseBounds(lines []string) map[string]int {
	bounds := make(map[string]int)
	for _, line := range lines {
		if cost, ok := strings.CutPrefix(line, costPrefix); ok {
			number, unit, _ := strings.Cut(cost, " ")
			bounds[unit], _ = strconv.Atoi(number) // an invalid line then differs from its result
		}
	}
	return bounds
}
