package records_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/internal/job"
	"github.com/simba-go/simba/observe"
	"github.com/simba-go/simba/schedule/jobs"
)

func (s *store) operator() *jobs.Operator {
	return jobs.New(s.link(0), simba.WithClock(s.clock), simba.WithLogger(slog.New(slog.DiscardHandler)))
}

func (s *store) pause(t *testing.T, name string) {
	t.Helper()
	_, err := s.operator().Pause(t.Context(), name, jobs.PauseOptions{})
	must(t, err)
}

// jobKinds start each kind of job under the name "job".
var jobKinds = map[string]func(c *simba.Client, work simba.TaskFunc) error{
	"task": func(c *simba.Client, work simba.TaskFunc) error {
		_, err := c.Run("job", func(ctx context.Context, t *simba.Term) error {
			work(ctx, t)
			<-ctx.Done()
			return nil
		})
		return err
	},
	"schedule": func(c *simba.Client, work simba.TaskFunc) error {
		_, err := c.Schedule("job", simba.Rate(10*time.Second), work, simba.Durable())
		return err
	},
	"group": func(c *simba.Client, work simba.TaskFunc) error {
		_, err := c.Share("job", 2, func(ctx context.Context, _ int, t *simba.Term) error {
			work(ctx, t)
			<-ctx.Done()
			return nil
		})
		return err
	},
}

var errRefused = backend.NewError(backend.ErrPermission, "the server has refused the login")

// refusingLink refuses reads without a lease while refuses is set.
func refusingLink(s *store, refuses *atomic.Bool) *link {
	l := s.link(time.Millisecond)
	l.intercept = func(x backend.NoteExchange) (before, after error) {
		if len(x.Read) > 0 && refuses.Load() {
			return errRefused, nil
		}
		return nil, nil
	}
	return l
}

func TestRefusedReadStartsNoPausedJob(t *testing.T) {
	for kind, start := range jobKinds {
		t.Run(kind, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := newStore()
				s.pause(t, "job")
				var refuses, warned, ran atomic.Bool
				refuses.Store(true)
				c := refusingLink(s, &refuses).open(t, simba.WithEvents(func(r observe.Record) {
					if e, ok := r.Event.(observe.RequestsFailed); ok && errors.Is(e.Err, backend.ErrPermission) {
						warned.Store(true)
					}
				}))
				must(t, start(c, func(context.Context, *simba.Term) error {
					ran.Store(true)
					return nil
				}))
				time.Sleep(time.Minute)
				if ran.Load() || !warned.Load() {
					t.Fatalf("without any access to the control: ran %t, warned %t", ran.Load(), warned.Load())
				}

				// With the permission, it sees the pause, and its end.
				refuses.Store(false)
				time.Sleep(time.Minute)
				if ran.Load() {
					t.Fatal("the paused job has run")
				}
				_, err := s.operator().Resume(t.Context(), "job", jobs.ResumeOptions{})
				must(t, err)
				time.Sleep(time.Minute)
				if !ran.Load() {
					t.Error("the job has not run after its pause")
				}
			})
		})
	}
}

func TestRefusedReadRunsNoKey(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newStore()
		s.pause(t, "job")
		l := s.link(time.Millisecond)
		l.intercept = func(x backend.NoteExchange) (before, after error) {
			if slices.Contains(x.Read, job.ControlName("job")) {
				before = errRefused
			}
			return before, nil
		}
		if ran, err := l.open(t).Once(t.Context(), "job", "k", succeed); ran || !errors.Is(err, backend.ErrPermission) {
			t.Errorf("got %t, %v", ran, err)
		}
	})
}

func TestDrainingLeaderConfirmsAPause(t *testing.T) {
	for cause, handOver := range map[string]func(s *store, c *simba.Client){
		"step down": func(s *store, _ *simba.Client) {
			s.operator().StepDown(context.Background(), "job", jobs.StepDownOptions{})
		},
		"close": func(_ *store, c *simba.Client) { c.Close(context.Background()) },
	} {
		t.Run(cause, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := newStore()
				c := s.link(time.Millisecond).open(t)
				var interrupted atomic.Bool
				_, err := c.Schedule("job", simba.Rate(time.Hour), func(ctx context.Context, _ *simba.Term) error {
					time.Sleep(10 * time.Minute)
					interrupted.Store(ctx.Err() != nil)
					return nil
				}, simba.Durable(), simba.Drain(time.Hour))
				must(t, err)
				time.Sleep(time.Minute)
				var handover sync.WaitGroup
				defer handover.Wait()
				handover.Go(func() { handOver(s, c) })
				time.Sleep(time.Minute)
				if _, err := s.operator().Pause(t.Context(), "job", jobs.PauseOptions{}); err != nil {
					t.Error(err)
				}
				time.Sleep(10 * time.Minute)
				if interrupted.Load() {
					t.Error("the pause has ended the drain")
				}
			})
		})
	}
}

func TestRequestsMakeLeadersReadOnlyTheirControls(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newStore()
		l := s.link(0)
		var read sync.Map
		l.intercept = func(x backend.NoteExchange) (_, _ error) {
			for _, name := range x.Read {
				if paused, ok := strings.CutSuffix(name, ":simba.control"); ok {
					read.Store(paused, true)
				}
			}
			return nil, nil
		}
		c := l.open(t)
		for i := range 50 {
			_, err := c.Schedule(fmt.Sprint("job-", i), simba.Rate(time.Hour), succeed)
			must(t, err)
		}
		time.Sleep(time.Minute + time.Second)
		read.Clear()
		together(5, func(i int) { // all between two polls
			if _, err := s.operator().Pause(t.Context(), fmt.Sprint("job-", i), jobs.PauseOptions{}); err != nil {
				t.Error(err)
			}
		})
		time.Sleep(time.Minute)
		var got []string
		for name := range read.Range {
			got = append(got, name.(string))
		}
		slices.Sort(got)
		if want := []string{"job-0", "job-1", "job-2", "job-3", "job-4"}; !slices.Equal(got, want) {
			t.Errorf("the leader has read the controls of %v, want %v", got, want)
		}
		all, err := s.operator().List(t.Context())
		must(t, err)
		if i := slices.IndexFunc(all, func(j jobs.Job) bool { return strings.HasPrefix(j.Name, "simba.") }); i >= 0 {
			t.Errorf("the list has the job %q", all[i].Name)
		}
	})
}
