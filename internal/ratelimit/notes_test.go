package ratelimit_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/backend/memory"
	"github.com/simba-go/simba/internal/job"
	"github.com/simba-go/simba/internal/testkit/teststore"
	"github.com/simba-go/simba/observe"
	"github.com/simba-go/simba/schedule/jobs"
)

// writeOldNote stores a key of "mail" as v0.18 does.
func (s *server) writeOldNote(t *testing.T, debt time.Duration) {
	s.writeNote(t, "key", fmt.Sprint("rate ", time.Now().Add(debt).UnixNano()), debt+time.Minute)
}

func TestQuotaOfTheLastReleaseStillCounts(t *testing.T) {
	virtual(t, func(t *testing.T, s *server) {
		s.writeOldNote(t, 20*time.Hour)
		a, b := s.open(t, ms).Limiter("mail", 24, day, 24), s.open(t, ms).Limiter("mail", 24, day, 24)
		first := make(chan error)
		go func() { first <- a.Allow(t.Context(), "key") }()
		must(t, b.Allow(t.Context(), "key"))
		must(t, <-first)
		wantBurst(t, a, "key", 2)
		must(t, b.Reset(t.Context(), "key"))
		time.Sleep(time.Minute)
		wantBurst(t, a, "key", 24)
	})
}

func TestFirstCallSeesAUsedQuotaAndResetRemovesIt(t *testing.T) {
	for _, resets := range []bool{false, true} {
		virtual(t, func(t *testing.T, s *server) {
			s.writeOldNote(t, day)
			mail, want := s.open(t, 0).Limiter("mail", 24, day, 24), 0
			if resets {
				must(t, mail.Reset(t.Context(), "key"))
				want = 24
			}
			wantBurst(t, mail, "key", want)
		})
	}
}

func TestQuotaOutlastsTheMigrationOfItsStore(t *testing.T) {
	counting(t, func(t *testing.T, s *server) {
		s.hook.Store(new(teststore.Before(func(_ context.Context, call *teststore.Call) error {
			if call.Method == "Count" {
				return backend.ErrNoCounts
			}
			return nil
		})))
		mail := s.open(t, 0).Limiter("mail", 24, day, 24)
		wantQuota(t, mail, 20, simba.Quota{Remaining: 4, ResetAfter: 20 * time.Hour})
		s.hook.Store(nil)
		time.Sleep(renew)
		wantBurst(t, mail, "key", 4)
		if s.Backup().StoredTallies() == 0 {
			t.Error("the store does not count after its migration")
		}
	})
}

func TestNoteHasRoomForTwelvePeriods(t *testing.T) {
	inRounds(t, func(t *testing.T, s *server) {
		c := s.open(t, 0)
		for days := range time.Duration(12) {
			wantBurst(t, c.Limiter("mail", 1, (700+days)*day, 1), "key", 1)
		}
		if err := c.Limiter("mail", 1, day, 1).Allow(t.Context(), "key"); err == nil || !strings.Contains(err.Error(), "at most 12 limits") {
			t.Errorf("the next period gets %v", err)
		}
	})
}

func TestClockThatIsAheadCausesOneWarning(t *testing.T) {
	inRounds(t, func(t *testing.T, s *server) {
		var warnings []string
		c := s.open(t, 0, simba.WithEvents(func(r observe.Record) {
			if w, ok := r.Event.(observe.StoreWarning); ok {
				warnings = append(warnings, w.Text)
			}
		}))
		for _, key := range []string{"a", "b"} {
			at := time.Now().Add(2 * time.Second).UnixNano()
			note := job.RateNote{PaidAt: at + 1e9, Periods: []job.RatePeriod{{Period: time.Second, Used: 1, Since: at, Until: at + 1e9}}}
			s.writeNote(t, key, note.Text(), time.Minute)
			wantBurst(t, c.Limiter("mail", 1, time.Second, 5), key, 2)
		}
		if synctest.Wait(); len(warnings) != 1 || !strings.Contains(warnings[0], "about 2s ahead") {
			t.Errorf("got the warnings %q", warnings)
		}
	})
}

// skewed is a store as a process uses it whose wall clock is ahead. Virtual time has only one wall
// clock, so the times in the notes are shifted instead.
type skewed struct {
	*memory.Store
	ahead time.Duration
}

func (s skewed) Behavior() actor.Behavior { return backend.ServeExtended(s) }

func shift(text string, by time.Duration) string {
	n, ok := job.ParseRate(text)
	if !ok {
		return text
	}
	n.PaidAt += int64(by)
	for i := range n.Periods {
		n.Periods[i].Since += int64(by)
		n.Periods[i].Until += int64(by)
	}
	return n.Text()
}

func (s skewed) ReadNotes(ctx context.Context, names []string) ([]backend.NoteEntry, error) {
	entries, err := s.Store.ReadNotes(ctx, names)
	for i, e := range entries {
		entries[i].Note.Text = shift(e.Note.Text, -s.ahead)
	}
	return entries, err
}

func (s skewed) WriteNotes(ctx context.Context, session string, writes []backend.NoteWrite) ([]backend.NoteResult, error) {
	stored := slices.Clone(writes)
	for i, w := range writes {
		stored[i].Note.Text = shift(w.Note.Text, s.ahead)
	}
	results, err := s.Store.WriteNotes(ctx, session, stored)
	for i, r := range results {
		results[i].Note.Text = shift(r.Note.Text, -s.ahead)
	}
	return results, err
}

func TestRateHoldsAlthoughAClockIsAhead(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store, tr := newMemory(), newTraffic(t)
		for _, ahead := range []time.Duration{time.Second, 0, 0} {
			tr.add(open(t, skewed{store, ahead}).Limiter("mail", 10, time.Second, 5).Allow, 30*ms)
		}
		time.Sleep(10 * time.Second)
		if burst := tr.burst(100 * ms); burst > 10 || len(tr.passes) < 95 {
			t.Errorf("%d calls have passed, with a burst of %.1f", len(tr.passes), burst)
		}
	})
}

func TestResetOfAnOldQuotaLasts(t *testing.T) {
	virtual(t, func(t *testing.T, s *server) {
		s.writeOldNote(t, 10*time.Minute)
		mail := s.open(t, 0).Limiter("mail", 10, 10*time.Minute, 10)
		must(t, mail.Reset(t.Context(), "key"))
		for range 24 {
			time.Sleep(30 * time.Second)
			wantQuota(t, mail, 0, simba.Quota{Remaining: 10})
		}
	})
}

func TestOldQuotaStaysWithItsLimit(t *testing.T) {
	virtual(t, func(t *testing.T, s *server) {
		s.writeOldNote(t, 20*time.Hour)
		c := s.open(t, 0)
		wantBurst(t, c.Limiter("mail", 3, 6*time.Second, 3), "key", 3)
		wantBurst(t, c.Limiter("mail", 7, time.Hour, 7), "key", 7)
		wantBurst(t, c.Limiter("mail", 24, day, 24), "key", 4)
	})
}

func TestCopyKeepsTheResetOfAnOldQuota(t *testing.T) {
	virtual(t, func(t *testing.T, target *server) {
		source := &server{Server: teststore.NewServer(actor.NewGoClock()), counts: true}
		source.writeOldNote(t, 20*time.Hour)
		c := source.open(t, 0)
		must(t, errors.Join(c.Limiter("mail", 24, day, 24).Reset(t.Context(), "key"), c.Close(t.Context())))
		to := target.Connect(nil)
		options := jobs.CopyOptions{Client: []simba.Option{quiet, simba.WithClock(actor.NewGoClock())}}
		_, err := jobs.Copy(t.Context(), source.Memory, either(target, teststore.Counting(to), to), options)
		must(t, err)
		wantBurst(t, target.open(t, 0).Limiter("mail", 24, day, 24), "key", 24)
	})
}

func TestFirstCallAddsToAnOldQuotaWhateverItsWeight(t *testing.T) {
	for weight, remaining := range map[int]int{3: 11, 10: 4, 14: 0, 15: 14} {
		virtual(t, func(t *testing.T, s *server) {
			s.writeOldNote(t, 10*time.Hour)
			quota, err := s.open(t, 0).Limiter("mail", 24, day, 24).AllowN(t.Context(), "key", weight)
			if quota.Remaining != remaining || errors.Is(err, simba.ErrRateLimited) != (weight > 14) {
				t.Errorf("%d calls after 10: got %+v, %v; want %d remaining", weight, quota, err, remaining)
			}
		})
	}
}

func TestOldQuotaCountsWithASmallerBurst(t *testing.T) {
	virtual(t, func(t *testing.T, s *server) {
		s.writeOldNote(t, 20*time.Hour)
		wantBurst(t, s.open(t, 0).Limiter("mail", 24, day, 10), "key", 0)
	})
}

func TestUpgradeAndCopyKeepTheTimeOfADailyCall(t *testing.T) {
	virtual(t, func(t *testing.T, target *server) {
		source := &server{Server: teststore.NewServer(actor.NewGoClock()), counts: true}
		source.writeOldNote(t, 3*time.Hour)
		c := source.open(t, 0)
		wantTime(t, "after the upgrade", wantBurst(t, c.Limiter("mail", 1, day, 1), "key", 0), 3*time.Hour, 3*time.Hour)
		must(t, c.Close(t.Context()))
		time.Sleep(time.Hour)
		to := target.Connect(nil)
		options := jobs.CopyOptions{Client: []simba.Option{quiet, simba.WithClock(actor.NewGoClock())}}
		_, err := jobs.Copy(t.Context(), source.Memory, either(target, teststore.Counting(to), to), options)
		must(t, err)
		wantTime(t, "after the copy", wantBurst(t, target.open(t, 0).Limiter("mail", 1, day, 1), "key", 0), 119*time.Minute, 2*time.Hour)
	})
}
