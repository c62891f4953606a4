package api_test

import (
	"context"
	"crypto/sha256"
	"encoding/base64"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/internal/job"
	"github.com/simba-go/simba/schedule/jobs"
)

// overwrite replaces the note of a free name.
func (env *testEnv) overwrite(name, text string) {
	ctx := env.t.Context()
	session := must(env.store.Open(ctx, lease, "editor")).Session
	defer env.store.CloseSession(ctx, session)
	won := must(env.store.Acquire(ctx, session, []string{name}, backend.Each))[0]
	write := backend.NoteWrite{Lease: backend.Lease{Name: name, Token: won.Token}, Note: backend.Note{Version: 1000, Text: text}}
	if !must(env.store.WriteNotes(ctx, session, []backend.NoteWrite{write}))[0].Held {
		env.t.Fatalf("%s is not free", name)
	}
}

func TestDamagedNotes(t *testing.T) {
	virtualTime(t, func(t *testing.T, env *testEnv) {
		c, ctx := env.openDirectly(), t.Context()

		env.overwrite(job.BucketName("once", "key"), "?")
		if ran, err := c.Once(ctx, "once", "key", noTask); ran || !strings.Contains(fmt.Sprint(err), "not a list of keys") {
			t.Errorf("Once has run: %v, with the error %v", ran, err)
		}

		env.overwrite("lock", "?")
		env.overwrite(job.CheckpointName("lock"), "?")
		_, own := must(c.Lock(ctx, "lock")).LoadCheckpoint(ctx)
		_, operators := jobs.New(env.store).LoadCheckpoint(ctx, "lock")
		for _, err := range []error{own, operators} {
			if !strings.Contains(fmt.Sprint(err), "not a valid checkpoint") {
				t.Errorf("loading the checkpoint returned %v", err)
			}
		}

		env.overwrite(job.RunsName("report"), "?")
		env.overwrite(job.ControlName("report"), "?")
		s := must(c.Schedule("report", simba.Rate(time.Hour), noTask, simba.Durable()))
		time.Sleep(interval)
		if j := must(jobs.Lookup(ctx, c, "report"))[0]; s.Snapshot().Runs != 1 || j.LastSuccess.IsZero() {
			t.Errorf("the schedule has not replaced its record: %+v", j)
		}
	})
}

func TestForgetKeyKeepsTheOthersOfItsBucket(t *testing.T) {
	virtualTime(t, func(t *testing.T, env *testEnv) {
		c := env.openDirectly()
		var keys []string
		for i := 0; len(keys) < 3; i++ {
			if key := fmt.Sprint(i); job.BucketName("a", key) == job.BucketName("a", "0") {
				keys = append(keys, key)
			}
		}
		bucket := "once "
		for _, key := range keys {
			sum := sha256.Sum256([]byte(key))
			bucket += base64.RawURLEncoding.EncodeToString(sum[:12])
		}
		env.overwrite(job.BucketName("a", "0"), bucket) // as v0.16 has left it
		if err := jobs.New(env.store, simba.WithClock(env.clock), simba.WithLogger(discardLogs)).ForgetKey(t.Context(), "a", keys[1]); err != nil {
			t.Fatal(err)
		}
		for i, key := range keys {
			if ran := must(c.Once(t.Context(), "a", key, noTask)); ran != (i == 1) {
				t.Errorf("key %d runs again: %v", i, ran)
			}
		}
	})
}

func TestConcurrentCallsForOneCheckpoint(t *testing.T) {
	virtualTime(t, func(t *testing.T, env *testEnv) {
		c := must(env.open(t.Context(), slowNotes(env.store, func(string) {})))
		defer c.Close(context.Background())
		term := must(c.Lock(t.Context(), "a")).Term
		var saves []<-chan error
		for i := range 3 {
			saves = append(saves, async(func() error { return term.SaveCheckpoint(t.Context(), fmt.Append(nil, i)) }))
			env.wait()
		}
		if got := must(term.LoadCheckpoint(t.Context())); string(got) != "2" || errors.Join(<-saves[0], <-saves[1], <-saves[2]) != nil {
			t.Errorf("a save has failed, or the checkpoint is %q; want the last value", got)
		}

		ctx, cancel := context.WithTimeout(t.Context(), time.Millisecond)
		defer cancel()
		saving := async(func() error { return term.SaveCheckpoint(ctx, []byte("late")) })
		env.wait()
		if _, err := term.LoadCheckpoint(ctx); !errors.Is(err, context.DeadlineExceeded) || errors.Is(err, simba.ErrUnknownOutcome) {
			t.Errorf("a load that is too slow returned %v", err)
		}
		if err := <-saving; !errors.Is(err, context.DeadlineExceeded) || !errors.Is(err, simba.ErrUnknownOutcome) {
			t.Errorf("a save that is too slow returned %v", err)
		}
	})
}

func TestRWLockNeedsNoNotes(t *testing.T) {
	virtualTime(t, func(t *testing.T, env *testEnv) {
		ctx := t.Context()
		var locks []*simba.RWLock
		for range 3 {
			c := must(env.open(ctx, withoutNotes(env.store)))
			defer c.Close(ctx)
			locks = append(locks, c.RWLock("a"))
		}
		for _, reader := range []*simba.Lock{must(locks[0].RLock(ctx)), must(locks[1].RLock(ctx))} {
			if _, err := locks[2].TryLock(ctx); !errors.Is(err, simba.ErrNotAcquired) {
				t.Fatalf("a writer beside a reader has the error %v", err)
			}
			reader.Release(ctx)
		}
		time.Sleep(interval)
		must(locks[2].TryLock(ctx))
	})
}
