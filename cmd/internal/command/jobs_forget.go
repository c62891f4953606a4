package command

import (
	"context"
	"fmt"
	"os"
	"time"

	"github.com/simba-go/simba/cmd/internal/exit"
	"github.com/simba-go/simba/cmd/internal/tty"
	"github.com/simba-go/simba/schedule/jobs"
	"github.com/spf13/cobra"
)

const jobsForgetHelp = `Remove all that the job or group NAME has left in the store: ticks, results,
checkpoints, pauses and completed keys. With --key, let one key of simba once
run again; for --per, "simba jobs NAME" shows the last key. A key that is not
complete keeps its checkpoint.

The command refuses while a process has the job or runs the key. It returns when
the store has freed the space. After an interruption, run it again.

--json prints an object with the fields name, key and removed.`

// jobsForget has the flags of simba jobs forget.
type jobsForget struct {
	*jobsCommands
	key string
	yes bool
}

func (c *jobsCommands) forgetCommand() *cobra.Command {
	j := &jobsForget{jobsCommands: c}
	cmd := j.command("forget NAME", "Remove a deleted job, or a completed key", jobsForgetHelp,
		"  simba jobs forget billing --key 2027-01\n  simba jobs forget old-report --yes", oneName, j.run)
	cmd.Flags().StringVar(&j.key, "key", "", "forget only this `KEY`")
	cmd.Flags().BoolVar(&j.yes, "yes", false, "do not ask for a confirmation")
	return cmd
}

func (j *jobsForget) run(ctx context.Context, args []string) error {
	if !j.yes && !tty.IsTerminal(os.Stdin) {
		return exit.Usagef("simba jobs forget asks for a confirmation, but the input is not a terminal; add --yes")
	}
	result := struct {
		Name    string `json:"name"`
		Key     string `json:"key"`
		Removed int    `json:"removed"`
	}{Name: args[0], Key: j.key}
	what := fmt.Sprintf("%q with its ticks, results, checkpoints, pauses and completed keys", result.Name)
	if j.given("key") {
		what = fmt.Sprintf("the key %.64q of %q", j.key, result.Name)
	}
	return j.operate(ctx, func(op *jobs.Operator) (err error) {
		if !j.yes {
			if ok, err := confirm(ctx, "Forget "+what+"? Its work can then run again."); err != nil || !ok {
				return err
			}
		}
		if j.given("key") {
			result.Removed, err = 1, op.ForgetKey(ctx, result.Name, j.key)
		} else {
			result.Removed, err = op.Forget(ctx, result.Name, jobs.ForgetOptions{Progress: forgetProgress()})
		}
		if err != nil {
			return err
		}
		return printResult(j.asJSON, result, "The store has forgotten %s.", what)
	})
}

// progressInterval is the time between two lines about the progress of long work.
const progressInterval = 2 * time.Second

// forgetProgress returns a function that prints the progress of long work, every few seconds.
func forgetProgress() func(jobs.ForgetProgress) {
	last := time.Now()
	return func(p jobs.ForgetProgress) {
		if time.Since(last) < progressInterval {
			return
		}
		last = time.Now()
		if p.Freeing {
			fmt.Fprintf(os.Stderr, "simba: %d records are removed; freeing their space\n", p.Removed)
		} else {
			fmt.Fprintf(os.Stderr, "simba: %d records are removed so far\n", p.Removed)
		}
	}
}
