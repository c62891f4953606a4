package command

import (
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"os/signal"
	"slices"
	"strconv"
	"strings"
	"syscall"

	"github.com/simba-go/simba/cmd/internal/child"
	"github.com/spf13/cobra"
)

// stopSignal is the value of --stop-signal, or zero.
type stopSignal syscall.Signal

func (s *stopSignal) add(cmd *cobra.Command) {
	cmd.Flags().Var(s, "stop-signal",
		"stop CMD alone with this signal, such as TERM or QUIT, and its other processes when it has exited")
}

// warnIfIgnored warns of a signal that CMD inherits as ignored, as after & in a script, or nohup.
func (s *stopSignal) warnIfIgnored(log *slog.Logger) {
	if *s != 0 && signal.Ignored(syscall.Signal(*s)) {
		log.Warn("simba: CMD may ignore --stop-signal, because simba was started with that signal ignored; "+
			"start simba with env --default-signal", "signal", s.String())
	}
}

// Set implements [pflag.Value]. Like kill(1), it accepts QUIT, SIGQUIT, quit and 3.
func (s *stopSignal) Set(text string) error {
	if len(child.StopSignals) == 0 {
		return errors.New("signals need Linux or macOS")
	}
	for name, sig := range child.StopSignals {
		if strings.TrimPrefix(strings.ToUpper(text), "SIG") == name || text == strconv.Itoa(int(sig)) {
			*s = stopSignal(sig)
			return nil
		}
	}
	names := slices.Sorted(maps.Keys(child.StopSignals))
	return fmt.Errorf("invalid signal %q: want one of %s", text, strings.Join(names, ", "))
}

// String implements [pflag.Value]. Zero is empty, so that the help shows no default.
func (s *stopSignal) String() string {
	for name, sig := range child.StopSignals {
		if *s == stopSignal(sig) {
			return name
		}
	}
	return ""
}

// Type implements [pflag.Value].
func (s *stopSignal) Type() string { return "SIGNAL" }
