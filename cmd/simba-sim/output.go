package main

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/simba-go/simba/sim"
	"github.com/simba-go/simba/sim/scenario"
	"github.com/simba-go/simba/sim/timeline"
)

// output has the flags for the output of a simulation.
type output struct {
	messages bool
	html     string
}

func (o *output) register(cmd *cobra.Command) {
	cmd.Flags().BoolVar(&o.messages, "messages", false, "print the messages to and from the store as well")
	cmd.Flags().StringVar(&o.html, "html", "", "write a timeline to this file, a web page that needs no server")
}

// print prints a simulation, and writes its timeline if the user has asked for one. The
// timeline shows command, which repeats the simulation.
func (o *output) print(w io.Writer, s *simulation, t *trace, command string) error {
	if o.html != "" {
		var page bytes.Buffer
		if err := timeline.Write(&page, s.report(t, command)); err != nil {
			return err
		}
		if err := writeFile(o.html, page.Bytes(), "page"); err != nil {
			return err
		}
	}
	for _, line := range s.lines(o.messages) {
		fmt.Fprintln(w, line)
	}
	s.printResult(w)
	if o.html != "" {
		fmt.Fprintf(w, "Timeline: %s\n", o.html)
	}
	return nil
}

func (s *simulation) report(t *trace, command string) timeline.Run {
	r := timeline.Run{
		Title:   t.title(),
		Command: command,
		Params: []timeline.Param{
			{Name: "lease", Value: s.Params.Lease.String()},
			{Name: "renew interval", Value: s.Params.RenewInterval.Round(time.Millisecond).String()},
			{Name: "drift", Value: fmt.Sprint(s.Params.Drift)},
			{Name: "margin", Value: s.Params.Margin.String()},
			{Name: "decisions", Value: fmt.Sprint(len(s.decisions))},
		},
		Length: time.Duration(s.Now()),
		// The page has a section of its own for the violation.
		Entries: slices.DeleteFunc(slices.Clone(s.entries), func(e sim.Entry) bool { return e.Kind == sim.KindViolation }),
	}
	errors.As(s.err, &r.Violation)
	if s := scenario.Find(t.Scenario); s != nil {
		r.About = s.About
	}
	return r
}
