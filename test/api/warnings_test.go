package api_test

import (
	"context"
	"fmt"
	"log/slog"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/internal/testkit/teststore"
)

func TestWarningsOfTheStoreAreKeptAndLogged(t *testing.T) {
	virtualTime(t, func(t *testing.T, env *testEnv) {
		var log logBuffer
		p := env.start(simba.WithLogger(log.logger(slog.LevelWarn)))
		warn := func(cause, text string) (kept []string) {
			p.store.inject(func(ctx context.Context, do func() error) error {
				backend.Warn(ctx, backend.StoreWarning{Cause: cause, Text: text})
				return do()
			}, opInspect)
			must(p.Holders(t.Context(), "a"))
			env.wait()
			for _, w := range p.Snapshot().Warnings {
				kept = append(kept, w.Cause+":"+w.Text)
			}
			return kept
		}
		warn("data", "lost")
		warn("capacity", "full")
		if got := fmt.Sprint(warn("data", "lost again")); got != "[capacity:full data:lost again]" {
			t.Errorf("the snapshot has %s, want the last warning of each cause, the newest last", got)
		}
		if got := log.String(); strings.Count(got, "the store needs attention") != 2 || !strings.Contains(got, "cause=capacity detail=full") {
			t.Errorf("want one line for each cause:\n%s", got)
		}
		var kept []string
		for i := range 20 {
			kept = warn(fmt.Sprint(i), "")
		}
		if len(kept) != 16 || kept[0] != "4:" {
			t.Errorf("the snapshot has %q, want the last 16 causes", kept)
		}
	})
}

func TestOneSlowSweepIsNoWarning(t *testing.T) {
	for slow, warns := range map[int32]bool{1: false, 2: true} {
		virtualTime(t, func(t *testing.T, env *testEnv) {
			var sweeps atomic.Int32
			p := env.startSetOn(teststore.Intercept(env.store, func(ctx context.Context, call *teststore.Call, do func(context.Context) error) error {
				if call.Method == "SweepNotes" && sweeps.Add(1) <= slow {
					return hang(ctx, nil)
				}
				return do(ctx)
			}))
			must(p.OnceWith(t.Context(), "n", "k", simba.OnceOptions{Keep: time.Hour}, noTask))
			time.Sleep(3 * time.Minute)
			if log := p.log.String(); strings.Contains(log, "may fill up") != warns {
				t.Errorf("after %d slow sweeps, the log has %q", slow, log)
			}
		})
	}
}
