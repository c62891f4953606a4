package child

import (
	"context"
	"os"
)

// An Unguarded is an ordinary [Process] on Windows, where no guard exists and no daemon survives.
type Unguarded struct{ process *Process }

// StartUnguarded starts a command. The caller must call Wait.
func StartUnguarded(cfg Config) (*Unguarded, error) {
	p, err := Start(context.Background(), cfg)
	return &Unguarded{p}, err
}

// Wait returns when the command has ended. If ctx ends before, it stops the command, and returns the
// cause of ctx. When kill is done, the grace ends.
func (u *Unguarded) Wait(ctx, kill context.Context) (Exit, error) {
	select {
	case <-u.process.Done():
		return u.process.Wait()
	case <-ctx.Done():
		u.process.Stop(kill)
		return Exit{}, context.Cause(ctx)
	}
}

// A PipeKeeper does nothing on Windows.
type PipeKeeper struct{}

// Keep does nothing.
func (*PipeKeeper) Keep(...*os.File) error { return nil }
