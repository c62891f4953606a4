package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"log/slog"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/test/chaos/deployment"
)

const (
	stageLease = 4 * time.Second
	// stagePatience limits waits that have no target.
	stagePatience = 45 * time.Second
	// maxGrowth is the number of records that the clients of a scenario may leave.
	maxGrowth = 20
	// leaderName is held for as long as possible, and turnName for a moment at a time.
	leaderName, turnName = "leader", "turn"
)

var slack = flag.Duration("slack", stageLease, "by how much a leader may be late on a busy machine; every late leader is reported")

// stage has the clients of a scenario. They run in this process, each with its own connections.
type stage struct {
	*testing.T
	d        *deployment.Deployment
	dir      string // of the journals
	log      output
	journals []string // of the clients that run
	leave    []func()
	records  int // before the scenario
	jobs     recorder
	patience time.Duration // of a wait for a term
}

// newStage returns a stage that checks exclusion, tokens, job records and growth when the test ends.
func newStage(t *testing.T, d *deployment.Deployment) *stage {
	must(t, d.Settle(t.Context()))
	s := &stage{T: t, d: d, dir: t.TempDir(), patience: stagePatience}
	calls, err := openCallLog(s.dir)
	must(t, err)
	t.Cleanup(func() { calls.file.Close() })
	s.jobs = recorder{calls, int64(now())}
	s.records = s.countRecords()
	t.Cleanup(func() {
		s.closeClients()
		history, err := readJournals(s.dir)
		must(t, err)
		if err := check(history); err != nil {
			t.Error(err)
		}
		writes, err := calls.check()
		t.Log(writes) // the command matrix reads this line
		if err != nil {
			text, failed := os.ReadFile(calls.file.Name()) // the folder ends with the test
			t.Errorf("%v\nthe calls, as kind, record, value, token, begun and ended:\n%s", errors.Join(err, failed), text)
		}
		if n, limit := s.countRecords(), s.records+s.jobRecords()+maxGrowth; n > limit {
			t.Errorf("the store has %d records, want at most %d", n, limit)
		}
		if strings.Contains(s.log.String(), deployment.Password) {
			t.Error("the log shows the password")
		}
		if t.Failed() {
			t.Logf("the clients logged:\n%s", s.log.String())
		}
	})
	return s
}

// jobRecords returns the number of records that the store may keep for the scenario's checkpoints and keys.
func (s *stage) jobRecords() (n int) {
	calls, err := s.jobs.read(0)
	must(s, err)
	records := recordsOf(calls)
	for _, record := range records {
		if n++; kindOf(record) != checkpointKind {
			n += s.d.LifetimeIndex
		}
	}
	return n + min(s.d.Spare, len(records)) // the unused names of keys
}

// audit ends the clients, and reads all job records with a new one.
func (s *stage) audit() {
	s.closeClients()
	client, disconnect, err := s.connect(s.d.Open, stagePatience)
	must(s, err)
	defer disconnect()
	must(s, s.jobs.audit(s.Context(), client, stagePatience))
}

func (s *stage) countRecords() int {
	ctx, cancel := context.WithTimeout(context.Background(), stagePatience)
	defer cancel()
	n, err := s.d.Records(ctx)
	must(s, err)
	return n
}

// connect opens a store and a client, in one attempt.
func (s *stage) connect(open deployment.Opener, limit time.Duration) (client *simba.Client, disconnect func(), err error) {
	ctx, cancel := context.WithTimeout(s.Context(), limit)
	defer cancel()
	store, err := open(ctx)
	if err != nil {
		return nil, nil, err
	}
	logger := slog.New(slog.NewTextHandler(&s.log, &slog.HandlerOptions{Level: slog.LevelWarn})).With("client", len(s.journals))
	if client, err = simba.Open(ctx, store, simba.WithLease(stageLease), simba.WithLogger(logger)); err != nil {
		return nil, nil, errors.Join(err, store.Close())
	}
	return client, func() {
		ctx, cancel := context.WithTimeout(context.Background(), stageLease)
		defer cancel()
		client.Close(ctx) // the server may be unavailable
		store.Close()
	}, nil
}

// join starts a client that contends for both names, and uses job records.
func (s *stage) join(open deployment.Opener, limit time.Duration) error {
	client, disconnect, err := s.connect(open, limit)
	if err != nil {
		return fmt.Errorf("a new client: %w", err)
	}
	file, err := os.CreateTemp(s.dir, "")
	must(s, err)
	j := &journal{file: file}
	ctx, stop := context.WithCancel(context.Background())
	var running sync.WaitGroup
	record := func(ctx context.Context, t *simba.Term, duration time.Duration) {
		if err := j.hold(ctx, t, duration); err != nil {
			s.Error(err)
		}
	}
	_, err = client.Run(leaderName, func(ctx context.Context, t *simba.Term) error {
		running.Go(func() { record(context.Background(), t, time.Hour) }) // while the term is valid
		<-ctx.Done()
		return nil
	})
	running.Go(func() {
		for ; ctx.Err() == nil; time.Sleep(300 * time.Millisecond) {
			// A client whose calls keep failing has no terms, which the scenario notices.
			client.WithLock(ctx, turnName, func(ctx context.Context, t *simba.Term) error {
				record(ctx, t, 100*time.Millisecond)
				return nil
			})
		}
	})
	running.Go(func() { s.jobs.work(ctx, client, 1500*time.Millisecond) })
	s.journals = append(s.journals, file.Name())
	s.leave = append(s.leave, func() {
		stop()
		disconnect()
		running.Wait()
		file.Close()
	})
	return err
}

func (s *stage) closeClients() {
	for _, leave := range s.leave {
		leave()
	}
	s.journals, s.leave = nil, nil
}

// begin starts three clients, and waits until one leads and each has had a turn.
func (s *stage) begin(open deployment.Opener) {
	s.Helper()
	for range 3 {
		must(s, s.join(open, stagePatience))
	}
	_, err := s.awaitTerm("a first leader", s.journals, func(t term) bool { return t.name == leaderName })
	must(s, errors.Join(err, s.awaitTurns()))
}

func turnAfter(since actor.Instant) func(term) bool {
	return func(t term) bool { return t.name == turnName && t.first > since }
}

// awaitTurns waits until each client has had another turn, and each kind of job record was written.
func (s *stage) awaitTurns() error {
	isNew := turnAfter(now())
	for i := range s.journals {
		if _, err := s.awaitTerm(fmt.Sprint("a turn of client ", i), s.journals[i:i+1], isNew); err != nil {
			return err
		}
	}
	return s.jobs.awaitWrites(s.Context(), stagePatience)
}

// awaitTerm waits until one of the journals has a wanted term, and returns when the first one began.
func (s *stage) awaitTerm(what string, journals []string, wanted func(term) bool) (actor.Instant, error) {
	for end := time.Now().Add(s.patience); time.Now().Before(end); time.Sleep(100 * time.Millisecond) {
		var begins []actor.Instant
		for _, path := range journals {
			terms, err := readJournal(path, 0)
			if err != nil {
				return 0, err
			}
			for _, t := range terms {
				if wanted(t) {
					begins = append(begins, t.first)
				}
			}
		}
		if len(begins) > 0 {
			return slices.Min(begins), nil
		}
	}
	return 0, fmt.Errorf("waited %v for %s", s.patience, what)
}

// recovered checks the clients from the moment at which the store serves again. Within one lease plus
// the time that the store withholds grants, there must be a leader, and a client that lived through
// the fault must get a turn. A new client joins, because it would reveal others that have stayed
// with a former primary.
func (s *stage) recovered(withheld time.Duration) error {
	since, survivors := now(), s.journals
	s.Log("the store serves again at", time.Now().Format("15:04:05.000"))
	joined := s.join(s.d.Open, 2*stageLease+*slack)
	turn, err := s.awaitTerm("a turn after the fault", survivors, turnAfter(since))
	if err != nil {
		return errors.Join(joined, err)
	}
	// A term from before the fault counts only once it must have been renewed.
	leader, err := s.awaitTerm("a leader after the fault", s.journals, func(t term) bool {
		return t.name == leaderName && (t.first > since || t.last > since.Add(stageLease))
	})
	took, target := max(turn, leader).Sub(since).Round(100*time.Millisecond), stageLease+withheld
	s.Logf("a leader after %v, target %v", took, target) // the command matrix reads this line
	if took > target+*slack {
		s.Errorf("the leader is late by more than -slack=%v", *slack)
	}
	return errors.Join(joined, err, s.awaitTurns())
}

// survive checks the clients during a fault that causes an event, and after its repair.
func (s *stage) survive(fault deployment.Fault, event deployment.Event, withheld time.Duration) {
	s.Helper()
	s.risking(event, func() error { return fault(s.d, s.Context(), func() error { return s.recovered(withheld) }) })
	must(s, s.awaitTurns())
}

func (s *stage) risking(event deployment.Event, inject func() error) {
	s.Helper()
	must(s, s.jobs.risking(s.Context(), s.d, event, inject))
}
