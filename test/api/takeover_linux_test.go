package api_test

import (
	"context"
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/backend/memory"
	"github.com/simba-go/simba/internal/client/liveness"
)

// leaveDeadFile leaves the file in dir that a killed process with this session would leave.
func leaveDeadFile(t *testing.T, dir, session string) {
	own := t.TempDir()
	f, err := liveness.Create(own, lease)
	if errors.Is(err, errors.ErrUnsupported) {
		t.Skip(err)
	}
	must(0, errors.Join(err, f.Announce(session)))
	name := must(os.ReadDir(own))[0].Name()
	record := must(os.ReadFile(filepath.Join(own, name)))
	must(0, os.Link(filepath.Join(own, name), filepath.Join(dir, name)))
	f.Close()
	must(0, os.WriteFile(filepath.Join(dir, name), record, 0o600))
}

func TestDeadSessionIsClosedWhenTheStoreAnswers(t *testing.T) {
	virtualTime(t, func(t *testing.T, env *testEnv) {
		dir, ctx := t.TempDir(), t.Context()
		die := func(name string) {
			session := must(env.store.Open(ctx, time.Hour, "dead")).Session
			must(env.store.Acquire(ctx, session, []string{name}, backend.Each))
			leaveDeadFile(t, dir, session)
		}
		var log logBuffer
		expect := func(when, name string, held bool, lines int) {
			t.Helper()
			got := env.holder(name).Held
			if env.wait(); got != held || strings.Count(log.String(), "closed the session of a process") != lines {
				t.Errorf("%s, the lease is held: %v, and the log is %q", when, got, &log)
			}
		}
		die("before")
		p := env.start(simba.WithFastTakeover(dir), simba.WithLogger(log.logger(slog.LevelInfo)), simba.WithRenewInterval(200*time.Millisecond))
		expect("after Open", "before", false, 1)
		die("later")
		for _, f := range []fault{fail, p.store.ignoreContext} {
			p.store.inject(f, opClose)
			time.Sleep(time.Second)
			expect("while the store fails", "later", true, 1)
		}
		p.store.heal()
		time.Sleep(time.Second)
		expect("at the end", "later", false, 2)
		p.Close(ctx)
		if files := must(os.ReadDir(dir)); len(files) != 2 {
			t.Errorf("after Close the files are %v, want those of the dead processes", files)
		}
	})
}

// countedSessions is a store whose session id is not random.
type countedSessions struct {
	backend.Driver
	open func(lease time.Duration, label string) (backend.Grant, error)
}

func (s countedSessions) Behavior() actor.Behavior { return backend.Serve(s) }

func (s countedSessions) Open(_ context.Context, lease time.Duration, label string) (backend.Grant, error) {
	return s.open(lease, label)
}

func TestFastTakeoverThatCannotWork(t *testing.T) {
	virtualTime(t, func(t *testing.T, env *testEnv) {
		dir, model := t.TempDir(), memory.NewModel(memory.Config{})
		leaveDeadFile(t, dir, strings.Repeat("A", 26))
		store := countedSessions{memory.New(memory.WithClock(env.clock), memory.WithModel(model)), func(lease time.Duration, label string) (backend.Grant, error) {
			return model.Open(env.clock.Now(), "1", lease, label)
		}}
		var log logBuffer
		must(env.open(t.Context(), store, simba.WithFastTakeover(dir), simba.WithLogger(log.logger(slog.LevelWarn)))).Close(t.Context())
		if strings.Count(log.String(), "WithFastTakeover does not work here") != 1 {
			t.Errorf("want one warning: %q", &log)
		}
		file := filepath.Join(dir, must(os.ReadDir(dir))[0].Name())
		if _, err := env.open(t.Context(), env.store, simba.WithFastTakeover(file)); !errors.As(err, new(*simba.ParamsError)) {
			t.Errorf("with a file as the directory, Open returned %v", err)
		}
	})
}
