package main

import (
	"context"
	"fmt"
	"regexp"
	"strings"
	"time"
)

// Kept keys have filled the store, their process has ended, and they have expired.
func fullStore(s *stage) {
	const writing, keep = 2 * stageLease, 2 * stageLease
	const rounding = 3 * time.Second // of the server's clock, and of the time at which a key is due
	earlier := s.startLoad(s.d.Open, keep)
	callers := 32
	if s.d.OneByOne { // each key takes many requests
		callers = 4
	}
	_, written := earlier.inTurn(callers, writing, 5000)
	earlier.expectSuccess("before the limit", written)
	earlier.disconnect()
	time.Sleep(keep + rounding)
	must(s, s.d.WhileFull(s.Context(), func() {
		if s.d.Reclaim != nil {
			s.sweepWhileRefused(int(written.succeeded.Load()))
			must(s, s.d.Reclaim(s.Context()))
		}
		began := time.Now()
		later := s.startLoad(s.d.Open, time.Hour)
		defer later.disconnect()
		_, p := later.inTurn(1, stagePatience, 1)
		took := time.Since(began).Round(100 * time.Millisecond)
		s.Logf("strain: with %d expired keys, a new client has recorded a key after %v", written.succeeded.Load(), took)
		if later.expectSuccess("at the limit", p); took > 2*stageLease {
			s.Errorf("that is more than two leases")
		}
		if s.d.SpareKeys > 0 {
			_, p = later.inTurn(callers, stagePatience, int64(s.d.SpareKeys))
			later.expectSuccess("beyond the room in the pages", p)
		}
	}))
}

// sweepWhileRefused expects that clients which a full store refuses name the cause, and remove most
// expired keys. On S3, the last keys of a client that was slow to close need a write, and stay.
func (s *stage) sweepWhileRefused(expired int) {
	before, store := s.countRecords(), s.openDriver(s.d.Open)
	for end := time.Now().Add(stagePatience); s.countRecords() > before-expired/2; time.Sleep(time.Second) {
		ctx, cancel := context.WithTimeout(s.Context(), stagePatience)
		_, err := store.Open(ctx, stageLease, "refused")
		cancel()
		if !strings.Contains(fmt.Sprint(err), "quota") || time.Now().After(end) {
			s.Errorf("with %d expired keys, %d of %d records are left, and a new session gets: %v",
				expired, s.countRecords(), before, err)
			return
		}
	}
}

// A backup ends no term, delays no cron job, fails no key, and is not taken for a loss.
func duringBackup(s *stage) {
	s.begin(s.d.Open)
	l := s.startLoad(s.d.Open, time.Hour)
	held, err := l.client.Lock(s.Context(), "unrelated")
	must(s, err)
	const callers, limit = 4, 2000
	before, _ := l.inTurn(callers, stageLease, limit)
	earlier := s.log.String()
	must(s, s.d.DuringBackup(s.Context(), func() {
		var rate float64
		for range 3 {
			if token, refusal := s.tryOnce("job", 0); token == 0 {
				s.Errorf("a cron job did not run: %v", refusal)
			}
			var p *phase
			rate, p = l.inTurn(callers, stageLease, limit)
			l.expectSuccess("during the backup", p)
		}
		s.Logf("strain: %.0f keys a second before the backup, and %.0f at its end", before, rate)
	}))
	must(s, s.awaitTurns())
	if !held.Valid() {
		s.Error("the backup has ended a lock")
	}
	// An earlier scenario may have caused a real loss, of which each new client warns again.
	for _, warning := range lossWarning.FindAllString(s.log.String(), -1) {
		if !strings.Contains(earlier, warning) {
			s.Errorf("a client has warned of lost records: %s", warning)
		}
	}
}

var lossWarning = regexp.MustCompile(`cause=data( detail="[^"]*")?`)
