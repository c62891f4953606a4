package main

import (
	"context"
	"errors"
	"log/slog"
	"os"
	"sync"
	"testing"
	"time"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/test/chaos/deployment"
)

// The timing that docs/how-it-works.md advises for outlasting a failover.
const outlastingLease, outlastingInterval = time.Minute, 5 * time.Second

func patroniScenarios(t *testing.T) {
	p, err := deployment.StartPatroni()
	must(t, err)
	t.Cleanup(func() { must(t, p.Stop()) })
	t.Run("Switchover", func(t *testing.T) { newPatroniStage(t, p).survive(outlastingLease, p.SwitchOver) })
	t.Run("Restart", func(t *testing.T) { newPatroniStage(t, p).survive(0, p.Restart) })
	t.Run("PrimaryKilled", func(t *testing.T) { newPatroniStage(t, p).loseWrites(p) })
}

// patroniStage has clients with realistic timing, because Patroni takes 30 s for a failover.
type patroniStage struct {
	stage
	usual, long patroniClient
	running     sync.WaitGroup
}

type patroniClient struct {
	*simba.Client
	journal *journal
}

func newPatroniStage(t *testing.T, p *deployment.Patroni) *patroniStage {
	s := &patroniStage{stage: stage{T: t, dir: t.TempDir(), patience: outlastingLease + stagePatience}}
	t.Cleanup(func() {
		s.running.Wait()
		s.closeClients()
		history, err := readJournals(s.dir)
		if err := errors.Join(err, check(history)); err != nil || t.Failed() {
			t.Errorf("%v; the clients logged:\n%s", err, s.log.String())
		}
	})
	must(t, p.Settle(t.Context()))
	s.usual, s.long = s.start(p, simba.DefaultLease), s.start(p, outlastingLease)
	s.awaitWork()
	must(t, p.Settle(t.Context()))
	return s
}

// start connects a client that contends for the names of a leader and of turns.
func (s *patroniStage) start(p *deployment.Patroni, lease time.Duration) patroniClient {
	logger := slog.New(slog.NewTextHandler(&s.log, &slog.HandlerOptions{Level: slog.LevelWarn})).With("client", len(s.journals))
	client, err := simba.Connect(s.Context(), p.URL, simba.WithMigration(), simba.WithLogger(logger),
		simba.WithLease(lease), simba.WithRenewInterval(outlastingInterval))
	must(s, err)
	file, err := os.CreateTemp(s.dir, "")
	must(s, err)
	s.journals = append(s.journals, file.Name())
	s.leave = append(s.leave, func() { must(s, errors.Join(client.Close(context.Background()), file.Close())) })
	c := patroniClient{client, &journal{file: file}}
	s.contend(c, leaderName, time.Hour)
	s.contend(c, turnName, 100*time.Millisecond)
	return c
}

// contend takes a lock again and again until the test ends.
func (s *patroniStage) contend(c patroniClient, name string, hold time.Duration) {
	s.running.Go(func() {
		for ; s.Context().Err() == nil; time.Sleep(300 * time.Millisecond) {
			// A client whose calls keep failing has no terms, which awaitWork notices.
			if lock, err := c.Lock(s.Context(), name); err == nil {
				s.record(c, lock, hold)
			}
		}
	})
}

func (s *patroniStage) record(c patroniClient, lock *simba.Lock, hold time.Duration) {
	release := func() { lock.Release(context.Background()) } // fails during a fault
	defer release()
	defer context.AfterFunc(s.Context(), release)()
	if err := c.journal.hold(context.Background(), lock.Term, hold); err != nil {
		s.Error(err)
	}
}

// awaitWork waits until there is a leader and each client has had a turn, and returns that time.
func (s *patroniStage) awaitWork() time.Duration {
	since := now()
	for i := range s.journals {
		_, err := s.awaitTerm("a turn of each client", s.journals[i:i+1], turnAfter(since))
		must(s, err)
	}
	_, err := s.awaitTerm("a leader", s.journals, func(t term) bool { return t.name == leaderName && t.last > since })
	must(s, err)
	return now().Sub(since).Round(100 * time.Millisecond)
}

// survive checks that work continues after a fault, and that a long lease outlasts it. A promoted
// standby withholds leases from each client for the lease duration of that client.
func (s *patroniStage) survive(withheld time.Duration, fault func(context.Context) error) {
	backup, err := s.long.Lock(s.Context(), "backup")
	must(s, err)
	must(s, fault(s.Context()))
	took := s.awaitWork()
	target := simba.DefaultLease + withheld
	s.Logf("a leader after %v, target %v", took, target) // the command matrix reads this line
	if took > target+*slack {
		s.Errorf("the work is late by more than -slack=%v", *slack)
	}
	time.Sleep(outlastingInterval) // for a renewal
	if !backup.Valid() {
		s.Error("the long lease has not outlasted the fault")
	}
}

// loseWrites lets the primary die with a release and two grants that the standby lacks.
func (s *patroniStage) loseWrites(p *deployment.Patroni) {
	released, err := s.long.Lock(s.Context(), "lost-release")
	must(s, err)
	holders := map[string]patroniClient{"lost-usual": s.usual, "lost-long": s.long}
	write := func() error {
		for name, holder := range holders {
			lock, err := holder.Lock(s.Context(), name)
			if err != nil {
				return err
			}
			s.running.Go(func() { s.record(holder, lock, time.Hour) })
		}
		return released.Release(s.Context())
	}
	names := []string{"lost-usual", "lost-long", "lost-release"}
	s.survive(outlastingLease, func(ctx context.Context) error {
		must(s, p.Settle(ctx))
		must(s, p.KillPrimary(ctx, write))
		newcomer := s.start(p, simba.DefaultLease) // it has no back-off, so it would be the first second holder
		for _, name := range names {
			s.contend(newcomer, name, time.Hour)
		}
		return nil
	})
	for _, name := range names {
		_, err := s.awaitTerm("a new holder of "+name, s.journals[len(s.journals)-1:], func(t term) bool { return t.name == name })
		must(s, err)
	}
}
