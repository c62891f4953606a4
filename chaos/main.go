// Command chaos looks for a second leader on real stores. Processes that use only the public API compete for elections and locks, while it kills
// and suspends them, disturbs their connections, and kills, suspends and restores the server. README.md explains it.
//
//	go run . -store redis,postgres -time 30m
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"maps"
	"os"
	"os/signal"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"time"
)

func main() {
	if len(os.Args) > 1 && os.Args[1] == workerCommand {
		runWorker(os.Args[2:])
		return
	}
	c := config{out: os.Stdout, patience: time.Minute, only: new(regexp.Regexp)}
	names := flag.String("store", strings.Join(slices.Sorted(maps.Keys(stores)), ","), "the stores, one after the other")
	flag.DurationVar(&c.time, "time", time.Minute, "how long each store is tested; the last round of faults is completed")
	flag.TextVar(c.only, "faults", regexp.MustCompile(""), "inject only the faults whose names match this `regexp`")
	flag.DurationVar(&c.lease, "lease", 2*time.Second, "the lease duration of the processes")
	flag.IntVar(&c.processes, "processes", 4, "the number of processes")
	flag.Parse()
	if err := c.validate(flag.Args()); err != nil {
		fmt.Fprintln(os.Stderr, "chaos:", err)
		os.Exit(2)
	}

	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	var failed error
	for name := range strings.SplitSeq(*names, ",") {
		if err := run(ctx, c, name); err != nil {
			failed = errors.Join(failed, fmt.Errorf("%s: %w", name, err))
		}
		if ctx.Err() != nil {
			break
		}
	}
	if failed != nil {
		fmt.Fprintln(os.Stderr, "chaos:", failed)
		os.Exit(1)
	}
}

// validate checks the values of the flags, and the arguments after them.
func (c config) validate(args []string) error {
	switch {
	case len(args) > 0:
		return fmt.Errorf("unexpected argument %q: want only flags, such as -store redis", args[0])
	case c.processes < 2:
		return fmt.Errorf("invalid -processes %d: want at least 2", c.processes)
	case c.time <= 0:
		return fmt.Errorf("invalid -time %v: want more than 0", c.time)
	case c.lease < time.Second:
		return fmt.Errorf("invalid -lease %v: want at least 1s", c.lease)
	}
	return nil
}
