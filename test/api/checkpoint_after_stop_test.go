package api_test

import (
	"context"
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/internal/job"
	"github.com/simba-go/simba/internal/testkit/teststore"
	"github.com/simba-go/simba/schedule/jobs"
)

// jobsWithoutTicks start the job "sync" in the ways that keep no tick.
var jobsWithoutTicks = map[string]func(*simba.Client, simba.TaskFunc){
	"Every": func(c *simba.Client, fn simba.TaskFunc) { must(c.Schedule("sync", simba.Every(time.Minute), fn)) },
	"Rate":  func(c *simba.Client, fn simba.TaskFunc) { must(c.Schedule("sync", simba.Rate(30*time.Second), fn)) },
	"task":  func(c *simba.Client, fn simba.TaskFunc) { must(c.Run("sync", fn, simba.OnReturn(simba.Hold))) },
	"lock":  func(c *simba.Client, fn simba.TaskFunc) { must(0, c.WithLock(context.Background(), "sync", fn)) },
}

// wantCheckpointToStay lets each leader load the checkpoint of the last one, and save a new one.
func wantCheckpointToStay(t *testing.T, env *testEnv, start func(*simba.Client, simba.TaskFunc)) {
	want := ""
	for _, next := range []string{"row 1", "row 2", ""} {
		p := must(env.open(t.Context(), env.store))
		loaded := make(chan string, 1)
		start(p, func(ctx context.Context, term *simba.Term) error {
			select {
			case loaded <- string(must(term.LoadCheckpoint(ctx))):
			default:
			}
			return term.SaveCheckpoint(ctx, []byte(next))
		})
		time.Sleep(90 * time.Minute)
		if got := <-loaded; got != want {
			t.Errorf("the leader has loaded %q, want %q", got, want)
		}
		want = next
		if got := must(jobs.New(env.store).LoadCheckpoint(t.Context(), "sync")); string(got) != want {
			t.Errorf("an operator has loaded %q, want %q", got, want)
		}
		must(0, p.Close(t.Context()))
	}
}

func TestCheckpointStaysIfAStoppedJobGoesOnWithoutTicks(t *testing.T) {
	for name, start := range jobsWithoutTicks {
		t.Run(name, func(t *testing.T) {
			virtualTime(t, func(t *testing.T, env *testEnv) {
				p := must(env.open(t.Context(), env.store))
				s := must(p.Schedule("sync", simba.Rate(time.Minute), noTask))
				time.Sleep(90 * time.Second)
				must(0, s.Stop(t.Context()))
				must(0, p.Close(t.Context()))
				if own := must(env.store.ReadNotes(t.Context(), []string{"sync"}))[0]; own.Remaining > 0 {
					t.Errorf("Stop has left %+v", own)
				}
				wantCheckpointToStay(t, env, start)
			})
		})
	}
}

// The Stop of v0.17 leaves such a tick.
func TestCheckpointOutlastsATickThatExpires(t *testing.T) {
	for name, start := range jobsWithoutTicks {
		t.Run(name, func(t *testing.T) {
			virtualTime(t, func(t *testing.T, env *testEnv) {
				ctx := t.Context()
				session := must(env.store.Open(ctx, time.Minute, "old")).Session
				must(env.store.Acquire(ctx, session, []string{"sync"}, backend.Each))
				must(env.store.WriteNotes(ctx, session, []backend.NoteWrite{{
					Lease:    backend.Lease{Name: "sync", Token: env.holder("sync").Token},
					Note:     backend.Note{Version: 3, Text: job.TickText(time.Now().UnixNano())},
					Lifetime: time.Hour,
				}}))
				must(0, env.store.CloseSession(ctx, session))
				wantCheckpointToStay(t, env, start)
			})
		})
	}
}

// An empty result would make the job start from the beginning.
func TestLoadFailsIfItCannotReadTheSeparateCheckpoint(t *testing.T) {
	virtualTime(t, func(t *testing.T, env *testEnv) {
		c := must(env.open(t.Context(), teststore.Intercept(env.store, teststore.Before(func(_ context.Context, call *teststore.Call) error {
			if call.Method == "ReadNotes" && slices.Contains(call.Names, job.CheckpointName("sync")) {
				return errUnavailable
			}
			return nil
		}))))
		defer c.Close(context.Background())
		l := must(c.Lock(t.Context(), "sync"))
		defer l.Release(t.Context())
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		if value, err := l.LoadCheckpoint(ctx); !errors.Is(err, errUnavailable) {
			t.Errorf("got %q and %v, want the store's error", value, err)
		}
	})
}
