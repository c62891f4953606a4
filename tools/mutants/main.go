// Command mutants tests the simulator: it builds the module with one known bug at a time and checks that the simulator finds
// it. It fails if the invariant that a mutant names does not catch it within -seeds seeds, or if rapid shrinks too few of them
// to a world that is small enough to understand. See docs/internals/mutants.md.
//
// For each mutant, TestSafety tries the seeds, and TestWorld lets rapid shrink a failure. A mutant
// must apply exactly once, and compile. Unless -shrink is 0, three in four must shrink to at most
// 15 decisions.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"os/signal"
	"path/filepath"
	"runtime"
	"syscall"
	"time"
)

// folder has the mutants, relative to the module's root.
const folder = "sim/mutants"

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	os.Exit(run(ctx, os.Args[1:], os.Stdout, os.Stderr))
}

// options are the values of the command line.
type options struct {
	root, keep string
	pkg, since string
	tests      string
	json, list bool
	dry        bool
	seeds      int
	generate   int
	seed       uint64
	confine    bool
	limit      time.Duration
	shrink     time.Duration
	workers    int
	names      []string
}

func parseArgs(args []string, stderr io.Writer) (options, error) {
	var o options
	f := flag.NewFlagSet("mutants", flag.ContinueOnError)
	f.SetOutput(stderr)
	f.Usage = func() {
		fmt.Fprintln(stderr, "usage: mutants [flags] [NAME...]\n       mutants -generate N [flags] PACKAGE...\n\n"+
			"Builds the module with one mutant of "+folder+" at a time, and fails if the simulator does not find the bug.\n"+
			"With -generate, it changes the code of the packages at random, and prints what neither the simulator nor their tests find.")
		f.PrintDefaults()
	}
	f.StringVar(&o.root, "root", "", "the module's `folder` (default: the nearest parent that has "+folder+")")
	f.StringVar(&o.pkg, "pkg", "./props_test", "the `package` with the tests TestSafety and TestWorld")
	f.StringVar(&o.keep, "keep", "", "keep the overlay.json of each mutant in this `folder`, for go run -overlay; with -generate, also results.txt")
	f.BoolVar(&o.json, "json", false, "print the results as JSON")
	f.BoolVar(&o.list, "list", false, "describe the mutants and run nothing")
	f.BoolVar(&o.dry, "n", false, "check only that the mutants apply and compile")
	f.IntVar(&o.seeds, "seeds", 5000, "how many seeds to try for each mutant")
	f.IntVar(&o.generate, "generate", 0, "generate this many mutants of the packages, in place of those in "+folder)
	f.StringVar(&o.since, "since", "", "with -generate: draw only from the lines that have changed since this `commit`")
	f.StringVar(&o.tests, "tests", "", "with -generate: also run the tests of these `packages`, separated by commas")
	f.Uint64Var(&o.seed, "seed", 1, "choose the generated mutants with this seed")
	f.DurationVar(&o.limit, "time", 0, "with -generate: stop after this time, and count the undecided mutants as survivors")
	f.BoolVar(&o.confine, "confine", true, "with -generate: hide other processes and the network from the tests (needs Linux, unshare and ip)")
	f.DurationVar(&o.shrink, "shrink", 10*time.Second, "how long rapid may shrink a world; 0 skips it")
	f.IntVar(&o.workers, "workers", runtime.GOMAXPROCS(0), "how many mutants to test at once")
	err := f.Parse(args)
	o.names = f.Args()
	return o, err
}

// run returns the exit code: 1 if a mutant has a problem, and 2 if the mutants could not be tested.
func run(ctx context.Context, args []string, stdout, stderr io.Writer) int {
	o, err := parseArgs(args, stderr)
	if errors.Is(err, flag.ErrHelp) {
		return 0
	}
	if err != nil {
		return 2
	}
	ok, err := o.execute(ctx, stdout, stderr)
	switch {
	case err != nil:
		fmt.Fprintln(stderr, "mutants:", err)
		return 2
	case !ok:
		return 1
	}
	return 0
}

func (o options) execute(ctx context.Context, stdout, stderr io.Writer) (ok bool, err error) {
	root, err := findRoot(o.root)
	if err != nil {
		return false, err
	}
	if o.generate > 0 {
		return true, o.testSample(ctx, root, stdout)
	}
	all, err := load(filepath.Join(root, folder))
	if err != nil {
		return false, err
	}
	chosen, err := choose(all, o.names)
	if err != nil {
		return false, err
	}
	if o.list {
		return true, list(stdout, chosen)
	}
	r, cleanUp, err := o.runner(root)
	if err != nil {
		return false, err
	}
	defer cleanUp()
	p := newProgress(stderr, len(chosen))
	defer p.clear()
	if !o.dry {
		p.show("without a mutant")
		if err := r.checkBaseline(ctx); err != nil {
			return false, err
		}
	}
	results := runAll(chosen, o.workers, func(m mutant) result { return r.run(ctx, m) }, func(r result) { p.done(r.Name) })
	p.clear()
	if ctx.Err() != nil {
		return false, errors.New("interrupted")
	}
	s := summary{results: results, complete: len(o.names) == 0 && !o.dry && o.shrink > 0, dry: o.dry}
	return s.ok(), s.write(stdout, o.json)
}

// testSample generates mutants, tests them and prints a report. It also reports after an interrupt.
func (o options) testSample(ctx context.Context, root string, stdout io.Writer) error {
	if o.limit > 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, o.limit)
		defer cancel()
	}
	r, cleanUp, err := o.runner(root)
	if err != nil {
		return err
	}
	defer cleanUp()
	s, err := newSample(ctx, r, o)
	if err != nil {
		return err
	}
	if s.confine = o.confine && !o.dry; s.confine {
		if err := canConfine(); err != nil {
			return err
		}
	}
	begun := time.Now()
	if err := s.build(ctx); err != nil || o.dry {
		return err
	}
	results, err := os.Create(filepath.Join(r.dir, "results.txt"))
	if err != nil {
		return err
	}
	defer results.Close()
	w := io.MultiWriter(results, stdout)
	fmt.Fprintf(w, "%d of %d possible mutants, seed %d, built after %.0f s\n", len(s.edits), s.population, o.seed, time.Since(begun).Seconds())
	if err := s.survey(ctx, w, o.workers); err != nil {
		return err
	}
	fmt.Fprintf(w, "%d tests pass without a mutant after %.0f s\n", len(s.tests), time.Since(begun).Seconds())
	return s.report(w, s.hunt(ctx, w, o.workers))
}

func (o options) runner(root string) (r *runner, cleanUp func(), err error) {
	r = &runner{
		dry: o.dry, root: root, pkg: o.pkg, seeds: o.seeds, baseline: min(300, o.seeds),
		shrink: o.shrink, limit: 20 * time.Minute, // a busy machine may need many times as long as an idle one
	}
	if o.keep != "" {
		r.dir, err = filepath.Abs(o.keep)
		return r, func() {}, err
	}
	r.dir, err = os.MkdirTemp("", "mutants-")
	return r, func() { os.RemoveAll(r.dir) }, err
}

// findRoot returns the given folder or, without one, the nearest parent of the working folder that has mutants.
func findRoot(given string) (string, error) {
	if given != "" {
		return filepath.Abs(given)
	}
	dir, err := os.Getwd()
	if err != nil {
		return "", err
	}
	for at := dir; ; at = filepath.Dir(at) {
		if info, err := os.Stat(filepath.Join(at, folder)); err == nil && info.IsDir() {
			return at, nil
		}
		if at == filepath.Dir(at) {
			return "", fmt.Errorf("no folder %s in %s or its parents: set -root to the root of the module", folder, dir)
		}
	}
}
