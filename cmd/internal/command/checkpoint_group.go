package command

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"text/tabwriter"
	"time"
	"unicode/utf8"

	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/cmd/internal/exit"
	"github.com/simba-go/simba/cmd/internal/stores"
	"github.com/simba-go/simba/internal/group"
	"github.com/simba-go/simba/internal/startup"
	"github.com/simba-go/simba/schedule/jobs"
)

// listCheckpoints prints the checkpoint of each partition of a group.
func (a *app) listCheckpoints(ctx context.Context, name string, asJSON bool) error {
	if err := checkName(name); err != nil {
		return err
	}
	return a.operate(ctx, func(op *jobs.Operator) error {
		list, err := op.ListCheckpoints(ctx, name)
		if errors.Is(err, jobs.ErrNotFound) {
			return fmt.Errorf("%w; a group exists from its first start", err)
		}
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
	err = a.operate(ctx, func(op *jobs.Operator) error {
		unused := groupsWithoutCheckpoints(ctx, op, list)
		progress := startRestoreProgress(len(list))
		results := make(map[string]restoredJSON, len(list))
		err := op.RestoreCheckpoints(ctx, list, func(name string, err error) {
			result := restoredJSON{Name: name, Saved: err == nil}
			if result.Saved {
				progress.saved.Add(1)
			} else {
				result.Error = startup.OneLine(err)
				fmt.Fprintf(os.Stderr, "simba: %s: %s\n", name, result.Error)
			}
			results[name] = result
		})
		progress.stop()
		if errors.Is(err, jobs.ErrNotFound) && len(results) == 0 {
			return fmt.Errorf("%w; nothing has changed; %s", err, adviceBeforeFirstStart)
		}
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
			warnOfUnusedCheckpoints(unused)
		}
		notPrinted := printResult(asJSON, ordered, summary, saved, len(list))
		if err != nil {
			return backend.NewError(err, adviceAfterRestore(saved, len(list)))
		}
		return notPrinted
	})
	if stores.LacksFile(err) {
		return exit.With(exit.From(err).Code, fmt.Errorf("%w; to set checkpoints before the first start, run simba migrate, and then %s", err, saveEachValue))
	}
	return err
}

// The store learns of a group and its partitions only when the first member starts.
const (
	saveEachValue          = "set each value with: simba checkpoint save --name GROUP:NUMBER VALUE"
	adviceBeforeFirstStart = "if the group has never started, " + saveEachValue
)

// groupsWithoutCheckpoints returns the groups in list that are known to have no checkpoint in any
// partition. It stops at an error, which the restoration reports if it lasts.
func groupsWithoutCheckpoints(ctx context.Context, op *jobs.Operator, list []jobs.Checkpoint) (groups []string) {
	seen := make(map[string]bool)
	for _, c := range list {
		lease, _ := group.ParseName(c.Name)
		if seen[lease.Group] {
			continue
		}
		seen[lease.Group] = true
		value, err := op.LoadCheckpoint(ctx, c.Name)
		if err != nil {
			return groups
		}
		if value != nil { // the usual case needs no read of the other partitions
			continue
		}
		all, err := op.ListCheckpoints(ctx, lease.Group)
		if err != nil {
			return groups
		}
		if !slices.ContainsFunc(all, func(c jobs.Checkpoint) bool { return len(c.Value) > 0 }) {
			groups = append(groups, lease.Group)
		}
	}
	return groups
}

func warnOfUnusedCheckpoints(groups []string) {
	const text = "simba: %q had no checkpoints before; if its tasks keep their positions elsewhere, nothing is rewound\n"
	for _, name := range groups {
		fmt.Fprintf(os.Stderr, text, name)
	}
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
