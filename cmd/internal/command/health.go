package command

import (
	"log/slog"
	"net/http"
	"strings"
	"time"

	"github.com/simba-go/simba/cmd/internal/exit"
	"github.com/simba-go/simba/cmd/internal/runner"
	"github.com/spf13/cobra"
)

// healthHelp is the part of the help that simba run and share have in common.
const healthHelp = `To replace a CMD that hangs, set --health-cmd. The shell runs it while CMD runs,
with CMD's environment. If it fails --health-retries times in a row, simba stops
CMD, which then counts as failed, whatever it exits with. The command is for
/bin/sh, without Docker's CMD or brackets. A check that succeeds ends the start
period.

`

// healthFlags describe the health check of CMD. Their names and defaults are those of Docker.
type healthFlags struct {
	command                        string
	interval, timeout, startPeriod nonNegative
	retries                        count
}

func (f *healthFlags) add(cmd *cobra.Command) {
	f.interval = nonNegative{duration(30 * time.Second)}
	f.timeout = nonNegative{duration(30 * time.Second)}
	f.retries = count{3, 1_000_000}
	flags := cmd.Flags()
	flags.StringVar(&f.command, "health-cmd", "", "shell `COMMAND` that exits with 0 while CMD is healthy")
	flags.Var(&f.interval, "health-interval", "time between two health checks")
	flags.Var(&f.timeout, "health-timeout", "time after which a health check is killed, and has failed")
	flags.Var(&f.retries, "health-retries", "number of failed checks in a row after which CMD is stopped")
	flags.Var(&f.startPeriod, "health-start-period", "time for CMD to start, in which failed checks do not count")
}

// check returns the health check that the flags of cmd describe, or nil if there is none.
func (f *healthFlags) check(cmd *cobra.Command, log *slog.Logger) (*runner.HealthCheck, error) {
	if !cmd.Flags().Changed("health-cmd") {
		for _, name := range []string{"health-interval", "health-timeout", "health-retries", "health-start-period"} {
			if cmd.Flags().Changed(name) {
				return nil, exit.Usagef("--%s needs --health-cmd", name)
			}
		}
		return nil, nil
	}
	switch {
	case strings.TrimSpace(f.command) == "":
		return nil, exit.Usagef("--health-cmd is empty: want a command for the shell")
	case f.interval.duration == 0:
		return nil, exit.Usagef("--health-interval: invalid value 0s: want more than zero")
	case f.timeout.duration == 0:
		return nil, exit.Usagef("--health-timeout: invalid value 0s: want more than zero")
	}
	if err := checkHealthShell(runner.ShellCommand(f.command)[0]); err != nil {
		return nil, err
	}
	if err := checkNotation(f.command, log); err != nil {
		return nil, err
	}
	return &runner.HealthCheck{
		Command: f.command, Interval: time.Duration(f.interval.duration), Timeout: time.Duration(f.timeout.duration),
		Retries: f.retries.value, StartPeriod: time.Duration(f.startPeriod.duration),
	}, nil
}

// whileHealthy returns a probe that is like leader, but also fails unless CMD runs and is healthy.
// health may be nil.
func whileHealthy(health *runner.HealthCheck, leader http.Handler) http.Handler {
	if health == nil {
		return leader
	}
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		isRead := r.Method == http.MethodGet || r.Method == http.MethodHead || r.Method == http.MethodOptions
		if isRead && !health.IsHealthy() {
			w.Header().Set("Cache-Control", "no-store")
			http.Error(w, "no healthy CMD runs here", http.StatusServiceUnavailable)
			return
		}
		leader.ServeHTTP(w, r)
	})
}
