package main

import (
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/simba-go/simba/sim"
)

func shrinkCommand() *cobra.Command {
	var (
		limit int
		out   string
	)
	cmd := &cobra.Command{
		Use:   "shrink FILE",
		Short: "Find fewer decisions that violate the same invariant",
		Long: `Finds fewer and smaller decisions that violate the same invariant as those of a trace,
and writes them to another trace. A decision that is left out takes its harmless value:
the message arrives, the process does not pause.`,
		Args: oneTrace,
		RunE: func(cmd *cobra.Command, args []string) error {
			if limit <= 0 {
				return fmt.Errorf("--limit is %d, want a number above zero", limit)
			}
			t, scenario, err := loadTrace(args[0])
			if err != nil {
				return err
			}
			first := simulate(scenario, t.Decisions.Chooser(), false)
			if err := t.checkApplied(args[0], first); err != nil {
				return err
			}
			if first.err == nil {
				return fmt.Errorf("the simulation of %s does not fail, so there is nothing to shrink", args[0])
			}
			if out == "" {
				out = shrunkPath(args[0])
			}
			p := newProgress(cmd.ErrOrStderr())
			same, tried := sameFailure(first.err), 0
			small := sim.Shrink(t.Decisions, limit, func(ds sim.Decisions) bool {
				tried++
				p.show("%d simulations tried", tried)
				return cmd.Context().Err() == nil && same(simulate(scenario, ds.Chooser(), false).err)
			})
			p.clear()
			s := simulate(scenario, small.Chooser(), false)
			if err := newTrace(t.Scenario, t.Seed, s.decisions, s.err).write(out); err != nil {
				return err
			}
			w := cmd.OutOrStdout()
			fmt.Fprintf(w, "%d of %d decisions are left after %d simulations:\n", len(s.decisions), len(t.Decisions), tried)
			for _, d := range s.decisions {
				fmt.Fprintf(w, "  %s: %d\n", describe(d), d.Value)
			}
			s.printResult(w)
			fmt.Fprintf(w, "Trace: %s\n", out)
			return cmd.Context().Err()
		},
	}
	cmd.Flags().IntVar(&limit, "limit", 5000, "the largest number of simulations to try")
	cmd.Flags().StringVar(&out, "out", "", "write the trace to this file (default: FILE with -small)")
	return cmd
}

// describe returns the text for a decision, without its value.
func describe(d sim.Decision) string {
	text := d.Label
	if d.About != "" {
		text += " of " + d.About
	}
	text += fmt.Sprintf(" (the %s", ordinal(d.Number))
	if d.Phase > 0 {
		text += fmt.Sprintf(" in phase %d", d.Phase)
	}
	return text + ")"
}

func ordinal(n int) string {
	suffix := "th"
	if n%100 < 11 || n%100 > 13 {
		switch n % 10 {
		case 1:
			suffix = "st"
		case 2:
			suffix = "nd"
		case 3:
			suffix = "rd"
		}
	}
	return fmt.Sprint(n, suffix)
}

// shrunkPath is the default path of the smaller trace.
func shrunkPath(path string) string { return strings.TrimSuffix(path, ".json") + "-small.json" }
