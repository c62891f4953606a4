package command

import (
	"context"

	"github.com/simba-go/simba/schedule/jobs"
	"github.com/spf13/cobra"
)

// jobsResume has the flags of simba jobs resume.
type jobsResume struct {
	*jobsCommands
}

func (c *jobsCommands) resumeCommand() *cobra.Command {
	j := &jobsResume{jobsCommands: c}
	cmd := j.command("resume NAME", "End a pause", "", "  simba jobs resume report", oneName, j.run)
	return cmd
}

func (j *jobsResume) run(ctx context.Context, args []string) error {
	return j.operate(ctx, func(op *jobs.Operator) error {
		wasPaused, err := op.Resume(ctx, args[0])
		if err != nil {
			return err
		}
		text := "%q was not paused."
		if wasPaused {
			text = "%q is resumed."
		}
		return printResult(j.asJSON, struct {
			Name      string `json:"name"`
			WasPaused bool   `json:"was_paused"`
		}{args[0], wasPaused}, text, args[0])
	})
}
