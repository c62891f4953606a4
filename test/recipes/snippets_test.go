//go:build unix

package recipes_test

import (
	"os"
	"regexp"
	"strings"
	"testing"
)

const root = "../../"

// A snippet is a block of Go code, a command of simba, or a line of a crontab with its options.
type snippet struct {
	code         string
	isJob        bool   // false for Go code that starts no schedule
	introduction string // the text of its section before it
}

var (
	markdownBlock = regexp.MustCompile("(?s)```(\\w+)\n(.*?)```")
	commentBlock  = regexp.MustCompile(`(?m)(?:^//\t.*\n)+`)
	goFunction    = regexp.MustCompile(`(?m)((?:^//.*\n)*)(^func .*\{\n(?s:.*?)^\}\n)`)
	helpExamples  = regexp.MustCompile("Examples = `([^`]*)`")

	scheduleCall  = regexp.MustCompile(`\.Schedule(Set|SetWith)?\(`)
	callInProgram = regexp.MustCompile(`_, err = client\.Schedule\((.*,\n)*.*\)\n`)
	// jobLine matches a line of a crontab, or else a command of simba with its continued lines.
	jobLine = regexp.MustCompile(
		`(?m)^(# simba:.*\n)?(@\w+|[\d*]\S*( +[\w*]\S*){4}) .*|simba,? (schedule|cron|once)\b(.*\\\n)*.*`)
	jobCommand  = regexp.MustCompile(`simba (schedule|cron|once|lock) .*`)
	punctuation = strings.NewReplacer("\\\n", "", ", ", " ", `"`, "", "]", "")
)

func read(t *testing.T, path string) string {
	t.Helper()
	text, err := os.ReadFile(path)
	check(t, err)
	return string(text)
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// snippetsOf returns the code in a page of the manual, in doc.go, in a help's examples, or in a file
// of an example.
func snippetsOf(t *testing.T, page string) (all []snippet) {
	t.Helper()
	text := read(t, root+page)
	switch {
	case page == "doc.go":
		for section := range strings.SplitSeq(text, "\n// # ") {
			for _, at := range commentBlock.FindAllStringIndex(section, -1) {
				all = append(all, goSnippet(strings.ReplaceAll(section[at[0]:at[1]], "//\t", ""), section[:at[0]]))
			}
		}
	case strings.HasPrefix(page, "examples/deploy/"):
		return commandSnippets(text, text)
	case isGoExample(page):
		for _, function := range goFunction.FindAllStringSubmatch(text, -1) {
			all = append(all, goSnippet(function[2], function[1]))
		}
	case strings.HasSuffix(page, ".go"):
		for section := range strings.SplitSeq(helpExamples.FindStringSubmatch(text)[1], "  # ") {
			comment, _, _ := strings.Cut(section, "\n")
			all = append(all, commandSnippets(section, comment)...)
		}
	default:
		for section := range strings.SplitSeq(text, "\n## ") {
			for _, at := range markdownBlock.FindAllStringSubmatchIndex(section, -1) {
				introduction, language, code := section[:at[0]], section[at[2]:at[3]], section[at[4]:at[5]]
				if language == "go" {
					all = append(all, goSnippet(code, introduction))
				} else if language != "console" && language != "text" {
					all = append(all, commandSnippets(code, introduction)...)
				}
			}
		}
	}
	return all
}

// isGoExample reports whether page is Go code whose functions readers copy.
func isGoExample(page string) bool {
	return strings.HasSuffix(page, ".go") && (strings.HasPrefix(page, "examples/") || strings.HasPrefix(page, "adapters/"))
}

// goSnippet returns a block of code. Of a whole program, it returns only the call of Schedule.
func goSnippet(code, introduction string) snippet {
	if call := callInProgram.FindString(code); call != "" && strings.HasPrefix(code, "package ") {
		code = call
	}
	return snippet{code, scheduleCall.MatchString(code), introduction}
}

// commandSnippets returns the jobs in a script, a crontab, a unit or a manifest.
func commandSnippets(block, introduction string) (all []snippet) {
	for _, code := range jobLine.FindAllString(block, -1) {
		if command := jobCommand.FindString(punctuation.Replace(code)); command != "" {
			command, _, _ = strings.Cut(command, " #")
			code = strings.Join(strings.Fields(command), " ")
		}
		// A key has no ticks: its caller repeats the call.
		if !strings.Contains(code, " --key ") {
			all = append(all, snippet{code, true, introduction})
		}
	}
	return all
}
