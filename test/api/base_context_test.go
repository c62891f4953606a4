package api_test

import (
	"context"
	"errors"
	"maps"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/backend/memory"
	"github.com/simba-go/simba/simbatest"
)

func TestBaseContextGivesItsValuesButNotItsEnd(t *testing.T) {
	type key struct{}
	synctest.Test(t, func(t *testing.T) {
		base, cancel := context.WithCancel(context.WithValue(t.Context(), key{}, "base"))
		cancel()
		p := simbatest.New(t).Start("a", simba.WithBaseContext(base))
		var mu sync.Mutex
		seen := make(map[string]any)
		see := func(what string) simba.TaskFunc {
			return func(ctx context.Context, _ *simba.Term) error {
				mu.Lock()
				defer mu.Unlock()
				seen[what] = ctx.Value(key{})
				if ctx.Err() != nil || context.Cause(ctx) != nil {
					t.Errorf("the context of %s has ended", what)
				}
				return nil
			}
		}
		_, runErr := p.Run("task", see("task"), simba.WithListener(simba.Listener{
			OnElected: func(ctx context.Context, t *simba.Term) { see("elected")(ctx, t) },
			OnRevoked: func(ctx context.Context, t *simba.Term, _ simba.Reason) { see("revoked")(ctx, t) },
		}))
		_, scheduleErr := p.Schedule("job", simba.Every(time.Hour), see("run"))
		_, shareErr := p.Share("group", 1, func(ctx context.Context, _ int, t *simba.Term) error { return see("partition")(ctx, t) })
		leadErr := p.Lead(t.Context(), "lead", see("lead"))
		ownErr := p.Lead(context.WithValue(t.Context(), key{}, "own"), "lead", see("own"))
		time.Sleep(time.Minute)
		if err := errors.Join(runErr, scheduleErr, shareErr, leadErr, ownErr, p.Close(t.Context())); err != nil {
			t.Fatal(err)
		}
		want := map[string]any{
			"task": "base", "elected": "base", "revoked": "base", "run": "base", "partition": "base", "lead": "base", "own": "own",
		}
		if !maps.Equal(seen, want) {
			t.Errorf("got %v, want %v", seen, want)
		}
	})
}

func TestBaseContextMustNotBeNil(t *testing.T) {
	var missing context.Context
	_, err := simba.Open(t.Context(), memory.New(), simba.WithBaseContext(missing))
	if _, ok := errors.AsType[*simba.ParamsError](err); !ok {
		t.Errorf("got %v, want a ParamsError", err)
	}
}
