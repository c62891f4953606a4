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

func TestEachSubcommandHasHelp(t *testing.T) {
	paths := []string{"checkpoint load", "checkpoint save", "checkpoint list", "checkpoint restore"}
	var collect func(cmd *cobra.Command)
	collect = func(cmd *cobra.Command) {
		if len(cmd.ValidArgs) > 0 || strings.Contains(cmd.Use, "|") {
			t.Errorf("%s: the words of %q have no help; make them commands", cmd.CommandPath(), cmd.Use)
		}
		for _, sub := range cmd.Commands() {
			if sub.IsAvailableCommand() {
				paths = append(paths, strings.TrimPrefix(sub.CommandPath(), "simba "))
				collect(sub)
			}
		}
	}
	collect(new(app).root())
	for _, path := range paths {
		words := strings.Fields(path)
		text := printed(t, append([]string{"help"}, words...)...)
		if !strings.Contains(text, "Usage:\n  simba "+path) {
			t.Errorf("help %s: got\n%s", path, text)
		}
		expectEqual(t, path+" --help", printed(t, append(words, "--help")...), text)
	}
	if got := printed(t, "__complete", "help", "checkpoint", ""); !strings.Contains(got, "\nrestore\t") {
		t.Errorf("the completion of help checkpoint is %s", got)
	}
}
