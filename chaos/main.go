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
	"sync"
	"syscall"
	"time"

	"github.com/simba-go/simba/chaos/deployment"
)

func main() {
	if len(os.Args) > 1 && os.Args[1] == workerCommand {
		runWorker(os.Args[2:])
		return
	}
	c := config{out: os.Stdout, patience: time.Minute, only: new(regexp.Regexp)}
	names := flag.String("store", strings.Join(slices.Sorted(maps.Keys(stores)), ","),
		"some of "+storeNames()+"; "+allReplicated+" stands for those with a hyphen")
	together := flag.Bool("together", false, "test the stores at the same time, not one after the other")
	flag.DurationVar(&c.rest, "rest", 0, "the longest pause between two locks of a name in one process, to save CPU time")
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
	list := strings.Split(strings.ReplaceAll(*names, allReplicated, strings.Join(deployment.Replicated(), ",")), ",")
	if failed := runAll(ctx, c, list, *together); failed != nil {
		fmt.Fprintln(os.Stderr, "chaos:", failed)
		os.Exit(1)
	}
}

// runAll tests the stores, and returns the errors of all.
func runAll(ctx context.Context, c config, names []string, together bool) error {
	removeCertificate, err := deployment.Trust()
	if err != nil {
		return err
	}
	errs := make([]error, len(names))
	var running sync.WaitGroup
	for i := 0; i < len(names) && ctx.Err() == nil; i++ {
		running.Go(func() {
			if err := run(ctx, c, names[i]); err != nil {
				fmt.Fprintf(c.out, "%s: FAILED\n", names[i])
				errs[i] = fmt.Errorf("%s: %w", names[i], err)
			}
		})
		if !together {
			running.Wait()
		}
	}
	running.Wait()
	return errors.Join(append(errs, removeCertificate())...)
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
	case c.rest < 0:
		return fmt.Errorf("invalid -rest %v: want at least 0", c.rest)
	case c.lease < time.Second:
		return fmt.Errorf("invalid -lease %v: want at least 1s", c.lease)
	}
	return nil
}
