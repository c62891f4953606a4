package main

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/test/chaos/deployment"
)

// This file has the scenarios of the matrix that aim at writes which were confirmed but are not safe.

// The primary fails in the worst way, and the servers have their vendor's default settings.
func vendorDefaults(s *stage) {
	s.begin(s.d.Open)
	for _, event := range []deployment.Event{deployment.Crash, deployment.Failover} {
		finding, err := askDoctor(s.Context(), s.d, event)
		must(s, err)
		s.Logf("doctor: %+v", finding)
	}
	if s.has(deployment.Replicas) {
		s.cutOffPrimary(func() { time.Sleep(stageLease / 2) })
	} else {
		s.losePrimary(killPrimary)
	}
}

func (s *stage) cutOffPrimary(cutOff func()) {
	s.losePrimary(func(d *deployment.Deployment, ctx context.Context, recovered func() error) error {
		return d.CutOffPrimary(ctx, cutOff, recovered)
	})
}

// Calls time out because no replica confirms them, and are repeated. Then the primary dies. A
// repetition finds the write of the first call, but must not confirm it.
func repeatedCall(s *stage) {
	s.begin(s.d.Open)
	asynchronous := slices.Contains(s.d.LosesRecords, deployment.Failover)
	lease := stagePatience
	if s.d.Withholds(stageLease, false) > 0 {
		lease = stageLease // the next primary would withhold leases for longer
	}
	store := s.openDriver(s.d.Open)
	notes := store.(backend.ExtendedNoteStore)
	note := backend.Note{Version: 1, Text: "repeated"}
	calls := map[string]func(ctx context.Context, session string, held backend.Lease) (confirmed bool, err error){
		"Acquire": func(ctx context.Context, session string, _ backend.Lease) (bool, error) {
			outcomes, err := store.Acquire(ctx, session, []string{"repeated"}, backend.Each)
			return err == nil && outcomes[0].Won, err
		},
		"PutNote": func(ctx context.Context, session string, held backend.Lease) (bool, error) {
			_, ok, err := notes.PutNote(ctx, session, held, note)
			return err == nil && ok, err
		},
		"WriteNotes": func(ctx context.Context, session string, held backend.Lease) (bool, error) {
			results, err := notes.WriteNotes(ctx, session, []backend.NoteWrite{{Lease: held, Note: note, Lifetime: time.Hour}})
			return err == nil && results[0].Held, err
		},
	}
	var repeats []func()
	var sessions []string
	for name, call := range calls {
		session, leases := s.acquire(store, lease, "repeated-"+name) // calls of one session may wait for each other
		sessions = append(sessions, session)
		repeats = append(repeats, func() {
			for attempt := 1; attempt <= 3; attempt++ {
				ctx, cancel := context.WithTimeout(s.Context(), stageLease/4)
				confirmed, err := call(ctx, session, leases[0])
				cancel()
				s.Logf("%s, attempt %d: confirmed: %t, error: %v", name, attempt, confirmed, err)
				if attempt <= 2 && errors.Is(err, backend.ErrExpired) {
					s.Errorf("the session has ended before %s was repeated", name)
				}
				if confirmed && !asynchronous {
					s.Errorf("attempt %d of %s was confirmed, although no replica can have it", attempt, name)
				}
			}
		})
	}
	s.cutOffPrimary(func() {
		var running sync.WaitGroup
		running.Go(func() { time.Sleep(stageLease / 2) }) // for the other clients, if these calls succeed
		for _, repeat := range repeats {
			running.Go(repeat)
		}
		running.Wait()
	})
	for _, session := range sessions {
		must(s, persist(s.Context(), stagePatience, func(ctx context.Context) error { return store.CloseSession(ctx, session) }))
	}
}

// No client runs while the server is restarted or replaced, and none lives as long as a lease, as with cron.
func restartBetweenClients(s *stage) {
	const margin = 8 * time.Second // as in shortLivedClients
	limit := stageLease + s.d.Withholds(stageLease, false) + margin + *slack
	// awaitName tries until it gets the name. It passes the reason for each refusal to refused.
	awaitName := func(before uint64, refused func(error)) uint64 {
		for begun := time.Now(); ; time.Sleep(stageLease / 8) {
			token, refusal := s.tryOnce("cron", 0)
			switch {
			case token > before:
				return token
			case token != 0:
				s.Errorf("got token %d after %d", token, before)
				return token
			case time.Since(begun) > limit:
				s.Errorf("no process got the name within %v: %v", limit, refusal)
				return before
			}
			refused(refusal)
		}
	}
	restart := func(then func()) {
		s.risking(s.d.PrimaryLost(), func() error {
			return s.d.KillPrimary(s.Context(), func() error { then(); return nil })
		})
	}

	// The lease of a process that was cut off lasts through the restart.
	var token uint64
	s.useJobRecords()
	grant, crashed := s.crash(s.openDriver(s.d.Open), "cron")
	restart(func() {
		token = awaitName(crashed, func(error) {})
		if took := time.Since(grant.sent); took < grant.Remaining {
			s.Errorf("got the name only %v after it was granted for %v", took, grant.Remaining)
		}
	})

	// Long after a restart, the name is free or withheld, and no process is told that another has it.
	s.useJobRecords()
	restart(func() {
		time.Sleep(stageLease * 3 / 2)
		awaitName(token, func(refusal error) {
			if errors.As(refusal, new(*simba.HeldError)) {
				s.Errorf("no process has the name, but a client gets: %v", refusal)
			}
		})
	})
}
