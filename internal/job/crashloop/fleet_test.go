package crashloop_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/backend/memory"
	"github.com/simba-go/simba/internal/job"
	"github.com/simba-go/simba/internal/testkit/testclock"
	"github.com/simba-go/simba/internal/testkit/testlog"
	"github.com/simba-go/simba/schedule/jobs"
	"github.com/simba-go/simba/simbatest"
)

const (
	hint = "may be what kills its process"
	// takeover is the longest time from a crash to the next term. Each pause is longer.
	takeover = 21 * time.Second
)

var errPanic = errors.New("the task panics instead of returning this")

// A fleet has replicas of the task "mailer". The test decides how each start ends.
type fleet struct {
	*testing.T
	store    *memory.Store
	cluster  *simbatest.Cluster
	operator *jobs.Operator
	options  []simba.RunOption
	replicas []*simbatest.Process
	starts   chan start
	log      testlog.Buffer
	flush    time.Duration // for which a cancelled task goes on
}

type start struct {
	by     *simbatest.Process
	term   *simba.Term
	result chan error
}

// withFleet runs a test in virtual time, with a fleet that has no replicas yet.
func withFleet(t *testing.T, test func(f *fleet)) {
	synctest.Test(t, func(t *testing.T) {
		clock := testclock.New(t)
		store := memory.New(memory.WithClock(clock))
		test(&fleet{
			T:        t,
			store:    store,
			cluster:  simbatest.NewCluster(t, store),
			operator: jobs.New(store, simba.WithClock(clock)),
			options:  []simba.RunOption{simba.CrashBackoff()},
			starts:   make(chan start, 100),
		})
	})
}

func (f *fleet) process() *simbatest.Process {
	log := slog.New(slog.NewTextHandler(&f.log, &slog.HandlerOptions{Level: slog.LevelWarn}))
	p := f.cluster.Start(fmt.Sprint("p", len(f.replicas)), simba.WithLogger(log))
	f.replicas = append(f.replicas, p)
	return p
}

func (f *fleet) add() {
	p := f.process()
	must(p.Run("mailer", func(ctx context.Context, t *simba.Term) error {
		s := start{p, t, make(chan error, 1)}
		f.starts <- s
		select {
		case err := <-s.result:
			if err == errPanic {
				panic(err)
			}
			return err
		case <-ctx.Done():
			time.Sleep(f.flush)
			return ctx.Err()
		}
	}, f.options...))
}

func (f *fleet) newest() *simbatest.Process { return f.replicas[len(f.replicas)-1] }

// next returns the next start after a second of work. It must come between least and most.
func (f *fleet) next(least, most time.Duration) (s start) {
	f.Helper()
	began := time.Now()
	select {
	case s = <-f.starts:
	case <-time.After(most):
		f.Fatalf("the task has not started within %v; the log:\n%s", most, &f.log)
	}
	if waited := time.Since(began); waited < least {
		f.Fatalf("the task has started after %v, want at least %v", waited, least)
	}
	time.Sleep(time.Second)
	return s
}

// replace kills a replica, and starts a new one.
func (f *fleet) replace(p *simbatest.Process) {
	p.Crash()
	f.add()
}

// startAndKill starts a replica, and kills n starts, none of which may be delayed.
func (f *fleet) startAndKill(n int) {
	f.Helper()
	f.add()
	for range n {
		f.replace(f.next(0, takeover).by)
	}
}

// reachPause returns when the newest replica leads, and waits after three deaths.
func (f *fleet) reachPause() {
	f.startAndKill(3)
	time.Sleep(takeover)
}

func (f *fleet) job() jobs.Job { return must(f.operator.List(f.Context(), "mailer"))[0] }

func (f *fleet) record() string {
	return must(f.store.ReadNotes(f.Context(), []string{job.StartsName("mailer")}))[0].Note.Text
}

func (f *fleet) wantDeaths(want int) {
	f.Helper()
	if s, ok := job.ParseStarts(f.record()); !ok || s.Deaths != want {
		f.Errorf("got the record %q, want %d deaths", f.record(), want)
	}
}

func (f *fleet) wantLines(text string, want int) {
	f.Helper()
	if got := strings.Count(f.log.String(), text); got != want {
		f.Errorf("the log has %q %d times, want %d:\n%s", text, got, want, &f.log)
	}
}

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}
