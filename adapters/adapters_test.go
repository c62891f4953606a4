package adapters_test

import (
	"context"
	"errors"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/go-co-op/gocron/v2"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/adapters"
	"github.com/simba-go/simba/backend/memory"
	"github.com/simba-go/simba/internal/testkit/testclock"
	"github.com/simba-go/simba/internal/testkit/teststore"
)

// cluster opens clients of one store that follow the virtual time of the test.
func cluster(t *testing.T) (open func() *simba.Client) {
	clock := testclock.New(t)
	store := &teststore.Lossy{Store: memory.New(memory.WithClock(clock))} // the adapters need no persistence
	return func() *simba.Client {
		client, err := simba.Open(t.Context(), store, simba.WithClock(clock))
		if err != nil {
			t.Fatal(err)
		}
		return client
	}
}

func startScheduler(t *testing.T, option gocron.SchedulerOption, run func()) gocron.Scheduler {
	t.Helper()
	scheduler, err := gocron.NewScheduler(option, gocron.WithStopTimeout(time.Hour))
	if err != nil {
		t.Fatal(err)
	}
	if _, err := scheduler.NewJob(gocron.DurationJob(time.Minute), gocron.NewTask(run), gocron.WithName("daily report (~1%)")); err != nil {
		t.Fatal(err)
	}
	scheduler.Start()
	return scheduler
}

// Two replicas run a job that takes no time, and the clock of one of them is behind.
func TestLockerHoldsForAMinimumTime(t *testing.T) {
	for _, test := range []struct {
		hold, behind time.Duration
		runs         int32 // in ten minutes
	}{
		{hold: 0, behind: 20 * time.Millisecond, runs: 10},
		{hold: 0, behind: 899 * time.Millisecond, runs: 10},
		{hold: 0, behind: 901 * time.Millisecond, runs: 20},
		{hold: -1, behind: 20 * time.Millisecond, runs: 20},
		{hold: 5 * time.Second, behind: time.Second, runs: 10},
	} {
		t.Run(test.hold.String()+"/"+test.behind.String(), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				open := cluster(t)
				var runs atomic.Int32
				for range 2 {
					client := open()
					defer client.Close(context.Background())
					locker := adapters.Locker{Client: client, Hold: test.hold}
					scheduler := startScheduler(t, gocron.WithDistributedLocker(locker), func() { runs.Add(1) })
					defer scheduler.Shutdown()
					time.Sleep(test.behind)
				}
				time.Sleep(10 * time.Minute)
				if got := runs.Load(); got != test.runs {
					t.Errorf("the job ran %d times, want %d", got, test.runs)
				}
			})
		})
	}
}

// A replica stops right after a run. The other one, which is a second behind, still skips the job.
func TestHoldOutlastsTheReplica(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		open := cluster(t)
		first, second := open(), open()
		defer second.Close(context.Background())
		ran := make(chan struct{})
		stopping := startScheduler(t, gocron.WithDistributedLocker(adapters.Locker{Client: first, Hold: 5 * time.Second}), func() { close(ran) })
		time.Sleep(time.Second)
		var runs atomic.Int32
		defer startScheduler(t, gocron.WithDistributedLocker(adapters.Locker{Client: second, Hold: 5 * time.Second}), func() { runs.Add(1) }).Shutdown()
		<-ran
		if err := errors.Join(stopping.Shutdown(), first.Close(t.Context())); err != nil {
			t.Fatal(err)
		}
		time.Sleep(90 * time.Second)
		if got := runs.Load(); got != 1 {
			t.Errorf("the second replica ran the job %d times, want only for the next minute", got)
		}
	})
}

// Two replicas run one job at a time, in opposite orders.
func TestEachJobRunsOnceWithALimit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		jobs := []string{"a", "b", "c", "d", strings.Repeat("отчёт ", 9), strings.Repeat("报告", 20), strings.Repeat("x", 200), strings.Repeat("x", 201)}
		open, due, ran := cluster(t), time.Now().Add(time.Minute), make(chan string, 2*len(jobs))
		for range 2 {
			client := open()
			defer client.Close(context.Background())
			scheduler, err := gocron.NewScheduler(gocron.WithLimitConcurrentJobs(1, gocron.LimitModeWait),
				gocron.WithDistributedLocker(adapters.Locker{Client: client, Hold: 5 * time.Second}))
			if err != nil {
				t.Fatal(err)
			}
			defer scheduler.Shutdown()
			slices.Reverse(jobs)
			for i, job := range jobs {
				at := gocron.OneTimeJobStartDateTime(due.Add(time.Duration(i) * time.Millisecond))
				if _, err := scheduler.NewJob(gocron.OneTimeJob(at), gocron.NewTask(func() { ran <- job }), gocron.WithName(job)); err != nil {
					t.Fatal(err)
				}
			}
			scheduler.Start()
		}
		time.Sleep(3 * time.Minute)
		runs := make(map[string]int)
		for len(ran) > 0 {
			runs[<-ran]++
		}
		for _, job := range jobs {
			if runs[job] != 1 {
				t.Errorf("%q ran %d times, want once", job, runs[job])
			}
		}
	})
}

func TestElectorFollowsTheElection(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		open := cluster(t)
		var clients [2]*simba.Client
		var electors [2]adapters.Elector
		for i := range clients {
			clients[i] = open()
			defer clients[i].Close(context.Background())
			election, err := clients[i].Elect("cron", simba.Listener{})
			if err != nil {
				t.Fatal(err)
			}
			electors[i] = adapters.Elector{Election: election}
			time.Sleep(time.Minute)
		}
		if err := electors[0].IsLeader(t.Context()); err != nil {
			t.Error("the first replica:", err)
		}
		if err := electors[1].IsLeader(t.Context()); !errors.Is(err, adapters.ErrNotLeader) {
			t.Error("the second replica:", err)
		}
		clients[0].Close(t.Context())
		time.Sleep(time.Minute)
		if err := electors[0].IsLeader(t.Context()); !errors.Is(err, adapters.ErrNotLeader) {
			t.Error("the first replica after Close:", err)
		}
		if err := electors[1].IsLeader(t.Context()); err != nil {
			t.Error("the second replica after Close of the first:", err)
		}
	})
}
