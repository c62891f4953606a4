// Command testrun runs the tests of all modules. It installs the servers, compiles, and then runs a
// few packages at a time. It ends with what has failed and what was left out. Run it in the root of
// the repository.
//
//	testrun quick                 what make test runs
//	testrun races stores          some of the parts that make test-all adds
//	testrun -stress ./internal/group       packages again and again, with new seeds, beside a busy core
//
// Tests declare their tiers with internal/testkit/testtier. With CI=true, a missing program is a failure.
package main

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"runtime"
	"syscall"
	"time"
)

const seedVariable = "SIMBA_TEST_SEED"

var (
	limit   = flag.Int("p", runtime.GOMAXPROCS(0)+1, "how many packages run at the same time")
	results = flag.String("results", "", "append the result and duration of each test to this `file`")
	after   = flag.String("after", "", "skip the tests that have passed as a whole in this `file` of -results")
	omitted = flag.Bool("omitted", false, "list each reason for which tests did not run")
	stress  = flag.Bool("stress", false, "take the arguments as folders of packages, and repeat their tests")
	rounds  = flag.Int("rounds", 10, "with -stress, how often the tests run")
	pattern = flag.String("run", "", "with -stress, the `regexp` of go test -run; without it, the quick tests run")
	race    = flag.Bool("race", false, "with -stress, use the race detector")
)

func main() {
	flag.Parse()
	began := time.Now()
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM, syscall.SIGHUP)
	err := run(ctx, flag.Args())
	stop()
	took := time.Since(began).Seconds()
	if err != nil {
		fmt.Printf("test: FAILED after %.0fs: %v\n", took, err)
		os.Exit(1)
	}
	fmt.Printf("test: passed in %.0fs\n", took)
}

func run(ctx context.Context, args []string) (err error) {
	if len(args) == 0 || *limit < 1 {
		return fmt.Errorf("want some of the parts %v, or -stress with packages; and a -p of at least 1", parts)
	}
	r, err := newRunner(*limit, os.Stdout)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, r.close()) }()
	r.seed = cmp.Or(os.Getenv(seedVariable), "1")
	if *stress {
		err = r.stress(ctx, args, *rounds, job{run: *pattern, race: *race})
	} else {
		err = r.runParts(ctx, args)
	}
	if ctx.Err() != nil {
		return errors.New("interrupted")
	}
	if err != nil {
		return err
	}
	return errors.Join(r.report.conclude(), r.report.save(*results))
}
