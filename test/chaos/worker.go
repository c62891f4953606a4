package main

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"os/signal"
	"path/filepath"
	"syscall"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/simba-go/simba"
)

// A worker uses only the public API. It contends for two elections, and locks three names alone and
// in pairs. One lock in five gives up while it waits. It also advances a checkpoint, and asks for
// new and earlier keys of Once, plain and kept.

const (
	// workerCommand is the first argument of a worker. The others are the name and the URL of the store, the path of the journal and
	// the lease duration.
	workerCommand = "worker"
	// workerVariable is set for workers, so that a test binary can be one.
	workerVariable = "SIMBA_CHAOS_WORKER"
	// restVariable has the value of the flag -rest.
	restVariable = "SIMBA_CHAOS_REST"
)

// maxHold is the longest time for which a worker holds a lock.
const maxHold = 50 * time.Millisecond

// The names for which the workers compete.
var (
	electionNames = []string{"election-1", "election-2"}
	lockNames     = []string{"lock-1", "lock-2", "lock-3"}
)

// runWorker competes for all names until the process gets SIGTERM.
func runWorker(args []string) {
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	defer stop()
	if err := work(ctx, args[0], args[1], args[2], args[3]); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

func work(ctx context.Context, storeName, url, journalPath, lease string) error {
	duration, err := time.ParseDuration(lease)
	if err != nil {
		return err
	}
	j, err := openJournal(journalPath)
	if err != nil {
		return err
	}
	calls, err := openCallLog(filepath.Dir(journalPath))
	if err != nil {
		return err
	}
	store, closeStore, err := openStore(ctx, storeName, url)
	if ctx.Err() != nil {
		return nil
	}
	if err != nil {
		return err
	}
	logger := slog.New(slog.NewTextHandler(os.Stderr, &slog.HandlerOptions{Level: slog.LevelWarn}))
	// Half of the workers leave their leases to expire after a kill, so that both ways are tested.
	takeover := simba.WithFastTakeover("")
	if random.IntN(2) == 0 {
		takeover = simba.WithFastTakeover(filepath.Join(filepath.Dir(journalPath), "sessions"))
	}
	client, err := simba.Open(ctx, store, simba.WithLease(duration), simba.WithLogger(logger), takeover)
	if ctx.Err() != nil {
		return closeStore()
	}
	if err != nil {
		return errors.Join(err, closeStore())
	}
	w := &worker{client: client, journal: j, calls: calls, lease: duration}
	return errors.Join(w.run(ctx), closeStore())
}

type worker struct {
	client  *simba.Client
	journal *journal
	calls   *callLog // nil if the worker uses no job records
	lease   time.Duration
}

// run competes for all names until stop is done, or until a call returns an unexpected error. Then it closes the client. Half of the workers
// end their calls first. The others close the client while it holds leases and waits in queues.
func (w *worker) run(stop context.Context) error {
	calls, endCalls := context.WithCancel(context.Background())
	defer endCalls()
	running, ctx := errgroup.WithContext(calls)
	for _, name := range electionNames {
		running.Go(func() error { return w.elect(ctx, name) })
	}
	for i := range lockNames {
		running.Go(func() error { return w.lock(ctx, i) })
	}
	if w.calls != nil {
		running.Go(func() error {
			recorder{callLog: w.calls}.work(ctx, w.client, 4*maxHold+restLimit())
			return nil
		})
	}
	select {
	case <-stop.Done():
	case <-ctx.Done():
	}
	if random.IntN(2) == 0 {
		endCalls()
		running.Wait() // returns the same error again below
	}
	closing, cancel := context.WithTimeout(context.Background(), 10*time.Second)
	defer cancel()
	w.client.Close(closing) // the server may be unavailable
	if err := running.Wait(); stop.Err() == nil || !errors.Is(err, simba.ErrClosed) {
		return err
	}
	return nil
}

// elect leads again and again, each time for up to a lease duration.
func (w *worker) elect(ctx context.Context, name string) error {
	for ctx.Err() == nil {
		err := w.client.Lead(ctx, name, func(ctx context.Context, t *simba.Term) error {
			return w.journal.hold(ctx, t, random.Duration(w.lease))
		})
		if err != nil && ctx.Err() == nil && !isLoss(err) {
			return err
		}
	}
	return nil
}

// lock locks a name again and again, and sometimes the next one with it. One call in five gives up soon, and so leaves the queue.
func (w *worker) lock(ctx context.Context, i int) error {
	for ; ctx.Err() == nil; rest(ctx) {
		names, patience := []string{lockNames[i]}, time.Hour
		if random.IntN(5) == 0 {
			names = append(names, lockNames[(i+1)%len(lockNames)])
		}
		if random.IntN(5) == 0 {
			patience = random.Duration(2 * maxHold)
		}
		waiting, cancel := context.WithTimeout(ctx, patience)
		locks, err := w.client.LockAll(waiting, names...)
		gaveUp := err != nil && waiting.Err() != nil
		cancel()
		if gaveUp {
			continue
		}
		if err != nil {
			return err
		}
		duration := random.Duration(maxHold)
		var holding errgroup.Group
		for _, t := range locks.Terms() {
			holding.Go(func() error { return w.journal.hold(ctx, t, duration) })
		}
		if err := holding.Wait(); err != nil {
			return err
		}
		release, cancel := context.WithTimeout(context.Background(), w.lease)
		locks.Release(release) // continues in the background if the server is not available
		cancel()
	}
	return nil
}

// restLimit returns the value of the flag -rest.
func restLimit() time.Duration {
	limit, _ := time.ParseDuration(os.Getenv(restVariable))
	return limit
}

// rest pauses for up to the time of the flag -rest.
func rest(ctx context.Context) {
	if limit := restLimit(); limit > 0 {
		select {
		case <-ctx.Done():
		case <-time.After(random.Duration(limit)):
		}
	}
}

// isLoss reports whether err only says that the term has ended early.
func isLoss(err error) bool {
	var ended *simba.EndedError
	return errors.As(err, &ended)
}
