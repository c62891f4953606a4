package main

import (
	"bytes"
	"context"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// changes are the lines of Go files that differ from a commit. File names are relative to the
// module's root, with slashes.
type changes struct {
	lines     map[string][]lineRange
	untracked []string
}

// A lineRange has the lines from first up to, but without, end.
type lineRange struct{ first, end int }

// diffHeader matches the name of a file after the change, or the lines that a hunk adds.
var diffHeader = regexp.MustCompile(`(?m)^(?:\+\+\+ b/([^\t\n]*)|@@ -\S+ \+(\d+)(?:,(\d+))? @@)`)

// changesSince compares the working tree with a commit. Lines that have only moved with their file
// do not count.
func (r *runner) changesSince(ctx context.Context, commit string) (changes, error) {
	diff, err := r.git(ctx, "diff", "--unified=0", "--find-renames", "--relative", "--no-color", "--no-ext-diff",
		"--dst-prefix=b/", "--end-of-options", commit, "--", "*.go")
	if err != nil {
		return changes{}, err
	}
	untracked, err := r.git(ctx, "ls-files", "-z", "--others", "--", "*.go")
	if err != nil {
		return changes{}, err
	}
	c := changes{lines: map[string][]lineRange{}, untracked: strings.Split(untracked, "\x00")}
	var file string
	for _, m := range diffHeader.FindAllStringSubmatch(diff, -1) {
		if m[1] != "" {
			file = m[1]
			continue
		}
		first, _ := strconv.Atoi(m[2])
		count := 1
		if m[3] != "" {
			count, _ = strconv.Atoi(m[3])
		}
		if count > 0 {
			c.lines[file] = append(c.lines[file], lineRange{first, first + count})
		}
	}
	return c, nil
}

// touch reports whether the code that e replaces has a changed line.
func (c changes) touch(e edit) bool {
	last := e.line + strings.Count(e.old, "\n")
	return slices.Contains(c.untracked, e.file) ||
		slices.ContainsFunc(c.lines[e.file], func(r lineRange) bool { return r.first <= last && e.line < r.end })
}

func (r *runner) git(ctx context.Context, args ...string) (string, error) {
	cmd := r.command(ctx, "git", args...)
	var problem bytes.Buffer
	cmd.Stderr = &problem
	output, err := cmd.Output()
	if err != nil {
		return "", fmt.Errorf("git %s: %w: %s", args[0], err, strings.TrimSpace(problem.String()))
	}
	return string(output), nil
}
