package job_test

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/internal/job"
	"github.com/simba-go/simba/simbatest"
)

func noteOf(t *testing.T, s *store, name string) string {
	entries, err := s.ReadNotes(t.Context(), []string{name})
	must(t, err)
	return entries[0].Note.Text
}

// The second key waits behind the first one, and the third comes when the bucket is known to be blocked.
func TestFinishedKeysSurviveACrashWhileTheirBucketIsBlocked(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, keys := newStore(), keysOfOneBucket("job", 3)
		other := s.link(0).open(t)
		bucket := lock(t, other, job.BucketName("job", "0"))
		p := simbatest.NewCluster(t, s.Store).Start("worker", simba.WithLogger(slog.New(slog.DiscardHandler)))
		go p.Once(t.Context(), "job", keys[0], succeed)
		go p.Once(t.Context(), "job", keys[1], succeed)
		time.Sleep(900 * time.Millisecond)
		go p.Once(t.Context(), "job", keys[2], succeed)
		time.Sleep(100 * time.Millisecond)
		p.Crash()
		must(t, bucket.Release(t.Context()))
		for _, key := range keys {
			result, err := other.OnceWith(t.Context(), "job", key, simba.OnceOptions{}, succeed)
			if result != (simba.OnceResult{}) || err != nil {
				t.Errorf("key %q: got %+v, %v; want a key that was completed without Keep", key, result, err)
			}
		}
	})
}

func TestSpareRecordGoesWhenTheBucketHasTheKey(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newStore()
		c, bucket := s.link(time.Millisecond).open(t), lock(t, s.link(0).open(t), job.BucketName("job", "k"))
		var call sync.WaitGroup
		call.Go(func() {
			_, err := c.Once(t.Context(), "job", "k", func(ctx context.Context, term *simba.Term) error {
				return term.SaveCheckpoint(ctx, []byte("half"))
			})
			if err != nil {
				t.Error(err)
			}
		})
		time.Sleep(time.Second)
		if _, complete := job.ParseCompletion(noteOf(t, s, job.KeyName("job", "k"))); !complete {
			t.Error("the key has no spare record")
		}
		must(t, bucket.Release(t.Context()))
		call.Wait()
		if text := noteOf(t, s, job.KeyName("job", "k")); text != "" {
			t.Errorf("the note %q is left", text)
		}
		wantOnce(t, c, "k", false)
	})
}

func TestKeyCompletesIfItsBucketStaysOutOfReach(t *testing.T) {
	bucket := job.BucketName("job", "k")
	for name, block := range map[string]func(*testing.T, *link){
		"held": func(t *testing.T, l *link) { lock(t, l.store.link(0).open(t), bucket) },
		"attempts fail": func(_ *testing.T, l *link) {
			l.intercept = func(x backend.NoteExchange) (before, after error) {
				if slices.Contains(x.Acquire, bucket) {
					return errBroken, nil
				}
				return nil, nil
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				l := newStore().link(time.Millisecond)
				block(t, l)
				wantOnce(t, l.open(t), "k", true)
				wantOnce(t, l.store.link(0).open(t), "k", false)
			})
		})
	}
}

func TestOrdinaryTurnsAtABucketNeedNoSpareRecord(t *testing.T) {
	for _, trip := range []time.Duration{time.Millisecond, 20 * time.Millisecond, 200 * time.Millisecond} {
		synctest.Test(t, func(t *testing.T) {
			var spares atomic.Int64
			var clients []*webhooks
			s := newStore()
			for range 3 {
				l := s.link(trip)
				l.intercept = countSpares(&spares)
				clients = append(clients, &webhooks{client: l.open(t)})
			}
			together(1000, func(i int) { clients[i%3].once(strconv.Itoa(i), never) })
			if n := spares.Load(); n > 0 {
				t.Errorf("with a round trip of %v, %d keys have had a spare record", trip, n)
			}
		})
	}
}

func TestOutcomeIsUnknownWithoutBucketAndSpareRecord(t *testing.T) {
	bothKinds(t, func(t *testing.T, basic bool) {
		l := newStore().link(time.Millisecond)
		l.basic = basic
		l.intercept = func(x backend.NoteExchange) (before, after error) {
			if len(x.Writes) > 0 && !basic {
				return errBroken, nil
			}
			return nil, nil
		}
		began := time.Now()
		_, err := l.open(t).Once(t.Context(), "job", "k", func(context.Context, *simba.Term) error {
			lock(t, l.store.link(0).open(t), job.BucketName("job", "k"))
			return nil
		})
		if took := time.Since(began); !errors.Is(err, simba.ErrUnknownOutcome) || took > 3*defaultLease {
			t.Errorf("got %v after %v, want an unknown outcome", err, took)
		}
	})
}

func TestCloseDoesNotWaitForABlockedBucket(t *testing.T) {
	for _, closeAt := range []time.Duration{time.Second / 10, time.Second} {
		synctest.Test(t, func(t *testing.T) {
			s := newStore()
			c, other := s.link(time.Millisecond).open(t), s.link(0).open(t)
			lock(t, other, job.BucketName("job", "k"))
			go c.Once(t.Context(), "job", "k", succeed)
			time.Sleep(closeAt)
			began := time.Now()
			err := c.Close(t.Context())
			summary, _ := job.ParseSummary(noteOf(t, s, job.SummaryName("job")))
			if took := time.Since(began); err != nil || took > time.Second || summary.Success == 0 {
				t.Errorf("Close has returned %v after %v, and operators see %+v", err, took, summary)
			}
			wantOnce(t, other, "k", false)
		})
	}
}

// Turns at a bucket are slow then, and spare records would take the capacity that they need.
func TestOverloadCausesFewSpareRecords(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var spares, recorded atomic.Int64
		s, server := newStore(), slowServer{perWrite: 20 * time.Millisecond, worker: make(chan struct{}, 1)}
		var clients []*webhooks
		for range 3 {
			l := s.link(0)
			l.server, l.intercept = server.serve, countSpares(&spares)
			clients = append(clients, &webhooks{client: l.open(t), deadline: time.Minute, lastKey: len(clients) << 20})
		}
		together(len(clients), func(i int) {
			clients[i].load(30, time.Minute)
			recorded.Add(clients[i].recorded.Load())
			clients[i].calls.Wait()
		})
		if spares.Load() >= recorded.Load()/10 {
			t.Errorf("%d spare records for %d keys, want less than a tenth", spares.Load(), recorded.Load())
		}
	})
}

func countSpares(spares *atomic.Int64) func(backend.NoteExchange) (before, after error) {
	return func(x backend.NoteExchange) (before, after error) {
		for _, w := range x.Writes {
			if _, complete := job.ParseCompletion(w.Note.Text); complete {
				spares.Add(1)
			}
		}
		return nil, nil
	}
}
