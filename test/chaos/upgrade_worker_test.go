package main

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"os"
	"os/signal"
	"path/filepath"
	"strconv"
	"syscall"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/simba-go/simba"
	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/backend/mysql"
	"github.com/simba-go/simba/backend/postgres"
	"github.com/simba-go/simba/observe"
)

// TestUpgrade also compiles this file into the chaos command of the last release. It may use only
// what exists in both versions, and takes over in init because it cannot change that release's main.

const (
	upgradeWorkerCommand  = "upgrade-worker"
	upgradeInstallCommand = "upgrade-install"

	upgradeLease      = 3 * time.Second
	upgradeInterval   = 400 * time.Millisecond // of the schedule
	upgradePartitions = 4
	upgradeJobsSuffix = ".jobs" // of the file for jobs, beside that of the ticks
	// upgradeBasicStore also has keys of a client that uses only its basic notes, like a custom store.
	upgradeBasicStore = "sqlite"
)

func init() {
	var err error
	switch args := os.Args[1:]; {
	case len(args) == 3 && args[0] == upgradeInstallCommand:
		err = installForUpgrade(context.Background(), args[1], args[2])
	case len(args) == 5 && args[0] == upgradeWorkerCommand:
		err = workDuringUpgrade(args[1], args[2], args[3], args[4])
	default:
		return
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
	os.Exit(0)
}

// installForUpgrade prepares an empty store.
func installForUpgrade(ctx context.Context, name, url string) error {
	switch name {
	case "sqlite":
		return os.MkdirAll(filepath.Dir(url), 0o700)
	case "postgres":
		conn, err := pgx.Connect(ctx, url)
		if err != nil {
			return err
		}
		return errors.Join(postgres.Migrate(ctx, conn, postgres.Options{}), conn.Close(ctx))
	case "mysql":
		config, err := mysql.ParseURL(url)
		if err != nil {
			return err
		}
		return mysql.Migrate(ctx, config)
	}
	return migrate(ctx, name, url)
}

// workDuringUpgrade adds a durable schedule and a group to the elections and locks of a worker. It
// appends the tick of each run to a file that all workers share.
func workDuringUpgrade(storeName, url, journalPath, ticksPath string) error {
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	defer stop()
	j, err := openJournal(journalPath)
	if err != nil {
		return err
	}
	ticks, err := os.OpenFile(ticksPath, os.O_WRONLY|os.O_APPEND|os.O_CREATE, 0o600)
	if err != nil {
		return err
	}
	defer ticks.Close()
	store, closeStore, err := openStore(ctx, storeName, url)
	if err != nil {
		return err
	}
	lease := upgradeLease
	if storeName == "zookeeper" { // grants less than half of it
		lease *= 3
	}
	logger := slog.New(slog.NewTextHandler(os.Stderr, &slog.HandlerOptions{Level: slog.LevelWarn}))
	client, err := simba.Open(ctx, store, simba.WithLease(lease), simba.WithLogger(logger), simba.WithEvents(func(r observe.Record) {
		if run, ok := r.Event.(observe.RunStarted); ok && run.Name == "schedule" {
			fmt.Fprintln(ticks, run.Tick)
		}
	}))
	if err != nil {
		return err
	}
	var basic *simba.Client
	if storeName == upgradeBasicStore {
		basic, err = simba.Open(ctx, basicNotes{store.(noteDriver)}, simba.WithLease(lease), simba.WithLogger(logger))
		if err != nil {
			return err
		}
	}
	group, err := client.Share("group", upgradePartitions, func(ctx context.Context, _ int, t *simba.Term) error {
		return j.hold(ctx, t, time.Hour)
	})
	if err := errors.Join(err, scheduleInTurn(ctx, client, j), startJobs(ctx, client, basic, ticksPath+upgradeJobsSuffix)); err != nil {
		return err
	}
	go func() { // the log does not say why a member cannot join
		for range time.Tick(lease) {
			if err := group.Snapshot().LastErr; err != nil {
				fmt.Fprintln(os.Stderr, "group:", err)
			}
		}
	}()
	w := &worker{client: client, journal: j, lease: upgradeLease / 4} // short terms, many handovers
	return errors.Join(w.run(ctx), closeStore())
}

type noteDriver interface {
	backend.Driver
	backend.NoteStore
}

// basicNotes hides the extended notes of a store.
type basicNotes struct{ noteDriver }

func (s basicNotes) Behavior() actor.Behavior { return backend.Serve(s) }

// scheduleInTurn starts a schedule that steps down after each run, so that every process has to
// continue from the note of another one.
func scheduleInTurn(ctx context.Context, client *simba.Client, j *journal) error {
	ran := make(chan struct{}, 1)
	var recorded uint64
	s, err := client.Schedule("schedule", simba.Rate(upgradeInterval), func(ctx context.Context, t *simba.Term) (err error) {
		if t.Token() != recorded { // the journal has one line for each term
			recorded, err = t.Token(), j.hold(ctx, t, maxHold)
		}
		select {
		case ran <- struct{}{}:
		default:
		}
		return err
	}, simba.Durable())
	if err != nil {
		return err
	}
	go func() {
		for range ran { // until the process ends
			s.StepDown(ctx, upgradeLease/2)
		}
	}()
	return nil
}

// startJobs completes keys, counts in a checkpoint, and runs a schedule whose first attempts fail
// and step down. It appends each step to a file that all workers share. basic may be nil.
func startJobs(ctx context.Context, client, basic *simba.Client, path string) error {
	file, err := os.OpenFile(path, os.O_WRONLY|os.O_APPEND|os.O_CREATE, 0o600)
	if err != nil {
		return err
	}
	record := func(kind, what string, number int64) { fmt.Fprintln(file, os.Getpid(), kind, what, number) }
	once := func(kind string, c *simba.Client, keep time.Duration) {
		key := rand.Int64N(300) // so that keys of all earlier phases are asked for
		if _, err := c.OnceWith(ctx, kind, fmt.Sprint(key), simba.OnceOptions{Keep: keep}, func(context.Context, *simba.Term) error {
			record(kind, "run", key)
			return nil
		}); err == nil {
			record(kind, "done", key)
		}
	}
	go func() { // an error is a step that did not happen, and the test waits for the steps
		for range time.Tick(upgradeInterval / 2) {
			once("key", client, 0)
			once("kept", client, time.Hour)
			if basic != nil {
				once("basic", basic, 0)
			}
			client.WithLock(ctx, "counter", func(ctx context.Context, t *simba.Term) error {
				value, err := t.LoadCheckpoint(ctx)
				if err != nil {
					return err
				}
				n, _ := strconv.ParseInt(string(value), 10, 64)
				record("checkpoint", "load", n)
				if err = t.SaveCheckpoint(ctx, fmt.Append(nil, n+1)); err == nil {
					record("checkpoint", "done", n+1)
				}
				return err
			})
		}
	}()
	failed := make(chan struct{}, 1)
	s, err := client.Schedule("retried", simba.Rate(upgradeInterval), func(ctx context.Context, _ *simba.Term) error {
		tick := simba.TickOf(ctx)
		if tick.Attempt > 1 {
			record("retry", "done", tick.Time.UnixNano())
			return nil
		}
		record("retry", "run", tick.Time.UnixNano())
		select {
		case failed <- struct{}{}:
		default:
		}
		return errors.New("the first attempt fails")
	}, simba.Retry(1000, upgradeInterval/4))
	go func() {
		for range failed { // until the process ends
			s.StepDown(ctx, upgradeInterval)
		}
	}()
	return err
}
