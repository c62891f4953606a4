package api_test

import (
	"context"
	"sync/atomic"
	"testing"
	"time"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/internal/testkit/teststore"
	"github.com/simba-go/simba/schedule/jobs"
)

// move is a partition that is on its way to a member that has joined. Its task finishes a message first.
type move struct {
	owner     *simba.Client
	isOffline atomic.Bool
	group     *simba.Group
	partition int
	term      *simba.Term
	cutOff    chan time.Time // receives the end of the term, if that comes before the end of the message
	arrived   chan time.Time
}

// beginMove returns when the context of the task was cancelled.
func beginMove(env *testEnv, message time.Duration) *move {
	m := &move{cutOff: make(chan time.Time, 2), arrived: make(chan time.Time, 8)}
	store := teststore.Intercept(env.store, func(ctx context.Context, _ *teststore.Call, do func(context.Context) error) error {
		if m.isOffline.Load() {
			return errUnavailable
		}
		return do(ctx)
	})
	m.owner = must(env.open(env.t.Context(), store))
	env.t.Cleanup(func() { m.owner.Close(context.Background()) })
	begun := make(chan struct{})
	m.group = must(m.owner.Share("videos", 2, func(ctx context.Context, partition int, t *simba.Term) error {
		<-ctx.Done()
		select {
		case <-begun:
			return ctx.Err()
		default:
		}
		m.partition, m.term = partition, t
		close(begun)
		select {
		case <-time.After(message):
		case <-t.Context().Done():
			m.cutOff <- time.Now()
		}
		return ctx.Err()
	}))
	time.Sleep(time.Minute)
	must(env.startDirect().Share("videos", 2, func(ctx context.Context, _ int, _ *simba.Term) error {
		m.arrived <- time.Now()
		<-ctx.Done()
		return ctx.Err()
	}))
	<-begun
	return m
}

func TestMoveWaitsForTheTask(t *testing.T) {
	for message, want := range map[time.Duration]time.Duration{7 * time.Minute: 7 * time.Minute, time.Hour: 10 * time.Minute} {
		t.Run(message.String(), func(t *testing.T) {
			virtualTime(t, func(t *testing.T, env *testEnv) {
				m := beginMove(env, message)
				began := time.Now()
				if took := (<-m.arrived).Sub(began); took < want-time.Second || took > want+time.Second {
					t.Errorf("the partition has moved after %v, want %v", took, want)
				}
				env.wait()
				if isCutOff := len(m.cutOff) > 0; isCutOff != (message > want) {
					t.Errorf("a message of %v was cut off: %v", message, isCutOff)
				}
			})
		})
	}
}

func TestOtherRequestsDoNotWaitForAMove(t *testing.T) {
	ctx := context.Background()
	for name, request := range map[string]func(*testEnv, *move){
		"Close":    func(_ *testEnv, m *move) { m.owner.Close(ctx) },
		"Leave":    func(_ *testEnv, m *move) { m.group.Leave(ctx) },
		"StepDown": func(_ *testEnv, m *move) { m.group.StepDown(ctx, m.partition, 0) },
		"stall":    func(_ *testEnv, m *move) { m.term.Watchdog(time.Second) },
		"outage":   func(_ *testEnv, m *move) { m.isOffline.Store(true) },
		"pause":    func(env *testEnv, _ *move) { env.operator().Pause(ctx, "videos", jobs.PauseOptions{}) },
		"stepdown": func(env *testEnv, m *move) { env.operator().StepDown(ctx, m.term.Name(), jobs.StepDownOptions{}) },
	} {
		t.Run(name, func(t *testing.T) {
			virtualTime(t, func(t *testing.T, env *testEnv) {
				m := beginMove(env, time.Hour)
				time.Sleep(time.Minute)
				asked := time.Now()
				request(env, m)
				// An operator's request takes up to a renew interval to arrive.
				if took := (<-m.cutOff).Sub(asked); took < 9*time.Second || took > 20*time.Second {
					t.Errorf("the term has ended after %v, want the usual time of a handover", took)
				}
			})
		})
	}
}

func TestMoveWaitsForAScheduledRun(t *testing.T) {
	for _, c := range []struct {
		name      string
		opts      []simba.ScheduleOption
		closeAt   time.Duration // after the join; zero for never
		cancelled time.Duration // after the join; zero if the run finishes
	}{
		{name: "by default"},
		{name: "until a shutdown", closeAt: time.Minute, cancelled: time.Minute + 7*time.Second},
		{name: "within a chosen drain", opts: []simba.ScheduleOption{simba.Drain(time.Minute)}, cancelled: time.Minute},
	} {
		t.Run(c.name, func(t *testing.T) {
			virtualTime(t, func(t *testing.T, env *testEnv) {
				cancelled := make(chan time.Time, 4)
				join := func() *process {
					p := env.startDirect()
					must(p.Share("reports", 2, func(ctx context.Context, _ int, _ *simba.Term) error {
						select {
						case <-time.After(7 * time.Minute):
						case <-ctx.Done():
							cancelled <- time.Now()
						}
						return ctx.Err()
					}, simba.OnSchedule(simba.Rate(time.Hour), c.opts...)))
					return p
				}
				first := join()
				time.Sleep(time.Minute)
				joined := time.Now()
				if join(); c.closeAt > 0 {
					time.Sleep(c.closeAt)
					must(0, first.Close(t.Context()))
				}
				time.Sleep(10 * time.Minute)
				var after time.Duration
				if len(cancelled) > 0 {
					after = (<-cancelled).Sub(joined)
				}
				if after < c.cancelled || after > c.cancelled+c.cancelled/10 {
					t.Errorf("the run was cancelled %v after the join, want %v", after, c.cancelled)
				}
			})
		})
	}
}
