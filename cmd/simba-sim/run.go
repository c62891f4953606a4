package main

import (
	"fmt"
	"os"
	"strings"

	"github.com/spf13/cobra"

	"github.com/simba-go/simba/sim"
	"github.com/simba-go/simba/sim/scenario"
)

func runHelp() string {
	var b strings.Builder
	b.WriteString(`Runs one simulation and prints what happens: random faults drawn from a seed, or a
scenario with a fixed course of events.

Scenarios:
`)
	for _, s := range scenario.All() {
		first, _, _ := strings.Cut(strings.ReplaceAll(s.About, "\n", " "), ". ")
		fmt.Fprintf(&b, "  %-15s %s\n", s.Name, strings.TrimSuffix(first, "."))
	}
	return b.String()
}

func runCommand() *cobra.Command {
	var (
		seed uint64
		file string
		o    output
	)
	cmd := &cobra.Command{
		Use:   "run [SCENARIO]",
		Short: "Run one simulation and print what happens",
		Long:  runHelp(),
		Example: "  simba-sim run --seed 42\n  simba-sim run --seed 42 --messages | grep client-1\n" +
			"  simba-sim run long-pause --html pause.html",
		Args:      cobra.MaximumNArgs(1),
		ValidArgs: scenarioNames(),
		RunE: func(cmd *cobra.Command, args []string) error {
			name := strings.Join(args, "")
			scenario, err := findScenario(name)
			if err != nil {
				return err
			}
			s := simulate(scenario, sim.Random(seed), true)
			w := cmd.OutOrStdout()
			if scenario != nil {
				fmt.Fprintf(w, "%s\n%s\n\n", scenario.Name, scenario.About)
			}
			t := newTrace(name, &seed, s.decisions, s.err)
			if file != "" {
				if err := t.write(file); err != nil {
					return err
				}
			}
			command := strings.TrimSpace("go run ./cmd/simba-sim run " + name)
			if err := o.print(w, s, &t, fmt.Sprintf("%s --seed %d", command, seed)); err != nil {
				return err
			}
			if file != "" {
				fmt.Fprintf(w, "Trace: %s\n", file)
			}
			return s.failure()
		},
	}
	cmd.Flags().Uint64Var(&seed, "seed", 0, "the seed of all random decisions")
	cmd.Flags().StringVar(&file, "out", "", "write a trace for replay and shrink to this file")
	o.register(cmd)
	return cmd
}

func replayCommand() *cobra.Command {
	var o output
	cmd := &cobra.Command{
		Use:   "replay FILE",
		Short: "Repeat the simulation of a trace",
		Args:  oneTrace,
		RunE: func(cmd *cobra.Command, args []string) error {
			t, scenario, err := loadTrace(args[0])
			if err != nil {
				return err
			}
			s := simulate(scenario, t.Decisions.Chooser(), true)
			if err := t.checkApplied(args[0], s); err != nil {
				return err
			}
			if err := o.print(cmd.OutOrStdout(), s, &t, "go run ./cmd/simba-sim replay "+args[0]); err != nil {
				return err
			}
			return s.failure()
		},
	}
	o.register(cmd)
	return cmd
}

// writeFile writes a file. Its error names the content as what, such as "trace".
func writeFile(path string, data []byte, what string) error {
	if err := os.WriteFile(path, data, 0o644); err != nil {
		return fmt.Errorf("cannot write the %s: %w", what, err)
	}
	return nil
}
