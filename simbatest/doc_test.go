package simbatest_test

import (
	"os"
	"regexp"
	"strings"
	"testing"
)

// TestExamplesInDocuments checks that the code of docs/testing.md and of the package documentation is code of
// example_test.go, which is compiled and tested. test/tutorials runs the program for PostgreSQL.
func TestExamplesInDocuments(t *testing.T) {
	tested := trimLines(readFile(t, "example_test.go") + readFile(t, "../test/outside/check_test.go"))
	for file, block := range map[string]*regexp.Regexp{
		"../docs/testing.md": regexp.MustCompile("(?s)```go\n(.*?)```"),
		"doc.go":             regexp.MustCompile(`((?m:^//\t.*\n|^//\n//\t.*\n)+)`),
	} {
		blocks := block.FindAllStringSubmatch(readFile(t, file), -1)
		if len(blocks) == 0 {
			t.Errorf("%s has no code", file)
		}
		for _, b := range blocks {
			if strings.Contains(b[1], "func TestSeats(") {
				continue
			}
			if code := trimLines(strings.ReplaceAll(b[1], "//\t", "")); !strings.Contains(tested, code) {
				t.Errorf("%s has code that is not in example_test.go:\n%s", file, code)
			}
		}
	}
}

// trimLines removes empty lines, and the indentation of the others.
func trimLines(code string) string {
	var b strings.Builder
	for line := range strings.Lines(code) {
		if line = strings.TrimSpace(line); line != "" && line != "//" {
			b.WriteString(line + "\n")
		}
	}
	return b.String()
}

func readFile(t *testing.T, name string) string {
	t.Helper()
	text, err := os.ReadFile(name)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}
