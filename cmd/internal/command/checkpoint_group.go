package command

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"strconv"
	"strings"
	"sync/atomic"
	"text/tabwriter"
	"time"
	"unicode/utf8"

	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/cmd/internal/exit"
	"github.com/simba-go/simba/internal/startup"
	"github.com/simba-go/simba/schedule/jobs"
)

// listCheckpoints prints the checkpoint of each partition of a group.
func (a *app) listCheckpoints(ctx context.Context, group string, asJSON bool) error {
	if err := checkName(group); err != nil {
		return err
	}
	return a.operate(ctx, func(op *jobs.Operator) error {
		list, err := op.ListCheckpoints(ctx, group)
		if err != nil {
			return err
		}
		if asJSON {
			return printResult(true, encodeCheckpoints(list), "")
		}
		table := tabwriter.NewWriter(os.Stdout, 0, 0, 2, ' ', 0)
		fmt.Fprintln(table, "PARTITION\tCHECKPOINT")
		for _, c := range list {
			fmt.Fprintf(table, "%s\t%s\n", c.Name, showCheckpoint(string(c.Value)))
		}
		return table.Flush()
	})
}

// showCheckpoint quotes a value only if a reader could not see all of it otherwise.
func showCheckpoint(value string) string {
	const none = "(none)"
	isHidden := func(r rune) bool { return r == utf8.RuneError || !strconv.IsPrint(r) }
	if value == none || value != strings.TrimSpace(value) || strings.ContainsFunc(value, isHidden) {
		return strconv.Quote(value)
	}
	return cmp.Or(value, none)
}

// restoredJSON is the result of checkpoint restore for one partition.
type restoredJSON struct {
	Name  string `json:"name"`
	Saved bool   `json:"saved"` // the store has confirmed it
	Error string `json:"error,omitempty"`
}

// restoreCheckpoints saves the checkpoints of a file.
func (a *app) restoreCheckpoints(ctx context.Context, path string, asJSON bool) error {
	list, err := unlessInterrupted(ctx, func() ([]jobs.Checkpoint, error) { return readCheckpoints(path) })
	if err != nil {
		return exit.SignalOr(ctx, exit.Usagef("cannot restore %q, so nothing has changed: %v", path, err))
	}
	return a.operateOn(ctx, func(c *connection, op *jobs.Operator) error {
		progress := startRestoreProgress(len(list))
		results := make(map[string]restoredJSON, len(list))
		err := op.RestoreCheckpoints(ctx, list, func(name string, err error) {
			result := restoredJSON{Name: name, Saved: err == nil}
			if result.Saved {
				progress.saved.Add(1)
			} else {
				result.Error = c.location.Hide(startup.OneLine(err))
				fmt.Fprintf(os.Stderr, "simba: %s: %s\n", name, result.Error)
			}
			results[name] = result
		})
		progress.stop()
		if len(results) == 0 {
			return fmt.Errorf("%w; nothing has changed", err)
		}
		ordered := make([]restoredJSON, len(list))
		for i, entry := range list {
			ordered[i] = results[entry.Name]
		}
		saved := int(progress.saved.Load())
		summary := "%d of %d checkpoints are saved."
		if saved > 0 {
			summary += " A task loads its value at its next start."
		}
		notPrinted := printResult(asJSON, ordered, summary, saved, len(list))
		if err != nil {
			return backend.NewError(err, adviceAfterRestore(saved, len(list)))
		}
		return notPrinted
	})
}

// adviceAfterRestore returns the message for a restoration that has saved only some checkpoints.
func adviceAfterRestore(saved, total int) string {
	if saved == 0 {
		return "no checkpoint is confirmed; try again"
	}
	const text = "%d of %d checkpoints are not confirmed; try again with a file that has only those, or the others are rewound twice"
	return fmt.Sprintf(text, total-saved, total)
}

// restoreProgress prints the number of saved checkpoints every two seconds, until stop is called.
type restoreProgress struct {
	saved atomic.Int64
	done  chan struct{}
}

func startRestoreProgress(total int) *restoreProgress {
	p := &restoreProgress{done: make(chan struct{})}
	go func() {
		for {
			select {
			case <-time.After(2 * time.Second):
				fmt.Fprintf(os.Stderr, "simba: waiting for the owners: %d of %d checkpoints are saved\n", p.saved.Load(), total)
			case <-p.done:
				return
			}
		}
	}()
	return p
}

func (p *restoreProgress) stop() { p.done <- struct{}{} }
