package child

import (
	"os/exec"
	"sync"
	"sync/atomic"
)

var (
	// guards has the process ids of the guards that close has yet to reap, and of the other children
	// whose status is awaited. The reaper of orphans leaves them alone.
	guards sync.Map
	// starting counts the children that may exist, and even have ended, but are not in guards yet.
	starting atomic.Int64
)

// startAwaited calls start, which starts cmd, and enters the process in guards. The caller must
// remove it after cmd.Wait.
func startAwaited(cmd *exec.Cmd, start func() error) error {
	starting.Add(1)
	defer starting.Add(-1)
	if err := start(); err != nil {
		return err
	}
	guards.Store(cmd.Process.Pid, nil)
	return nil
}

// RunHelper is like cmd.Run, but keeps [AdoptOrphans] from taking the status of the process.
func RunHelper(cmd *exec.Cmd) error {
	if err := startAwaited(cmd, cmd.Start); err != nil {
		return err
	}
	defer guards.Delete(cmd.Process.Pid)
	return cmd.Wait()
}
