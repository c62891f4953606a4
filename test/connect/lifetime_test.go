// Package connect_test tests simba.Connect: with a scripted store in virtual time, and with each
// store of make test.
package connect_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/goleak"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/backend/memory"
	"github.com/simba-go/simba/backend/registry"
	"github.com/simba-go/simba/internal/testkit/testlog"
	"github.com/simba-go/simba/internal/testkit/teststore"
	"github.com/simba-go/simba/schedule/jobs"
)

const password = "tiger-lily"

func TestMain(m *testing.M) {
	registry.Register(registry.Scheme{
		Names: []string{"scripted"},
		Usage: "scripted://HOST",
		Open: func(ctx context.Context, _ string) (registry.Store, error) {
			return ctx.Value(scriptKey{}).(*script).open(ctx)
		},
		Migrate: func(context.Context, string, backend.MigrateOptions) (backend.Migration, error) {
			panic("Connect has migrated a store that is no SQL database")
		},
	})
	goleak.VerifyTestMain(m)
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// log collects warnings.
type log struct{ testlog.Buffer }

func (l *log) option() simba.Option {
	return simba.WithLogger(slog.New(slog.NewTextHandler(l, &slog.HandlerOptions{Level: slog.LevelWarn})))
}

type scriptKey struct{}

// script is a store in memory whose faults last for the time outage.
type script struct {
	outage                        time.Duration
	silent                        bool
	openErr, sessionErr, closeErr error

	backend.Store
	begun          time.Time
	opened, closed atomic.Int32
	log            log
}

func (s *script) isDown() bool { return time.Since(s.begun) < s.outage }

func (s *script) open(ctx context.Context) (registry.Store, error) {
	if s.isDown() && s.silent {
		<-ctx.Done()
		return nil, ctx.Err()
	}
	if s.isDown() && s.openErr != nil {
		return nil, s.openErr
	}
	s.opened.Add(1)
	return s, nil
}

func (s *script) Close() error {
	s.closed.Add(1)
	return s.closeErr
}

func (s *script) connect(ctx context.Context, options ...simba.Option) (*simba.Client, error) {
	clock := actor.NewGoClock()
	s.begun = time.Now()
	s.Store = teststore.Refuse(memory.New(memory.WithClock(clock)), func(msg actor.Message) error {
		if _, opens := msg.(*backend.OpenRequest); opens && s.isDown() {
			return s.sessionErr
		}
		return nil
	})
	options = append(options, simba.WithMigration(), simba.WithClock(clock), s.log.option())
	return simba.Connect(context.WithValue(ctx, scriptKey{}, s), "scripted://app:"+password+"@db", options...)
}

func TestWaitsOnlyForAnOutage(t *testing.T) {
	const outage = 150 * time.Second
	down := errors.New("no route")
	quoting := errors.New("no route for " + password)
	denied := fmt.Errorf("%w to %s", backend.ErrPermission, password)
	for name, c := range map[string]struct {
		store          *script
		await          bool
		deadline, took time.Duration
		want           []error
	}{
		"down":                   {store: &script{openErr: quoting}, want: []error{quoting}},
		"silent":                 {store: &script{silent: true}, took: 10 * time.Second, want: []error{context.DeadlineExceeded}},
		"no session":             {store: &script{sessionErr: down}, took: 10 * time.Second, want: []error{down}},
		"no session, a deadline": {store: &script{sessionErr: down}, deadline: time.Minute, took: time.Minute, want: []error{down, context.DeadlineExceeded}},
		"await, down":            {store: &script{openErr: quoting}, await: true, took: outage},
		"await, silent":          {store: &script{silent: true}, await: true, deadline: time.Hour, took: outage},
		"await, no session":      {store: &script{sessionErr: down}, await: true, took: outage},
		"await, a deadline":      {store: &script{openErr: quoting}, await: true, deadline: time.Minute, took: time.Minute, want: []error{quoting, context.DeadlineExceeded}},
		"await, a password":      {store: &script{openErr: denied}, await: true, want: []error{denied}},
		"await, a version":       {store: &script{openErr: backend.ErrVersion}, await: true, want: []error{backend.ErrVersion}},
		"await, a privilege":     {store: &script{sessionErr: backend.ErrPermission}, await: true, want: []error{backend.ErrPermission}},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				ctx, s := t.Context(), c.store
				if c.deadline > 0 {
					var cancel context.CancelFunc
					ctx, cancel = context.WithTimeout(ctx, c.deadline)
					defer cancel()
				}
				var options []simba.Option
				if c.await {
					options = append(options, simba.WithAwaitStore())
				}
				s.outage = outage
				client, err := s.connect(ctx, options...)
				took, slack := time.Since(s.begun), time.Second
				if c.want == nil {
					check(t, err)
					check(t, client.Close(t.Context()))
					slack += 10 * time.Second // the attempt that began during the outage
					if n := strings.Count(s.log.String(), " err="); n != 3 {
						t.Errorf("%d warnings, want one in each minute:\n%s", n, &s.log)
					}
				}
				for _, want := range c.want {
					if !errors.Is(err, want) || errors.Is(err, context.Canceled) {
						t.Errorf("got %v, want %v", err, want)
					}
				}
				if open, ok := errors.AsType[*simba.OpenError](err); ok && errors.As(open.Last, &open) {
					t.Errorf("the error has a second OpenError: %v", err)
				}
				if took < c.took || took > c.took+slack {
					t.Errorf("took %v, want %v", took, c.took)
				}
				if s.opened.Load() != s.closed.Load() {
					t.Errorf("opened %d stores, and closed %d", s.opened.Load(), s.closed.Load())
				}
				if text := fmt.Sprint(err, &s.log); strings.Contains(text, password) {
					t.Errorf("the password is in %s", text)
				}
			})
		})
	}
}

func TestStoreClosesAfterTheLastWork(t *testing.T) {
	for _, fromJob := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			s := &script{closeErr: errors.New("cannot close")}
			client, err := s.connect(t.Context())
			check(t, err)
			finish := make(chan struct{})
			_, err = client.Run("job", func(ctx context.Context, _ *simba.Term) error {
				if fromJob && client.Close(ctx) != nil {
					t.Error("Close has failed within a job")
				}
				<-finish
				return nil
			})
			check(t, err)
			time.Sleep(time.Second)
			brief, cancel := context.WithTimeout(t.Context(), time.Second)
			defer cancel()
			if !fromJob && !errors.Is(client.Close(brief), context.DeadlineExceeded) {
				t.Error("Close has not given up")
			}
			time.Sleep(time.Minute)
			if s.closed.Load() != 0 {
				t.Error("the store has closed while a job runs")
			}
			close(finish)
			time.Sleep(time.Second)
			if s.closed.Load() != 1 {
				t.Error("the store has not closed after the job")
			}
			for range 2 {
				if err := client.Close(t.Context()); !errors.Is(err, s.closeErr) || s.closed.Load() != 1 {
					t.Errorf("a further Close: %v, with %d calls of the store", err, s.closed.Load())
				}
			}
		})
	}
}

func TestOperatorUsesTheStoreOfTheClient(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var s script
		client, err := s.connect(t.Context())
		check(t, err)
		defer client.Close(t.Context())
		var runs atomic.Int32
		_, err = client.Schedule("report", simba.Cron("0 3 * * *", "UTC"), func(context.Context, *simba.Term) error {
			runs.Add(1)
			return nil
		}, simba.Reliable())
		check(t, err)
		time.Sleep(time.Second)
		_, err = jobs.New(client.Store()).Run(t.Context(), "report", jobs.RunOptions{Wait: true})
		if err != nil || runs.Load() != 1 || s.closed.Load() != 0 {
			t.Errorf("%d runs, %d closed stores, %v", runs.Load(), s.closed.Load(), err)
		}
	})
}

func TestMistakesOfTheProgram(t *testing.T) {
	_, err := simba.Connect(t.Context(), "zookeeper://db/app", simba.WithAwaitStore())
	if !errors.Is(err, backend.ErrURL) || !strings.Contains(err.Error(), `import _ "github.com/simba-go/simba/backend/zookeeper"`) {
		t.Errorf("without the import: %v", err)
	}
	if _, err := simba.Connect(t.Context(), ""); !errors.Is(err, backend.ErrURL) || !strings.Contains(err.Error(), "is empty") {
		t.Errorf("without a URL: %v", err)
	}
	var s script
	var invalid *simba.ParamsError
	if _, err := s.connect(t.Context(), simba.WithLease(-1)); !errors.As(err, &invalid) || s.opened.Load() != 0 {
		t.Errorf("an invalid lease: %v, with %d stores", err, s.opened.Load())
	}
	for _, option := range []simba.Option{simba.WithMigration(), simba.WithAwaitStore()} {
		if _, err := simba.Open(t.Context(), memory.New(), option); !errors.As(err, &invalid) {
			t.Errorf("Open with an option of Connect: %v", err)
		}
	}
}
