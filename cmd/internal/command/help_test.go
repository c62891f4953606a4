package command

import (
	"strings"
	"testing"

	"github.com/spf13/cobra"
)

// TestExamplesComeBeforeTheLongText checks the order in the help of each command, and that the help
// has all of the command's text.
func TestExamplesComeBeforeTheLongText(t *testing.T) {
	const maxSummaryLines = 4
	var check func(cmd *cobra.Command)
	check = func(cmd *cobra.Command) {
		if !cmd.IsAvailableCommand() || cmd.Name() == "completion" { // cobra writes its texts
			return
		}
		name := cmd.CommandPath()
		text := printed(t, append(strings.Fields(name)[1:], "--help")...)
		summary, details, _ := strings.Cut(strings.TrimSpace(cmd.Long), "\n\n")
		if strings.Count(summary, "\n") >= maxSummaryLines || !strings.HasSuffix(summary, ".") {
			t.Errorf("%s: want a summary of whole sentences, in up to %d lines; got\n%s", name, maxSummaryLines, summary)
		}
		rest, ok := strings.CutPrefix(text, summary+"\n\nUsage:\n")
		for _, part := range []string{"\nExamples:\n" + cmd.Example, details, "\nFlags"} {
			if ok {
				_, rest, ok = strings.Cut(rest, part)
			}
		}
		if !ok {
			t.Errorf("%s: want the summary, usage, examples, details and flags, in this order; got\n%s", name, text)
		}
		for _, sub := range cmd.Commands() {
			check(sub)
		}
	}
	check(new(app).root())
}
