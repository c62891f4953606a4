package command

import (
	"github.com/simba-go/simba/cmd/internal/child"
	"github.com/simba-go/simba/cmd/internal/exit"
	"github.com/spf13/cobra"
)

// descendantFlags say what happens to the processes that CMD leaves behind.
type descendantFlags struct{ wait, strict, spareAfterFailure bool }

func (f *descendantFlags) add(cmd *cobra.Command) {
	cmd.Flags().BoolVar(&f.wait, "wait-descendants", false,
		"when CMD exits, keep the lease until all processes that it has started have ended")
	cmd.Flags().BoolVar(&f.strict, "strict-descendants", false,
		"when CMD exits, also stop its other process groups; for once and schedule, a run that leaves any has failed")
	cmd.MarkFlagsMutuallyExclusive("wait-descendants", "strict-descendants")
	f.addSpare(cmd)
}

func (f *descendantFlags) addSpare(cmd *cobra.Command) {
	cmd.Flags().BoolVar(&f.spareAfterFailure, "spare-after-failure", false,
		"let the processes that outlive a successful run also outlive a failed one")
}

func (f descendantFlags) mode() child.Descendants {
	switch {
	case f.wait:
		return child.AwaitAll
	case f.strict:
		return child.StopSession
	}
	return child.StopGroup
}

// recordStderrUsage describes the flag --record-stderr.
const recordStderrUsage = "if CMD fails, add the end of its standard error to the failure that simba jobs shows"

func checkSkippedCode(code int) error {
	if code < 0 || code > 255 {
		return exit.Usagef("--skipped-code: invalid value %d: want 0 to 255", code)
	}
	return nil
}
