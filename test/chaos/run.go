package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/simba-go/simba"
)

// config has the sizes of a run.
type config struct {
	out       io.Writer
	time      time.Duration  // of a run, at least
	only      *regexp.Regexp // matches the names of the faults to inject
	lease     time.Duration
	processes int
	rest      time.Duration // the longest pause of a worker between two locks of a name
	patience  time.Duration // how long the processes may take to recover from a fault
}

// run tests one store. It returns an error if a rule was broken, and leaves the journals in that case.
func run(ctx context.Context, c config, storeName string) (err error) {
	open, ok := findStore(storeName)
	if !ok {
		return fmt.Errorf("unknown store: want one of %s", storeNames())
	}
	fmt.Fprintf(c.out, "%s: starting the store, and %d processes that compete for %d names\n", storeName, c.processes, len(electionNames)+len(lockNames))
	s, err := open(ctx)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, s.stop()) }()
	if len(s.faults(c.only)) == 0 {
		return fmt.Errorf("no fault of this store matches %q; test/chaos/README.md lists the faults", c.only)
	}
	if s.prepare != nil {
		if err := s.prepare(ctx); err != nil {
			return err
		}
	}
	dir, err := os.MkdirTemp("", "simba-chaos-")
	if err != nil {
		return err
	}
	calls, err := openCallLog(dir)
	if err != nil {
		return err
	}
	defer calls.file.Close()
	r := &runner{config: c, name: storeName, store: s, dir: dir, records: recorder{callLog: calls}, faults: make(map[string]int)}
	if err = r.loop(ctx); ctx.Err() != nil {
		err = errors.New("interrupted")
	}
	if err = errors.Join(err, r.endAll((*process).stop)); err == nil {
		err = r.audit(ctx)
	}
	history, failed := readJournals(dir)
	writes, broken := calls.check()
	if err = errors.Join(err, failed, check(history), broken); err != nil {
		return fmt.Errorf("%w\nthe journals are in %s", err, dir)
	}
	fmt.Fprintf(c.out, "%s: %s\n", storeName, count(r.faults))
	fmt.Fprintf(c.out, "%s: %v; none was lost without a restore, a loss of all data, or a warning of doctor\n", storeName, writes)
	fmt.Fprintf(c.out, "%s: passed with %d terms: no name had two valid terms at once, and the tokens of each name increased\n", storeName, len(history))
	return os.RemoveAll(dir)
}

// runner is the state of a run.
type runner struct {
	config
	command   string // of the workers, if it is not workerCommand
	name      string
	store     *store
	dir       string   // of the journals
	records   recorder // without a log if the workers use no job records
	processes []*process
	started   int // number of processes so far
	faults    map[string]int
}

// loop injects rounds of faults until the time is over. A round has each fault once. After each fault, loop waits until the processes have recovered.
func (r *runner) loop(ctx context.Context) error {
	if err := r.startAll(); err != nil {
		return err
	}
	if err := r.awaitProgress(ctx, "the start"); err != nil {
		return err
	}
	for begun := time.Now(); time.Since(begun) < r.time; {
		for _, f := range r.store.faults(r.only) {
			fmt.Fprintf(r.out, "%s: %6v  %s\n", r.name, time.Since(begun).Round(time.Second), f.name)
			r.faults[f.name]++
			if err := f.inject(ctx, r); err != nil {
				return fmt.Errorf("%s: %w", f.name, err)
			}
			if err := r.awaitProgress(ctx, f.name); err != nil {
				return err
			}
		}
		history, err := readJournals(r.dir)
		if err != nil {
			return err
		}
		if check(history) != nil {
			return errors.New("the last round of faults has broken a rule") // run says which
		}
	}
	return nil
}

// audit reads all job records with a new client.
func (r *runner) audit(ctx context.Context) error {
	opening, cancel := context.WithTimeout(ctx, r.patience)
	defer cancel()
	store, closeStore, err := openStore(opening, r.name, r.store.url)
	if err != nil {
		return err
	}
	client, err := simba.Open(opening, store, simba.WithLease(r.lease), simba.WithLogger(slog.New(slog.DiscardHandler)))
	if err == nil {
		err = r.records.audit(ctx, client, r.patience)
		client.Close(ctx) // the store ends with the run
	}
	return errors.Join(err, closeStore())
}

// awaitProgress waits for new terms and new job records.
func (r *runner) awaitProgress(ctx context.Context, after string) error {
	if err := r.awaitTerms(ctx, after); err != nil || r.records.callLog == nil {
		return err
	}
	if err := r.records.awaitWrites(ctx, r.patience); err != nil {
		p := r.someProcess()
		return fmt.Errorf("%s: %w; the log of %v:\n%s", after, err, p, p.stderr.String())
	}
	return nil
}

// awaitTerms waits until each name and each process has had a new term.
func (r *runner) awaitTerms(ctx context.Context, after string) error {
	sizes := make([]int64, len(r.processes))
	for i, p := range r.processes {
		info, err := os.Stat(p.journal)
		if err != nil {
			return err
		}
		sizes[i] = info.Size()
	}
	for end := time.Now().Add(r.patience); ctx.Err() == nil; time.Sleep(50 * time.Millisecond) {
		missing := slices.Concat(electionNames, lockNames)
		suspect := r.processes[0]
		for i, p := range r.processes {
			if p.HasEnded() {
				return fmt.Errorf("%v has ended by itself:\n%s", p, p.stderr.String())
			}
			terms, err := readJournal(p.journal, sizes[i])
			if err != nil {
				return err
			}
			if len(terms) == 0 {
				missing, suspect = append(missing, p.String()), p
			}
			for _, t := range terms {
				missing = slices.DeleteFunc(missing, func(name string) bool { return name == t.name })
			}
		}
		if len(missing) == 0 {
			return nil
		}
		if time.Now().After(end) {
			return fmt.Errorf("%s: no new term within %v for %s; the log of %v:\n%s",
				after, r.patience, strings.Join(missing, ", "), suspect, suspect.stderr.String())
		}
	}
	return ctx.Err()
}

func (r *runner) startAll() error {
	for range r.config.processes {
		if err := r.start(); err != nil {
			return err
		}
	}
	return nil
}

func (r *runner) endAll(end func(*process) error) (err error) {
	for _, p := range r.processes {
		err = errors.Join(err, end(p))
	}
	r.processes = nil
	return err
}

// someProcess returns a random process.
func (r *runner) someProcess() *process { return r.processes[random.IntN(len(r.processes))] }
