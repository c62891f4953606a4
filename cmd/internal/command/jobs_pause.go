package command

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"strings"
	"time"

	"github.com/simba-go/simba/cmd/internal/exit"
	"github.com/simba-go/simba/schedule/jobs"
	"github.com/spf13/cobra"
)

const jobsPauseHelp = `Keep the runs of NAME from starting, on all processes and across restarts. NAME
is a schedule, a task of simba run, a group, a partition or a name of simba once.
The jobs of a crontab or of a set of schedules are paused one by one.

A scheduled run that is under way goes on; simba stepdown --now stops it. After
the pause, one run makes up for the ticks in between, unless you resume with
--skip-missed. A task without a schedule is stopped. simba once exits with 75,
unless its key is complete.

The command returns when each leader has confirmed the pause.`

// jobsPause has the flags of simba jobs pause.
type jobsPause struct {
	*jobsCommands
	length duration
	reason string
}

func (c *jobsCommands) pauseCommand() *cobra.Command {
	j := &jobsPause{jobsCommands: c}
	cmd := j.command("pause NAME", "Keep runs from starting", jobsPauseHelp, "  simba jobs pause report --for 2h --reason 'database repair'", oneName, j.run)
	cmd.Flags().Var(&j.length, "for", "end the pause after this time (default no limit)")
	cmd.Flags().StringVar(&j.reason, "reason", "", "`TEXT` of up to 150 characters that simba jobs shows")
	return cmd
}

func (j *jobsPause) run(ctx context.Context, args []string) error {
	if j.given("for") && j.length <= 0 {
		return exit.Usagef("--for: want more than zero")
	}
	name := args[0]
	return j.operate(ctx, func(op *jobs.Operator) error {
		found, err := op.List(ctx, name)
		unknown := errors.Is(err, jobs.ErrNotFound)
		if err != nil && !unknown {
			return err
		}
		if unknown || found[0].Kind == jobs.KindOther && found[0].Leader == "" {
			if err := refuseSet(ctx, op, name); err != nil {
				return err
			}
		}
		p, err := op.Pause(ctx, name, jobs.PauseOptions{For: time.Duration(j.length), Reason: j.reason})
		switch {
		case err != nil:
			return err
		case unknown:
			hint := cmp.Or(suggestJob(ctx, op, args), "; check the name")
			fmt.Fprintf(os.Stderr, "simba: the store has no other record of %q, and no process leads it%s\n", name, hint)
		case found[0].Kind == jobs.KindOnce:
			fmt.Fprintln(os.Stderr, "simba: callers with an older release do not obey a pause")
		case found[0].Running:
			fmt.Fprintf(os.Stderr, "simba: a run that is under way goes on; simba stepdown %s --now stops it\n", name)
		}
		if p.Reason != j.reason {
			fmt.Fprintln(os.Stderr, "simba: the reason was changed, to hide a possible secret or to fit its note")
		}
		return printResult(j.asJSON, struct {
			Name string `json:"name"`
			jobs.Pause
		}{name, p}, "%q is %v.", name, p)
	})
}

// refuseSet returns an error that names the jobs of name, if their records show that it is a set.
func refuseSet(ctx context.Context, op *jobs.Operator, name string) error {
	const searchTimeout, mostNames = 10 * time.Second, 20
	ctx, cancel := context.WithTimeout(ctx, searchTimeout)
	defer cancel()
	all, _ := op.List(ctx) // a failed search must not prevent a pause in advance
	var names []string
	for _, j := range all {
		if j.Set == name {
			names = append(names, j.Name)
		}
	}
	if len(names) == 0 {
		return nil
	}
	list := strings.Join(names[:min(len(names), mostNames)], ", ")
	if len(names) > mostNames {
		list += fmt.Sprintf(", and %d more that simba jobs lists", len(names)-mostNames)
	}
	return exit.Usagef("nothing was paused: %q is a crontab or a set of schedules; pause its jobs one by one: %s", name, list)
}
