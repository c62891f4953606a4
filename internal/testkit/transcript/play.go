package transcript

import (
	"errors"
	"flag"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"unicode/utf8"
)

var update = flag.Bool("update", false, "rewrite the steps in testdata that fail")

// Result is what a step has caused.
type Result struct {
	Events []string       // in order
	Costs  map[string]int // by unit, such as "reads"
}

// A Player runs the commands of one line.
type Player func(commands string) Result

// Play runs each scenario of the files that match pattern as a subtest, with a new player.
func Play(t *testing.T, pattern string, newPlayer func(t *testing.T) Player) {
	playFiles(t, pattern, func(t *testing.T, use func(Player)) { use(newPlayer(t)) })
}

// PlayInBubbles is [Play] for a player with goroutines. Each scenario runs in [synctest.Test].
func PlayInBubbles(t *testing.T, pattern string, newPlayer func(t *testing.T) Player) {
	playFiles(t, pattern, func(t *testing.T, use func(Player)) {
		synctest.Test(t, func(t *testing.T) { use(newPlayer(t)) })
	})
}

// A runner calls use with a new player.
type runner func(t *testing.T, use func(Player))

func playFiles(t *testing.T, pattern string, run runner) {
	files, err := filepath.Glob(pattern)
	if err != nil || len(files) == 0 {
		t.Fatalf("no file matches %s: %v", pattern, err)
	}
	for _, file := range files {
		playFile(t, file, run)
	}
}

func playFile(t *testing.T, file string, run runner) {
	data, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	blocks := strings.Split(strings.TrimSpace(strings.ReplaceAll(string(data), "\r", "")), "\n\n")
	heading := "#"
	for i, want := range blocks {
		if err := checkForm(want); err != nil {
			t.Fatalf("%s: %v:\n%s", file, err, want)
		}
		if strings.HasPrefix(want, "## ") {
			heading = want[1:]
			continue
		}
		rule, _, _ := strings.Cut(want[len("# "):], "\n")
		t.Run(strings.TrimSuffix(filepath.Base(file), ".txt")+"/"+rule, func(t *testing.T) {
			run(t, func(player Player) {
				play(heading, player)
				blocks[i] = play(want, player)
			})
			if blocks[i] != want && !*update {
				t.Errorf("%s: got:\n%s\n\nwant:\n%s", file, blocks[i], want)
			}
		})
	}
	if *update {
		if err := os.WriteFile(file, []byte(strings.Join(blocks, "\n\n")+"\n"), 0o644); err != nil {
			t.Fatal(err)
		}
	}
}

// checkForm returns an error unless a block is a heading, or a scenario that checks something.
func checkForm(block string) error {
	isHeading := strings.HasPrefix(block, "## ")
	if !isHeading && !(strings.HasPrefix(block, "# ") && strings.Contains(block, "\n> ")) {
		return errors.New(`want "## HEADING", or "# RULE" and a step with ">"`)
	}
	for _, line := range strings.Split(block, "\n")[1:] {
		if isHeading && !strings.HasPrefix(line, "- ") && !strings.HasPrefix(line, "# ") {
			return errors.New(`a heading has only lines with "#" or "-"`)
		}
	}
	for line := range strings.SplitSeq(block, "\n") {
		if utf8.RuneCountInString(line) > maxLine && !strings.HasPrefix(line, indent) {
			return fmt.Errorf("a line has more than %d characters", maxLine)
		}
	}
	return nil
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
	continued  = indent + "    "
	costPrefix = indent + "cost: at most "
	maxLine    = 100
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
		lines = append(lines, wrap(indent+event)...)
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

// wrap breaks a long line at blanks, or within a long word after commas.
func wrap(line string) (lines []string) {
	for utf8.RuneCountInString(line) > maxLine {
		head := string([]rune(line)[:maxLine])
		end := strings.LastIndex(head, " ")
		if end < maxLine/2 {
			end = strings.LastIndex(head, ",") + 1
		}
		if end < maxLine/2 {
			end = len(head)
		}
		lines, line = append(lines, line[:end]), continued+strings.TrimPrefix(line[end:], " ")
	}
	return append(lines, line)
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
