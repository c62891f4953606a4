package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"strconv"
	"sync"
	"time"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/backend/registry"
	"github.com/simba-go/simba/observe"
)

// setReplicaVariable is set for the processes of a [setCluster].
const setReplicaVariable = "SIMBA_BENCH_SET_REPLICA"

// setReport is one line of a replica's output. One of its fields is set.
type setReport struct {
	Elected string    `json:",omitzero"` // the name of a job
	Revoked string    `json:",omitzero"`
	Call    timedCall `json:",omitzero"`
}

// runSetReplica runs a set until the end of its input and then exits, if this process was started
// for that.
func runSetReplica() {
	if os.Getenv(setReplicaVariable) == "" {
		return
	}
	entries, err1 := strconv.Atoi(os.Args[2])
	lease, err2 := time.ParseDuration(os.Args[3])
	err := errors.Join(err1, err2)
	if err == nil {
		err = serveSet(context.Background(), os.Args[1], entries, lease)
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "bench: replica:", err)
		os.Exit(1)
	}
	os.Exit(0)
}

func serveSet(ctx context.Context, url string, entries int, lease time.Duration) (err error) {
	s, err := registry.Open(ctx, url)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, s.Close()) }()
	out := &reporter{encoder: json.NewEncoder(os.Stdout)}
	client, err := simba.Open(ctx, timedStore{s, out.call},
		simba.WithLease(lease), simba.WithEvents(out.event), simba.WithLogger(slog.New(slog.DiscardHandler)))
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, client.Close(ctx)) }()
	set, err := client.ScheduleSet("customers")
	if err != nil {
		return err
	}
	if err := set.Update(yearlyEntries(entries)); err != nil {
		return err
	}
	_, err = io.Copy(io.Discard, os.Stdin)
	return err
}

// yearlyEntries returns entries that are due in half a year, so that no run adds to the costs.
func yearlyEntries(n int) []simba.ScheduleEntry {
	when := simba.Cron(fmt.Sprintf("0 0 1 %d *", time.Now().AddDate(0, 6, 0).Month()), "UTC")
	nothing := func(context.Context, *simba.Term) error { return nil }
	entries := make([]simba.ScheduleEntry, n)
	for i := range entries {
		entries[i] = simba.ScheduleEntry{Name: nameOf(i), When: when, Func: nothing}
	}
	return entries
}

// reporter writes the reports of a replica. It is safe for concurrent use.
type reporter struct {
	mu      sync.Mutex
	encoder *json.Encoder
}

func (r *reporter) write(report setReport) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.encoder.Encode(report) // without a reader, SIGPIPE ends the process
}

func (r *reporter) call(c timedCall) { r.write(setReport{Call: c}) }

func (r *reporter) event(record observe.Record) {
	if dropped, ok := record.Event.(observe.Dropped); ok {
		fmt.Fprintf(os.Stderr, "bench: replica: %d events were dropped, so its jobs are unknown\n", dropped.Count)
		os.Exit(1)
	}
	if record.Kind != observe.KindSchedule {
		return
	}
	switch record.Event.(type) {
	case observe.Elected:
		r.write(setReport{Elected: record.Name})
	case observe.Revoked:
		r.write(setReport{Revoked: record.Name})
	}
}
