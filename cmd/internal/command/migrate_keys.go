package command

import (
	"context"
	"fmt"
	"os"
	"strings"
	"time"

	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/cmd/internal/exit"
	"github.com/simba-go/simba/cmd/internal/stores"
	"github.com/simba-go/simba/internal/startup/storeurl"
	"github.com/simba-go/simba/schedule/jobs"
)

// mayMoveKeys reports whether the store may have keys to move, and can be opened after m. A custom
// store may ignore the move, which each migration would then repeat.
func (f *migrateFlags) mayMoveKeys(l stores.Location, m backend.Migration) bool {
	isReady := len(m.Skipped) == 0 && (!f.dryRun || len(m.Steps) == 0)
	return isReady && !f.isNew && storeurl.IsOwnKind(l.Kind)
}

// moveKeys moves the keys of earlier releases, and adds that step to m. The store works without the
// step, so only a signal is an error.
func (a *app) moveKeys(ctx context.Context, f *migrateFlags, m *backend.Migration) error {
	limited, cancel := f.limit(ctx, 0)
	defer cancel()
	last, moved := time.Now(), 0
	options := jobs.MoveKeysOptions{DryRun: f.dryRun, Progress: func(count int) {
		if time.Since(last) >= progressInterval {
			last = time.Now()
			fmt.Fprintf(os.Stderr, "simba: %d records of completed keys so far\n", count)
		}
	}}
	err := a.operate(limited, func(op *jobs.Operator) (err error) {
		moved, err = op.MoveKeys(limited, options)
		return err
	})
	if moved > 0 {
		m.Steps = append(m.Steps, fmt.Sprintf("move %d records of completed keys apart from those of jobs", moved))
	}
	switch {
	case err == nil:
	case ctx.Err() != nil:
		return exit.SignalOr(ctx, err)
	case limited.Err() != nil:
		m.Skipped = append(m.Skipped, "move the other completed keys of earlier releases: repeat with --timeout 0")
	default:
		reason := strings.TrimPrefix(err.Error(), "simba: ")
		m.Skipped = append(m.Skipped, "move the completed keys of earlier releases, if any: "+reason)
	}
	return nil
}
