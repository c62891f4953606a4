package main

import (
	"fmt"
	"io"
	"strings"
)

// report prints the table and the examples. It returns errWorse if there are any.
func (o options) report(out io.Writer, rows []row) (err error) {
	fmt.Fprintf(out, "\n%-40s %9s %9s %6s %6s\n", "score", "old", "new", "worse", "better")
	for _, r := range rows {
		fmt.Fprintf(out, "%-40s %9.0f %9.0f %6d %6d  %s\n", r.name, r.old, r.new, r.worse, r.better, r.verdict())
	}
	for _, r := range rows {
		for _, p := range r.examples {
			err = errWorse
			fmt.Fprintf(out, "\n%s: from %.6g to %.6g in\n", r.name, p.old.Scores[r.index].Value, p.new.Scores[r.index].Value)
			for _, part := range p.parts() {
				fmt.Fprintf(out, "    %s\n", part)
			}
			fmt.Fprintf(out, "  %s\n", o.repeatCommand(p.story))
		}
	}
	return err
}

func (r row) verdict() string {
	switch {
	case r.isSumWorse:
		return "WORSE in sum"
	case len(r.examples) > 0:
		return "WORSE in a story"
	case r.hasException:
		return "ok, with an exception"
	}
	return "ok"
}

func (o options) repeatCommand(s story) string {
	command := "make regressions"
	if o.old != "" {
		command += " OLD=" + o.old
	}
	if o.new != "" {
		command += " NEW=" + o.new
	}
	return fmt.Sprintf("%s ARGS='-story %v'", command, s)
}

// printLogs prints what has happened in a story on each commit.
func printLogs(out io.Writer, j *judge, s story) error {
	p, err := j.playBoth(request{story: s, WantsLog: true})
	if err != nil {
		return err
	}
	fmt.Fprintf(out, "old:\n%s\n\nnew:\n%s\n\n", strings.Join(p.old.Log, "\n"), strings.Join(p.new.Log, "\n"))
	return nil
}
