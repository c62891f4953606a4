package main

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/simba-go/simba/sim/experiment"
)

const experimentHelp = `Varies one parameter, runs many simulations for each of its values, and measures how long
a failover takes, how long there is no leader, how many terms are lost without need, and
how many calls the store gets.

In each simulation the leader crashes, is cut off from the store for two lease durations,
and is frozen, in turn. In the experiments pause, drift and jump, all faults are
of one kind.

The clocks drift by --drift. As long as that is at most --bound and the store's clock
does not jump, all invariants are checked, and a violation ends the experiment. Beyond
that, two leaders at once are expected. The experiment counts how often and for how long
that happens, and what becomes of the old leader's writes. Such a row has a *.

Each leader writes to two resources, of which only one checks fencing tokens. A write is
stale if it arrives after one with a greater token. The columns are:
  failover       the time from a crash to the next valid term: the median, the 99th
                 percentile and the longest. It counts as 20 lease durations at most
  no leader      the share of time without a valid term; that of a frozen process is
                 valid until its deadline
  needless/h     terms per hour that were lost although their process had been running
                 and connected for a lease duration
  pauses lost    the share of the leader's freezes that cost it the term
  calls/s        the load on the store, from all clients together
  overlaps       how often a second valid term began; only shown if that has happened
  per fault      the overlaps divided by the faults
  mean           the mean time with two leaders
  stale refused  the stale writes that the fenced resource has refused, in the whole row
  accepted       the stale writes that the resource without fencing has accepted

--out saves the parameters, seed and version too, and never overwrites a different result.
NAME.samples.csv has each sample with its seed. Bars in the figure show the 5th to 95th
percentile. Each parameter except jump is also a flag that sets a constant.`

const experimentExamples = `  simba-sim experiment lease
  simba-sim experiment lease --values 2s,4s,8s --seeds 500
  simba-sim experiment drift jump --out figures
  simba-sim experiment loss --by resend=0s,833ms
  simba-sim experiment --loss 5% --json`

// standardExperiments run if the user names none.
var standardExperiments = []string{"lease", "latency", "loss", "pause", "nodes", "drift", "jump"}

// experimentOptions are the flags.
type experimentOptions struct {
	experiment.Experiment
	by   string
	out  string
	json bool
}

func experimentCommand() *cobra.Command {
	o := &experimentOptions{Experiment: experiment.Experiment{Setup: experiment.Defaults()}}
	cmd := &cobra.Command{
		Use:     "experiment [PARAMETER...]",
		Short:   "Measure failovers, availability and calls in many simulations",
		Long:    experimentHelp + "\n\nParameters; without one, those from lease to jump run in turn:",
		Example: experimentExamples,
		RunE: func(cmd *cobra.Command, args []string) error {
			return o.run(cmd.Context(), args, cmd.OutOrStdout(), cmd.ErrOrStderr())
		},
	}
	f := cmd.Flags()
	f.SortFlags = false
	f.StringSliceVar(&o.X.Values, "values", nil, "the values to try, such as 1s,2s,5s; for one PARAMETER")
	f.StringVar(&o.by, "by", "", "a second parameter with up to 6 values, such as lease=5s,10s")
	f.IntVar(&o.Seeds, "seeds", 100, "the number of simulations for each value")
	f.Uint64Var(&o.From, "from", 0, "the first seed; the same seeds give the same result")
	f.StringVar(&o.out, "out", "", "write CSV, all samples, JSON and a figure (SVG) for each experiment into this folder")
	f.BoolVar(&o.json, "json", false, "print the result as JSON")
	for _, p := range experiment.Parameters() {
		cmd.Long += fmt.Sprintf("\n  %-8s %s", p.Name, p.About)
		cmd.ValidArgs = append(cmd.ValidArgs, p.Name)
		if about, _, _ := strings.Cut(p.About, ";"); p.Name != "jump" { // the clock jumps in that experiment only
			f.Var(parameterFlag{p, &o.Setup}, p.Name, about)
		}
	}
	return cmd
}

// parameterFlag is the flag of a parameter.
type parameterFlag struct {
	parameter experiment.Parameter
	setup     *experiment.Setup
}

func (f parameterFlag) Set(text string) error { return f.setup.Set(f.parameter.Name, text) }
func (f parameterFlag) String() string        { return f.setup.Get(f.parameter.Name) }
func (f parameterFlag) Type() string          { return f.parameter.Type }

func (o *experimentOptions) run(ctx context.Context, names []string, out, progress io.Writer) error {
	experiments, err := o.experiments(names, progress)
	if err != nil {
		return err
	}
	if o.out != "" {
		if err := os.MkdirAll(o.out, 0o777); err != nil {
			return fmt.Errorf("--out: %w", err)
		}
	}
	var results []*experiment.Result
	for _, e := range experiments {
		r, err := e.Run(ctx)
		if err != nil {
			return err
		}
		if o.out != "" {
			path, err := r.Save(o.out)
			if err != nil {
				return fmt.Errorf("--out: %w", err)
			}
			fmt.Fprintf(progress, "experiment %s: saved as %s.csv, .samples.csv, .json and .svg\n", r.Kind, path)
		}
		if !o.json {
			r.Print(out)
		}
		results = append(results, r)
	}
	if o.json {
		e := json.NewEncoder(out)
		e.SetIndent("", "  ")
		return e.Encode(results)
	}
	if o.out != "" {
		fmt.Fprintf(out, "CSV files and figures: %s\n", o.out)
	}
	return nil
}

// experiments checks all values before the first experiment runs.
func (o *experimentOptions) experiments(names []string, progress io.Writer) (all []experiment.Experiment, err error) {
	if err := o.Setup.Validate(); err != nil {
		return nil, err
	}
	if o.X.Values != nil && len(names) != 1 {
		return nil, fmt.Errorf("--values with %d parameters, want one, such as lease", len(names))
	}
	if len(names) == 0 {
		names = standardExperiments
	}
	by, values, hasValues := strings.Cut(o.by, "=")
	if o.By.Parameter = by; hasValues {
		o.By.Values = strings.Split(values, ",")
	}
	for _, name := range names {
		e := o.Experiment
		e.X.Parameter, e.Progress = name, progressPrinter(progress, name)
		if err := e.Validate(); err != nil {
			return nil, err
		}
		all = append(all, e)
	}
	return all, nil
}

// progressPrinter returns a function that prints the progress of an experiment every 2s.
func progressPrinter(w io.Writer, name string) func(done, all int) {
	var last time.Time
	return func(done, all int) {
		switch now := time.Now(); {
		case last.IsZero():
			last = now // the experiment begins
		case now.Sub(last) >= 2*time.Second:
			last = now
			fmt.Fprintf(w, "experiment %s: %d of %d simulations\n", name, done, all)
		}
	}
}
