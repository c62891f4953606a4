package api_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"reflect"
	"testing"
	"time"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/backend/memory"
	"github.com/simba-go/simba/internal/client/access"
	"github.com/simba-go/simba/schedule/jobs"
)

func TestJSONHasEachFieldOfASnapshot(t *testing.T) {
	const ms = time.Millisecond
	at := func(s int64) time.Time { return time.Unix(s, 0).UTC() }
	const day = `"1970-01-01T00:00:0`
	for _, tt := range []struct {
		snapshot any
		want     string
	}{
		{simba.Snapshot{
			Label: "l", Store: "s", Session: "id", State: simba.StateSuspended, Remaining: 1249 * ms, Lease: time.Minute, Interval: 949*ms + 1, Leases: 2,
			LastErr: errors.New("a"), Dropped: 3, CallErr: errors.New("b"), Warnings: []simba.StoreWarning{{Cause: "c", Text: "t", Time: at(1)}},
		}, `{"label":"l","store":"s","session":"id","state":"SUSPENDED","remaining":"1.2s","remaining_seconds":1.249,"lease":"1m0s","lease_seconds":60,` +
			`"interval":"949ms","interval_seconds":0.949,"leases":2,"last_error":"a","dropped_events":3,"elections":[],"schedules":[],"groups":[],"locks":[],` +
			`"call_error":"b","warnings":[{"cause":"c","text":"t","time":` + day + `1Z"}]}`},
		{simba.ElectionSnapshot{Name: "n", Status: simba.StatusLeader, Token: 7, Remaining: -1249 * ms, Cooldown: -949 * ms, Running: true, Restarts: 2, LastErr: errors.New("a")},
			`{"name":"n","status":"LEADER","token":7,"remaining":"-1.2s","remaining_seconds":-1.249,"cooldown":"-949ms","cooldown_seconds":-0.949,"running":true,"restarts":2,"last_error":"a"}`},
		{simba.ScheduleSnapshot{
			Name: "n", Status: simba.StatusLeader, Token: 7, Running: true, Next: at(1), Last: at(2), Took: ms, Runs: 3, Failed: 2, Skipped: 1, LastErr: errors.New("a"),
			Tick: simba.Tick{Time: at(3), Attempt: 4}, LastSuccess: at(4), LastFailure: at(5), Failure: "f", Due: at(6), Paused: true,
		}, `{"name":"n","status":"LEADER","token":7,"running":true,"next":` + day + `1Z","last":` + day + `2Z","took":"1ms","took_seconds":0.001,"runs":3,"failed":2,"skipped":1,` +
			`"last_error":"a","tick":` + day + `3Z","attempt":4,"last_success":` + day + `4Z","last_failure":` + day + `5Z","failure":"f","due":` + day + `6Z","paused":true}`},
		{simba.ScheduleSnapshot{Status: simba.StatusStopped},
			`{"name":"","status":"STOPPED","token":0,"running":false,"took":"0s","took_seconds":0,"runs":0,"failed":0,"skipped":0,"last_error":""}`},
		{simba.LockSnapshot{Name: "n", Token: 7, Remaining: time.Second, Kind: "read", Count: 2},
			`{"name":"n","token":7,"remaining":"1s","remaining_seconds":1,"kind":"read","count":2}`},
	} {
		if got := string(must(json.Marshal(tt.snapshot))); got != tt.want {
			t.Errorf("got  %s\nwant %s", got, tt.want)
		}
	}
}

func TestSnapshotListsAreSortedAndComplete(t *testing.T) {
	forEachForm(t, func(t *testing.T, env *testEnv, form semaphoreForm) {
		freeze := env.freezable()
		c, ctx := env.openDirectly(simba.WithLabel("me")), t.Context()
		want := simba.Snapshot{Label: "me", Store: "memory", State: simba.StateLive, Remaining: local, Lease: lease, Granted: lease, Interval: interval, TokensAreTimes: true}
		got := c.SessionSnapshot()
		if want.Session = got.Session; !reflect.DeepEqual(got, want) {
			t.Errorf("got %+v, want %+v", got, want)
		}
		for _, name := range []string{"7", "3", "5", "1", "8", "2", "6", "4"} {
			must(c.Schedule(name, simba.Every(time.Hour), noTask))
			must(c.Share(name, 1, noPartitionTask))
		}
		time.Sleep(lease)
		plain, pool := must(c.LockAll(ctx, "e", "a")).Terms(), form(c.Semaphore("b", 2))
		first, second := must(pool.Acquire(ctx)), must(pool.Acquire(ctx))
		read, write := must(c.RWLock("c").RLock(ctx)), must(c.RWLock("d").Lock(ctx))
		must(c.RWLock("c").RLock(ctx))
		go pool.Acquire(ctx) // callers that wait are not listed
		go c.Lock(ctx, "a")
		env.wait()
		s, left := c.Snapshot(), write.Remaining()
		if want := []simba.LockSnapshot{
			{Name: "a", Token: plain[1].Token(), Remaining: left},
			{Name: "b", Token: max(first.Token(), second.Token()), Remaining: left, Kind: "permit", Count: 2},
			{Name: "c", Token: read.Token(), Remaining: left, Kind: "read", Count: 2},
			{Name: "d", Token: write.Token(), Remaining: left, Kind: "write", Count: 1},
			{Name: "e", Token: plain[0].Token(), Remaining: left},
		}; !reflect.DeepEqual(s.Locks, want) {
			t.Errorf("the locks are %+v, want %+v", s.Locks, want)
		}
		for i := range 8 {
			if name := fmt.Sprint(i + 1); s.Elections[i].Name != name || s.Schedules[i].Name != name || s.Groups[i].Name != name || len(s.Groups[i].Owned) != 1 {
				t.Errorf("number %s is %+v, %+v and %+v", name, s.Elections[i], s.Schedules[i], s.Groups[i])
			}
		}
		freeze(time.Hour) // the terms are invalid before any actor has noticed
		if s := c.Snapshot(); len(s.Locks) > 0 || len(s.Groups[0].Owned) > 0 {
			t.Errorf("after the deadline, the client has %+v and %+v", s.Locks, s.Groups[0])
		}
	})
}

func TestSnapshotShowsCallsThatKeepFailing(t *testing.T) {
	for _, op := range []string{opAcquire, opRelease} {
		virtualTime(t, func(t *testing.T, env *testEnv) {
			env.store = memory.New(memory.WithClock(env.clock), memory.WithModel(memory.NewModel(memory.Config{})))
			p := env.start()
			p.store.inject(fail, op)
			go p.WithLock(t.Context(), "n", noTask)
			for _, failing := range []bool{false, true} {
				time.Sleep(lease - time.Second)
				if s := p.SessionSnapshot(); errors.Is(s.CallErr, errUnavailable) != failing || s.TokensAreTimes {
					t.Errorf("%s: got %+v, want an error: %v", op, s, failing)
				}
			}
		})
	}
}

// The snapshot of a schedule follows its runs, and a new leader shows the results of the last one.
func TestSnapshotsOfADurableSchedule(t *testing.T) {
	virtualTime(t, func(t *testing.T, env *testEnv) {
		begin, ctx, results := time.Now(), t.Context(), make(chan error)
		start := func() *simba.Schedule {
			return must(env.openDirectly().Schedule("n", simba.Rate(time.Minute), func(context.Context, *simba.Term) error { return <-results },
				simba.Durable(), simba.Drain(time.Second)))
		}
		s := start()
		expect := func(after time.Duration, want string) {
			t.Helper()
			time.Sleep(after)
			env.wait()
			v := s.Snapshot()
			got := fmt.Sprintf("running=%v paused=%v err=%v failure=%q attempt=%d", v.Running, v.Paused, v.LastErr, v.Failure, v.Tick.Attempt)
			for i, at := range []time.Time{v.Tick.Time, v.Last, v.Next, v.Due, v.LastSuccess, v.LastFailure} {
				if !at.IsZero() {
					got += fmt.Sprintf(" %s=%v", []string{"tick", "last", "next", "due", "succeeded", "failed"}[i], at.Sub(begin).Seconds())
				}
			}
			if got != want {
				t.Errorf("got  %s\nwant %s", got, want)
			}
		}
		expect(time.Second, `running=true paused=false err=<nil> failure="" attempt=1 tick=0 last=0 due=0`)
		bad := errors.New("bad")
		results <- bad
		expect(time.Second, `running=false paused=false err=bad failure="bad" attempt=1 tick=0 last=0 next=60 due=0 failed=1`)
		if err := s.Snapshot().LastErr; err != bad {
			t.Errorf("the last error is a %T, want that of the run", err)
		}
		s.Stop(ctx)
		s = start()
		expect(time.Second, `running=false paused=false err=bad failure="bad" attempt=1 tick=0 next=60 due=0 failed=1`)
		time.Sleep(58 * time.Second)
		results <- nil
		expect(time.Second, `running=false paused=false err=<nil> failure="bad" attempt=1 tick=60 last=60 next=120 due=120 succeeded=61 failed=1`)
		operator := jobs.New(env.store, simba.WithClock(env.clock), simba.WithLogger(discardLogs))
		must(operator.Pause(ctx, "n", jobs.PauseOptions{}))
		if !s.Snapshot().Paused {
			t.Errorf("during a pause: %+v", s.Snapshot())
		}
		must(operator.Resume(ctx, "n", jobs.ResumeOptions{}))
		time.Sleep(time.Until(begin.Add(121 * time.Second)))
		go s.Stop(ctx)
		for range 2 { // in the drain, and in the handover after it
			time.Sleep(700 * time.Millisecond)
			if v := s.Snapshot(); !v.Running || v.Paused {
				t.Errorf("before the last run has returned: %+v", v)
			}
		}
		results <- nil
	})
}

func TestSnapshotsWithoutADurableRecord(t *testing.T) {
	virtualTime(t, func(t *testing.T, env *testEnv) {
		c, begin := env.openDirectly(), time.Now()
		s := must(c.Schedule("n", simba.Every(time.Minute), noTask, simba.InitialDelay(time.Second)))
		env.wait()
		if v := s.Snapshot(); v.Tick != (simba.Tick{}) || !v.Last.IsZero() || !v.Due.Equal(begin.Add(time.Second)) {
			t.Errorf("before the first run: %+v", v)
		}
		g := must(c.Share("g", 3, func(_ context.Context, partition int, _ *simba.Term) error {
			return []error{nil, errTask, errUnavailable}[partition]
		}, simba.OnSchedule(simba.Every(time.Hour)), simba.OnFailure(simba.StepDown), simba.OnReturn(simba.StepDown)))
		time.Sleep(lease)
		if v := s.Snapshot(); !v.Tick.Time.Equal(begin.Add(time.Second)) || !v.LastSuccess.Equal(v.Tick.Time) {
			t.Errorf("after the first run: %+v", v)
		}
		if v := g.Snapshot(); !errors.Is(v.LastErr, errTask) || len(v.Owned) != 3 {
			t.Errorf("after a run of each partition: %+v", v)
		}
		if err := g.StepDown(t.Context(), 1, time.Hour); err != nil || g.Term(1) != nil || g.Term(0) == nil {
			t.Errorf("StepDown returned %v, and the snapshot is %+v", err, g.Snapshot())
		}
		g.Leave(t.Context())
		if err := g.StepDown(t.Context(), 0, 0); !errors.As(err, new(*simba.StoppedError)) || g.Snapshot().LastErr != nil {
			t.Errorf("after Leave, StepDown returned %v, and the snapshot is %+v", err, g.Snapshot())
		}
	})
}

func noPartitionTask(context.Context, int, *simba.Term) error { return nil }

func TestSnapshotOfAScheduleThatRunsOnlyOnRequest(t *testing.T) {
	virtualTime(t, func(t *testing.T, env *testEnv) {
		c := env.openDirectly()
		must(c.Semaphore("vendor", 1).Acquire(t.Context()))
		s := must(c.Schedule("n", simba.Cron("@never", "UTC"), noTask, simba.Durable(), simba.LimitRuns("vendor", 1)))
		time.Sleep(time.Second)
		if v := s.Snapshot(); !v.OnRequest || v.Token != s.Term().Token() || !v.Due.IsZero() {
			t.Errorf("as the leader: %+v", v)
		}
		operator := jobs.New(env.store, simba.WithClock(env.clock), simba.WithLogger(discardLogs))
		go operator.Run(t.Context(), "n", jobs.RunOptions{})
		time.Sleep(lease)
		if v := s.Snapshot(); !v.Waiting || !v.Due.IsZero() {
			t.Errorf("while a request waits for its permit: %+v", v)
		}
	})
}

// simba cron --failover runs its lines without schedules of the client.
func TestSnapshotHasTheSchedulesOfATool(t *testing.T) {
	virtualTime(t, func(t *testing.T, env *testEnv) {
		c := env.openDirectly()
		must(c.Schedule("own", simba.Rate(time.Hour), noTask))
		access.ShowSchedules(c, func() []simba.ScheduleSnapshot { return []simba.ScheduleSnapshot{{Name: "line"}} })
		if all := c.Snapshot().Schedules; len(all) != 2 || all[0].Name != "line" {
			t.Errorf("got %+v, want both in the order of their names", all)
		}
	})
}
