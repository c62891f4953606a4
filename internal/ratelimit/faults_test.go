package ratelimit_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/internal/job"
	"github.com/simba-go/simba/internal/testkit/testseed"
	"github.com/simba-go/simba/internal/testkit/teststore"
	"github.com/simba-go/simba/observe"
	"github.com/simba-go/simba/simbatest"
)

var errBroken = errors.New("the connection has broken")

func TestRateHoldsThroughCrashesDeploymentsAndOutages(t *testing.T) {
	random := testseed.New(t.Name())
	for i := range 12 {
		synctest.Test(t, func(t *testing.T) {
			var store simba.Store = teststore.Intercept(newMemory(), delay(4*ms))
			if i%2 == 0 {
				store = teststore.Counting(store)
			}
			cluster, tr, started := simbatest.NewCluster(t, store), newTraffic(t), 0
			start := func() *simbatest.Process {
				started++
				p := cluster.Start(fmt.Sprint("p", started), quiet)
				mail := p.Limiter("mail", 5, time.Second, 5)
				call := [](func(context.Context, string) error){mail.Allow, mail.Wait}[random.IntN(2)]
				for range 3 {
					tr.add(call, 110*ms)
				}
				return p
			}
			pause := func(most time.Duration) { time.Sleep(time.Duration(random.Int64N(int64(most)))) }
			processes := []*simbatest.Process{start(), start(), start()}
			for range 8 {
				pause(5 * time.Second)
				switch i := random.IntN(3); random.IntN(4) {
				case 0:
					processes[i].Crash()
					processes[i] = start()
				case 1:
					must(t, processes[i].Close(t.Context()))
					processes[i] = start()
				case 2:
					processes[i].Disconnect()
					pause(20 * time.Second)
					processes[i].Reconnect()
				case 3:
					processes[i].Pause()
					pause(20 * time.Second)
					processes[i].Resume()
				}
			}
			time.Sleep(2 * lease)
			// A call may pass up to one step after its turn.
			if burst := tr.burst(200 * ms); burst > 6 || time.Since(tr.passes[len(tr.passes)-1]) > time.Second {
				t.Errorf("got a burst of %.1f, and the last call %v ago", burst, time.Since(tr.passes[len(tr.passes)-1]))
			}
		})
	}
}

func TestDifferentRatesKeepTheHighestAndTheLargestBurst(t *testing.T) {
	virtual(t, func(t *testing.T, s *server) {
		a, b, tr := s.open(t, ms), s.open(t, 2*ms), newTraffic(t)
		for _, c := range []*simba.Client{a, b} {
			tr.add(c.Limiter("mail", 10, time.Second, 5).Allow, 7*ms)
			tr.add(c.Limiter("mail", 2, time.Second, 3).Wait, 3*time.Second)
		}
		time.Sleep(20 * time.Second)
		if burst := tr.burst(100 * ms); burst > 5.1 || len(tr.passes) < 100 {
			t.Errorf("%d calls have passed, with a burst of %.1f", len(tr.passes), burst)
		}
	})
}

func TestLossOfDataAllowsOneFurtherBurst(t *testing.T) {
	virtual(t, func(t *testing.T, s *server) {
		old := s.open(t, 0).Limiter("mail", 1, time.Hour, 3)
		wantBurst(t, old, "key", 3)
		s.Stop()
		s.Start(teststore.NoData(), lease)
		time.Sleep(2 * lease)
		wantBurst(t, s.open(t, 0).Limiter("mail", 1, time.Hour, 3), "key", 3)
		wantBurst(t, old, "key", 0)
	})
}

func TestDuringAnOutageAllowFailsAndWaitWaits(t *testing.T) {
	virtual(t, func(t *testing.T, s *server) {
		mail, passed := s.open(t, 0).Limiter("mail", 10, time.Second, 5), make(chan error, 1)
		s.Stop()
		go func() { passed <- mail.Wait(t.Context(), "key") }()
		for range 6 { // with a session, and after its end
			if took, err := timed(t.Context(), mail.Allow); err == nil || errors.Is(err, simba.ErrRateLimited) || took > 0 {
				t.Errorf("got %v after %v, want the store's error immediately", err, took)
			}
			time.Sleep(renew)
		}
		s.Start(nil, 0)
		began := time.Now()
		if len(passed) > 0 {
			t.Fatalf("Wait has returned %v during the outage", <-passed)
		}
		must(t, <-passed)
		wantTime(t, "from the end of the outage", time.Since(began), 0, lease)
	})
}

func TestWhileLeasesAreWithheldOnlyALocalSharePasses(t *testing.T) {
	inRounds(t, func(t *testing.T, s *server) {
		c := s.open(t, 0)
		s.Start(nil, lease)
		mail := c.Limiter("mail", 1, time.Hour, 6)
		if _, withheld := errors.AsType[*simba.WithheldError](mail.Allow(t.Context(), "key")); !withheld {
			t.Error("the error of Allow does not say that leases are withheld")
		}
		wantBurst(t, mail.OrLocal(3), "other", 2)
		took, err := timed(t.Context(), mail.Wait)
		must(t, err)
		wantTime(t, "Wait", took, lease, lease+renew/5)
	})
}

func TestEachReplicaUsesItsShareDuringAnOutage(t *testing.T) {
	for _, waits := range []bool{false, true} {
		t.Run(fmt.Sprint("waits=", waits), func(t *testing.T) {
			virtual(t, func(t *testing.T, s *server) {
				tr := newTraffic(t)
				for range 3 {
					mail := s.open(t, ms).Limiter("mail", 9, time.Second, 6).OrLocal(3)
					tr.add(map[bool]func(context.Context, string) error{false: mail.Allow, true: mail.Wait}[waits], 20*ms)
				}
				time.Sleep(10 * time.Second)
				s.Stop()
				time.Sleep(20 * time.Second)
				s.Start(teststore.NoData(), lease)
				time.Sleep(30 * time.Second)
				if burst := tr.burst(time.Second / 9); burst > 12 || len(tr.passes) < 9*58 {
					t.Errorf("%d calls have passed in a minute, with a burst of %.1f", len(tr.passes), burst)
				}
			})
		})
	}
}

func TestOutageGivesAKnownKeyNoNewBurst(t *testing.T) {
	virtual(t, func(t *testing.T, s *server) {
		mail := s.open(t, 0).Limiter("mail", 1, time.Hour, 3).OrLocal(1)
		must(t, mail.Allow(t.Context(), "key"))
		s.Stop()
		wantBurst(t, mail, "key", 2)
	})
}

func TestCrashWithinARoundBlocksItsKeyForALeaseDuration(t *testing.T) {
	inRounds(t, func(t *testing.T, s *server) {
		mail, local := s.open(t, 0).Limiter("mail", 1, time.Hour, 6), s.open(t, 0).Limiter("mail", 1, time.Hour, 6).OrLocal(3)
		s.hold(t, "key")
		began := time.Now()
		for _, want := range []time.Duration{renew / 5, 0} { // only the first call waits
			took, err := timed(t.Context(), local.Allow)
			must(t, err)
			wantTime(t, "with a local share", took, want, want)
		}
		for _, want := range []time.Duration{renew, 0} {
			took, err := timed(t.Context(), mail.Allow)
			if held, ok := errors.AsType[*simba.HeldError](err); !ok || held.Holder.Label != "crashed" || took != want {
				t.Errorf("got %v after %v, want the holder after %v", err, took, want)
			}
		}
		must(t, mail.Allow(t.Context(), "other"))
		must(t, mail.Wait(t.Context(), "key"))
		wantTime(t, "the key is blocked", time.Since(began), lease, lease+renew)
		must(t, mail.Allow(t.Context(), "key"))
	})
}

// loseWrites makes the server carry out each write, and lose the answer.
func (s *server) loseWrites() {
	s.hook.Store(new(teststore.CallHook(func(ctx context.Context, call *teststore.Call, do func(context.Context) error) error {
		err := do(ctx)
		if call.Method == s.write() {
			return errBroken
		}
		return err
	})))
}

func TestUnconfirmedCallPassesOnlyWithALocalShare(t *testing.T) {
	virtual(t, func(t *testing.T, s *server) {
		mail := s.open(t, 0).Limiter("mail", 1, time.Hour, 5)
		s.loseWrites()
		if took, err := timed(t.Context(), mail.Allow); !errors.Is(err, simba.ErrUnknownOutcome) || took != either(s, 0, renew) {
			t.Errorf("got %v after %v, want an unknown outcome", err, took)
		}
		must(t, mail.OrLocal(2).Allow(t.Context(), "other"))
		s.hook.Store(nil)
		time.Sleep(lease)
		wantBurst(t, mail, "key", 4)
	})
}

func TestWriteOfALostLeaseLetsNoCallPass(t *testing.T) {
	inRounds(t, func(t *testing.T, s *server) {
		mail := s.open(t, 0).Limiter("mail", 1, time.Hour, 5)
		s.onNext("WriteNotes", func(ctx context.Context, do func(context.Context) error) error {
			holders, _ := s.Memory.Inspect(ctx, nil)
			thief, _ := s.Memory.Open(ctx, lease, "operator")
			s.Memory.Take(ctx, thief.Session, holders[0])
			return do(ctx)
		})
		if err := mail.Allow(t.Context(), "key"); !errors.Is(err, simba.ErrUnknownOutcome) {
			t.Errorf("got %v, want an unknown outcome", err)
		}
	})
}

func TestFailedReadAfterTheQueueFreesTheKey(t *testing.T) {
	inRounds(t, func(t *testing.T, s *server) {
		mail := s.open(t, 0).Limiter("mail", 1, time.Hour, 1)
		session, _ := s.hold(t, "key")
		time.AfterFunc(ms, func() {
			s.onNext("ReadNotes", func(context.Context, func(context.Context) error) error { return errBroken })
			s.Memory.CloseSession(t.Context(), session)
		})
		if err := mail.Allow(t.Context(), "key"); !errors.Is(err, errBroken) {
			t.Errorf("got %v, want the error of the read", err)
		}
		wantBurst(t, s.open(t, 0).Limiter("mail", 1, time.Hour, 1), "key", 1)
	})
}

func TestStalledAnswerDoesNotJoinTwoBursts(t *testing.T) {
	virtual(t, func(t *testing.T, s *server) {
		late, other, tr := s.open(t, 2*ms), s.open(t, 2*ms), newTraffic(t)
		s.onNext(either(s, "Count", "Release"), func(ctx context.Context, do func(context.Context) error) error {
			defer time.Sleep(3 * time.Second)
			return do(ctx)
		})
		for range 5 {
			tr.add(late.Limiter("mail", 10, time.Second, 5).Allow, 3*time.Second)
		}
		time.Sleep(2990 * ms)
		for range 5 {
			tr.add(other.Limiter("mail", 10, time.Second, 5).Allow, 3*time.Second)
		}
		time.Sleep(time.Second)
		if burst := tr.burst(100 * ms); burst > 5 || len(tr.passes) < 5 {
			t.Errorf("%d calls have passed, with a burst of %.1f", len(tr.passes), burst)
		}
	})
}

func TestDistantStoreCountsEachCallOnce(t *testing.T) {
	virtual(t, func(t *testing.T, s *server) {
		mail := s.open(t, 300*ms).Limiter("mail", 100, time.Second, 1)
		must(t, mail.Allow(t.Context(), "first")) // shows the speed of the store
		took, err := timed(t.Context(), mail.Allow)
		must(t, err)
		wantTime(t, "one count", took, 300*ms, either(s, 300*ms, 1200*ms))
	})
}

func TestUnreadableNoteCountsAsAUsedBurstAndIsRepaired(t *testing.T) {
	for _, text := range []string{"rate", "rate x", "rate -1", "17", `{"a":1}`} {
		t.Run(text, func(t *testing.T) {
			inRounds(t, func(t *testing.T, s *server) {
				warnings := make(chan string, 10)
				c := s.open(t, 0, simba.WithEvents(func(r observe.Record) {
					if w, ok := r.Event.(observe.StoreWarning); ok {
						warnings <- w.Text
					}
				}))
				s.writeNote(t, "secret", text, 0)
				wantTime(t, "the first turn", wantBurst(t, c.Limiter("mail", 1, time.Minute, 5), "secret", 0), time.Minute, time.Minute)
				if w := <-warnings; !strings.Contains(w, "mail:simba.rate.") || strings.Contains(w, "secret") {
					t.Errorf("got the warning %q", w)
				}
				time.Sleep(time.Minute)
				wantBurst(t, s.open(t, 0).Limiter("mail", 1, time.Minute, 5), "secret", 1)
			})
		})
	}
}

func TestClockThatIsFarAheadBlocksAKeyOnlyWhileItsNoteLives(t *testing.T) {
	inRounds(t, func(t *testing.T, s *server) {
		at := time.Now().AddDate(1, 0, 0).UnixNano()
		note := job.RateNote{PaidAt: at + 1e9, Periods: []job.RatePeriod{{Period: time.Second, Used: 1, Since: at, Until: at + 1e9}}}
		s.writeNote(t, "key", note.Text()+" further fields", time.Minute)
		wantTime(t, "the first turn", wantBurst(t, s.open(t, 0).Limiter("mail", 1, time.Second, 1), "key", 0), time.Minute, time.Minute)
	})
}

func TestDebtDoesNotFollowTheClockOfAClient(t *testing.T) {
	virtual(t, func(t *testing.T, s *server) {
		wantBurst(t, s.open(t, 0).Limiter("mail", 1, time.Hour, 1), "key", 1)
		time.Sleep(time.Minute)
		later := s.open(t, 0, simba.WithClock(actor.NewGoClock())) // its clock starts at zero again
		wantTime(t, "the next turn", wantBurst(t, later.Limiter("mail", 1, time.Hour, 1), "key", 0), 59*time.Minute, 59*time.Minute)
	})
}
