package command

import (
	"context"
	"fmt"
	"os"
	"strings"
	"time"

	"github.com/simba-go/simba/schedule/jobs"
)

// changeSet pauses or resumes a crontab or set, and prints the result with verb.
func (j *jobsCommands) changeSet(
	ctx context.Context, name, verb string, change func(*jobs.Operator) (jobs.SetChange, error),
) error {
	return j.app.operate(ctx, func(op *jobs.Operator) error {
		result, err := change(op)
		if err != nil {
			return err
		}
		if len(result.Kept) > 0 && !j.asJSON {
			fmt.Fprintln(os.Stderr, "simba: these jobs were paused separately, and keep that pause:", firstNames(result.Kept))
		}
		return printResult(j.asJSON, struct {
			Name string `json:"name"`
			jobs.SetChange
		}{name, result}, "Jobs of %q that are %s: %d.", name, verb, len(result.Jobs))
	})
}

// firstNames returns a list of jobs that is short enough for a message.
func firstNames(names []string) string {
	const mostNames = 20
	list := strings.Join(names[:min(len(names), mostNames)], ", ")
	if len(names) > mostNames {
		list += fmt.Sprintf(", and %d more that simba jobs lists", len(names)-mostNames)
	}
	return list
}

// searchTimeout limits a search that only improves a message.
const searchTimeout = 10 * time.Second

// namesInSet returns the jobs of name, if their records show that it is a crontab or set.
func namesInSet(ctx context.Context, op *jobs.Operator, name string) []string {
	ctx, cancel := context.WithTimeout(ctx, searchTimeout)
	defer cancel()
	all, _ := op.List(ctx) // a failed search must not prevent a pause in advance
	var names []string
	for _, j := range all {
		if j.Set == name {
			names = append(names, j.Name)
		}
	}
	return names
}
