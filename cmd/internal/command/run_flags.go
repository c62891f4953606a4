package command

import (
	"github.com/simba-go/simba/cmd/internal/child"
	"github.com/simba-go/simba/cmd/internal/exit"
	"github.com/spf13/cobra"
)

// descendantFlags say what happens to the processes that CMD leaves behind.
type descendantFlags struct {
	wait, strict, spareAfterFailure bool
	isService                       bool // CMD is that of run or share, whose restart a helper process must not delay
}

func (f *descendantFlags) add(cmd *cobra.Command) {
	cmd.Flags().BoolVar(&f.wait, "wait-descendants", false,
		"when CMD exits, keep the lease until all its processes have ended, even daemons")
	cmd.Flags().BoolVar(&f.strict, "strict-descendants", false,
		"when CMD exits, stop its background processes, as run and share do by default; a run of once or schedule then fails")
	cmd.MarkFlagsMutuallyExclusive("wait-descendants", "strict-descendants")
	f.addSpare(cmd)
}

func (f *descendantFlags) addSpare(cmd *cobra.Command) {
	cmd.Flags().BoolVar(&f.spareAfterFailure, "spare-after-failure", false,
		"let the daemons of CMD also outlive a failed run")
}

func (f descendantFlags) mode() child.Descendants {
	switch {
	case f.wait:
		return child.AwaitAll
	case f.strict, f.isService:
		return child.StopSession
	}
	return child.AwaitSession
}

// recordStderrUsage describes the flag --record-stderr.
const recordStderrUsage = "if CMD fails, add the last 600 bytes of its standard error to the failure that simba jobs shows"

func checkSkippedCode(code int) error {
	if code < 0 || code > 255 {
		return exit.Usagef("--skipped-code: invalid value %d: want 0 to 255", code)
	}
	return nil
}
