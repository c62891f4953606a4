package fleet_test

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/simba-go/simba"
)

var nightly = simba.Cron("0 23 * * *", "UTC")

func TestReplicasTakeTheirJobsBackAfterAnOutage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := evenFleet(t, set(nightly, 0), 5)
		before := f.led()[1:]
		f.outage(func() {
			f.crash()
			time.Sleep(outageTime)
		})
		time.Sleep(11 * time.Second)
		if after := f.led(); !slices.EqualFunc(after, before, slices.Equal) {
			t.Errorf("the replicas led %v, and now lead %v", before, after)
		}
		time.Sleep(11 * time.Second)
		if loads, sum := f.loads(); sum != f.jobs {
			t.Errorf("the replicas lead %v of %d jobs, want those of the dead one too", loads, f.jobs)
		}
	})
}

func TestJobsThatCouldLoseATickDoNotWaitAfterAnOutage(t *testing.T) {
	for name, option := range map[string]simba.ScheduleOption{
		"StartWithin":  simba.StartWithin(time.Minute),
		"RetryWithin":  simba.RetryWithin(time.Minute),
		"InitialDelay": simba.InitialDelay(time.Second),
	} {
		synctest.Test(t, func(t *testing.T) {
			f := evenFleet(t, set(nightly, 0, option), 2)
			f.outage(func() {
				f.crash()
				time.Sleep(outageTime)
			})
			time.Sleep(11 * time.Second)
			f.wantEven("with " + name)
		})
	}
}

// The replicas renew at different moments, so some sessions outlast a short outage.
func TestNoOutagePilesJobsUp(t *testing.T) {
	for _, tt := range []struct {
		outages     []time.Duration // 8 s apart
		retryWithin time.Duration
	}{
		{outages: []time.Duration{11 * time.Second}},
		{outages: []time.Duration{12 * time.Second}},
		{outages: []time.Duration{14 * time.Second}},
		{outages: []time.Duration{outageTime, outageTime}},
		{outages: []time.Duration{outageTime}, retryWithin: 15 * time.Minute},
	} {
		synctest.Test(t, func(t *testing.T) {
			f := newFleet(t, set(everyTenSeconds, 3*time.Second, simba.RetryWithin(tt.retryWithin)), 8*jobsPerReplica)
			f.startEvery(630*time.Millisecond, 8)
			time.Sleep(42 * time.Second)
			f.takeCounts()
			for _, length := range tt.outages {
				time.Sleep(8 * time.Second)
				f.outage(func() { time.Sleep(length) })
			}
			time.Sleep(time.Minute)
			if got := f.takeCounts().peak; got > 3*jobsPerReplica {
				t.Errorf("%v: one replica had %d runs at a time", tt, got)
			}
			f.wantEven("after the outage")
		})
	}
}

// The store returns at 00:01:01, so the tick of 00:01 has no time for a wait.
func TestFullReplicaKeepsAJobThatWouldBeLate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFleet(t, set(simba.Cron("1 * * * *", "UTC"), 0, simba.StartWithin(12*time.Second)), 50)
		f.start(5)
		time.Sleep(20 * time.Second)
		f.outage(func() {
			for range 4 {
				f.crash()
			}
			time.Sleep(41 * time.Second)
		})
		time.Sleep(time.Minute)
		if got := f.takeCounts().runs; got != f.jobs {
			t.Errorf("%d of %d jobs ran", got, f.jobs)
		}
	})
}

func TestStandbyTakesOverImmediatelyAfterItsOwnOutage(t *testing.T) {
	for jobs := 1; jobs <= 2; jobs++ {
		synctest.Test(t, func(t *testing.T) {
			f := newFleet(t, set(nightly, 0), jobs)
			f.start(2)
			time.Sleep(evenWithin)
			standby := f.live[1]
			standby.Disconnect()
			time.Sleep(outageTime)
			standby.Reconnect()
			time.Sleep(10 * time.Second)
			f.stop(1)
			time.Sleep(100 * time.Millisecond)
			f.wantEven("after Close")
		})
	}
}

func TestInitialDelayIsNotRestartedForAFractionOfAShare(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFleet(t, set(nightly, 0, simba.InitialDelay(time.Minute)), 16)
		f.start(4)
		time.Sleep(evenWithin)
		f.takeCounts()
		f.start(1)
		time.Sleep(2 * evenWithin)
		if got := f.takeCounts().moves; got > 0 {
			t.Errorf("%d jobs moved", got)
		}
	})
}

func TestLastReplicaTakesAllJobsImmediately(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := evenFleet(t, set(nightly, 0), 8)
		f.stop(7)
		time.Sleep(100 * time.Millisecond)
		f.wantEven("after the others have closed")
	})
}

func TestMembersBehindAGapInTheSeatsCount(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := evenFleet(t, set(nightly, 0), 8)
		f.start(8)
		time.Sleep(evenWithin)
		f.stop(8)
		for range 3 {
			f.stop(1)
			f.start(1)
			time.Sleep(evenWithin)
			f.wantEven("after a restart")
		}
	})
}

func TestScalingOutAddsNoWorkToABusyReplica(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFleet(t, set(simba.Rate(time.Minute), 58*time.Second), 48)
		f.start(4)
		time.Sleep(10 * time.Minute)
		f.wantEven("before")
		f.takeCounts()
		f.start(2)
		time.Sleep(4 * time.Minute)
		if got := f.takeCounts(); got.peak > 12 {
			t.Errorf("a replica had %d runs at a time, and 12 before", got.peak)
		}
		f.wantEven("afterwards")
	})
}

// The tick is at 00:01, so the runs begin until 00:31.
func TestJitterOfANewLeader(t *testing.T) {
	const jobs = 200
	hourly := set(simba.Cron("1 * * * *", "UTC"), 0, simba.Jitter(30*time.Minute))
	for _, tt := range []struct {
		name        string
		returnAfter time.Duration
		least, most int // runs in the first seconds
		first       time.Duration
	}{
		{"within the window", 16 * time.Minute, 0, 15, 5 * time.Second},
		{"after the window", 32 * time.Minute, jobs, jobs, 25 * time.Second}, // a late tick waits by its age
	} {
		synctest.Test(t, func(t *testing.T) {
			began := time.Now()
			f := newFleet(t, hourly, jobs)
			f.start(1)
			f.stop(1)
			time.Sleep(tt.returnAfter)
			f.start(1)
			time.Sleep(tt.first)
			first := f.takeCounts().runs
			time.Sleep(31*time.Minute + time.Second - time.Since(began))
			if all := first + f.takeCounts().runs; first < tt.least || first > tt.most || all != jobs {
				t.Errorf("%s: %d of %d jobs ran immediately, and %d in time", tt.name, first, jobs, all)
			}
		})
	}
}
