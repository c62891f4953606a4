// Command chaos looks for a second leader and for lost job records on real stores. Processes that use only the public API compete for elections and locks, while it kills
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

	"golang.org/x/sync/errgroup"

	"github.com/simba-go/simba/internal/testkit/testseed"
	"github.com/simba-go/simba/test/chaos/deployment"
)

// random draws the faults and the work. Each worker has its own sequence.
var random = testseed.New("chaos " + os.Getenv(workerVariable))

func main() {
	if len(os.Args) > 1 && os.Args[1] == workerCommand {
		runWorker(os.Args[2:])
		return
	}
	c := config{out: os.Stdout, patience: time.Minute, only: new(regexp.Regexp)}
	names := flag.String("store", strings.Join(slices.Sorted(maps.Keys(stores)), ","),
		"some of "+storeNames()+"; "+allReplicated+" stands for those with a hyphen")
	together := flag.Bool("together", false, "test all stores at the same time")
	parallel := flag.Int("parallel", 1, "how many stores are tested at a time")
	flag.DurationVar(&c.rest, "rest", 0, "the longest pause of a process between two uses of a lock or a job record, to save CPU time")
	flag.DurationVar(&c.time, "time", time.Minute, "how long each store is tested; the last round of faults is completed")
	flag.TextVar(c.only, "faults", regexp.MustCompile(""), "inject only the faults whose names match this `regexp`")
	flag.DurationVar(&c.lease, "lease", 2*time.Second, "the lease duration of the processes")
	flag.IntVar(&c.processes, "processes", 4, "the number of processes")
	flag.Parse()
	if err := c.validate(flag.Args(), *parallel); err != nil {
		fmt.Fprintln(os.Stderr, "chaos:", err)
		os.Exit(2)
	}

	fmt.Printf("%s=%d\n", testseed.Variable, testseed.Seed())
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	list := strings.Split(strings.ReplaceAll(*names, allReplicated, strings.Join(deployment.Replicated(), ",")), ",")
	if *together {
		*parallel = len(list)
	}
	if failed := runAll(ctx, c, list, *parallel); failed != nil {
		fmt.Fprintln(os.Stderr, "chaos:", failed)
		os.Exit(1)
	}
}

// runAll tests the stores, and returns the errors of all.
func runAll(ctx context.Context, c config, names []string, parallel int) error {
	removeCertificate, err := deployment.Trust()
	if err != nil {
		return err
	}
	errs := make([]error, len(names))
	var running errgroup.Group
	running.SetLimit(parallel)
	for i, name := range names {
		running.Go(func() error {
			if ctx.Err() != nil {
				return nil
			}
			if err := run(ctx, c, name); err != nil {
				fmt.Fprintf(c.out, "%s: FAILED\n", name)
				errs[i] = fmt.Errorf("%s: %w", name, err)
			}
			return nil
		})
	}
	running.Wait() // errs has the results
	return errors.Join(append(errs, removeCertificate())...)
}

// validate checks the values of the flags, and the arguments after them.
func (c config) validate(args []string, parallel int) error {
	switch {
	case len(args) > 0:
		return fmt.Errorf("unexpected argument %q: want only flags, such as -store redis", args[0])
	case parallel < 1:
		return fmt.Errorf("invalid -parallel %d: want at least 1", parallel)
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
