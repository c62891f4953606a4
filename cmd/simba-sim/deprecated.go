package main

import (
	"cmp"
	"errors"
	"fmt"
	"strings"

	"github.com/spf13/cobra"
)

// reportCommand returns the former spelling of replay --html.
func reportCommand() *cobra.Command {
	var out string
	cmd := &cobra.Command{
		Use:        "report FILE",
		Deprecated: "use replay FILE --html PAGE",
		Args:       oneTrace,
		RunE: func(cmd *cobra.Command, args []string) error {
			replay := replayCommand()
			replay.SetOut(cmd.OutOrStdout())
			if err := replay.Flags().Set("html", cmp.Or(out, strings.TrimSuffix(args[0], ".json")+".html")); err != nil {
				return err
			}
			err := replay.RunE(replay, args)
			if _, violated := errors.AsType[*failedError](err); violated {
				return nil // report succeeds if it has written the page
			}
			return err
		},
	}
	cmd.Flags().StringVar(&out, "out", "", "write the page to this file (default: FILE with .html)")
	return cmd
}

// withFormerFlags makes the command experiment accept the former names of its flags.
func withFormerFlags(cmd *cobra.Command) *cobra.Command {
	renamed := map[string]string{"worlds": "seeds", "seed": "from"}
	flags := cmd.Flags()
	for former, name := range renamed {
		flags.Uint64(former, 0, "")
		flags.MarkDeprecated(former, "use --"+name)
	}
	cmd.PreRunE = func(*cobra.Command, []string) error {
		for former, name := range renamed {
			if !flags.Changed(former) {
				continue
			}
			value := flags.Lookup(former).Value.String()
			if flags.Changed(name) && flags.Lookup(name).Value.String() != value {
				return fmt.Errorf("--%s and --%s differ; remove --%[1]s", former, name)
			}
			if err := flags.Set(name, value); err != nil {
				return err
			}
		}
		return nil
	}
	return cmd
}
