// Package adapters connects schedulers that a program already uses to Simba, so that of several replicas only one runs
// each job: [github.com/go-co-op/gocron/v2] with an [Elector] or a [Locker], and [github.com/robfig/cron/v3] with
// [SkipUnlessLeading].
//
// These schedulers do not cancel a job when its term ends. Jobs that take long should check the term of the election
// themselves, and pass its token to whatever they write to. Client.Schedule of package simba does more: it cancels runs
// whose term has ended, and a durable schedule runs no tick twice when another process becomes the leader.
//
// # asynq
//
// asynq has no hook for an election. Run its scheduler as a task instead:
//
//	client.Run("asynq-scheduler", func(ctx context.Context, t *simba.Term) error {
//		scheduler := asynq.NewScheduler(redis, nil) // it cannot start again after Shutdown
//		if _, err := scheduler.Register("0 3 * * *", asynq.NewTask("report", nil)); err != nil {
//			return err
//		}
//		if err := scheduler.Start(); err != nil { // not Run, which waits for a signal
//			return err
//		}
//		defer scheduler.Shutdown()
//		<-ctx.Done()
//		return nil
//	})
package adapters

import (
	"cmp"
	"context"
	"errors"
	"net/url"
	"strings"
	"time"

	"github.com/go-co-op/gocron/v2"
	"github.com/robfig/cron/v3"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/internal/startup/setting"
)

// ErrNotLeader is the error of [Elector.IsLeader] when this process does not lead.
var ErrNotLeader = errors.New("simba: this process is not the leader")

// Elector is a [gocron.Elector]: the scheduler runs its jobs only while this process leads.
type Elector struct {
	// Election decides which process leads. The result of client.Elect(name, simba.Listener{}) is enough.
	Election *simba.Election
}

// IsLeader returns nil if this process leads, and [ErrNotLeader] otherwise. It does not wait for the store.
func (e Elector) IsLeader(context.Context) error {
	if !leads(e.Election) {
		return ErrNotLeader
	}
	return nil
}

// SkipUnlessLeading returns a wrapper for [cron.WithChain] that skips a job if this process does not lead when the job is
// due.
func SkipUnlessLeading(e *simba.Election) cron.JobWrapper {
	return func(job cron.Job) cron.Job {
		return cron.FuncJob(func() {
			if leads(e) {
				job.Run()
			}
		})
	}
}

func leads(e *simba.Election) bool {
	t := e.Term()
	return t != nil && t.Valid()
}

// Locker is a [gocron.Locker]: each job runs on the replica that locks its name first, and the others skip it.
//
// The lock lasts for at least Hold. Otherwise a job that takes a millisecond would run on every
// replica whose clock is a little behind. The locker suits jobs that are due at the same time on all
// replicas, such as [gocron.CronJob]. The times of a [gocron.DurationJob] depend on when each replica
// has started: use an [Elector] for these.
type Locker struct {
	// Client acquires the locks. Each replica needs a client of its own.
	Client *simba.Client
	// Hold is the time after the start of a run in which no replica runs the job again. It must be
	// longer than the clocks of the replicas differ, and shorter than the time between two runs. With
	// [gocron.LimitModeWait], add the longest time that a job waits for its turn.
	//
	// Zero means 900 ms, which suits a job that runs each second. With a negative value, the lock is
	// free as soon as the run has ended.
	Hold time.Duration
}

const defaultHold = 900 * time.Millisecond

// Lock tries once to lock the name of a job. If another replica runs the job, or has started it
// within Hold, the error is a [*simba.HeldError].
func (l Locker) Lock(ctx context.Context, job string) (gocron.Lock, error) {
	lock, err := l.Client.TryLock(ctx, leaseName(job))
	if err != nil {
		return nil, err
	}
	l.Hold = cmp.Or(l.Hold, defaultHold)
	now := time.Now()
	held := heldLock{Lock: lock, until: now.Add(l.Hold)}
	if l.Hold < 0 {
		return held, nil
	}
	// The checkpoint has the last start, so that Hold outlasts the client that ran the job.
	ctx = setting.AllowLoss(ctx) // after a crash, the store withholds the lock
	if last, err := lock.LoadCheckpoint(ctx); err == nil {
		if at, err := time.Parse(time.RFC3339Nano, string(last)); err == nil && now.Sub(at).Abs() < l.Hold {
			_ = lock.Release(ctx) // it continues in the background
			return nil, &simba.HeldError{Holder: simba.Holder{Name: lock.Name(), Held: true, Label: "the last run", Remaining: l.Hold - now.Sub(at)}}
		}
		held.recorded = lock.SaveCheckpoint(ctx, now.UTC().AppendFormat(nil, time.RFC3339Nano)) == nil
	}
	if err := lock.EnsureValid(0); err != nil {
		return nil, err
	}
	return held, nil
}

// leaseName returns "gocron:" and the job's name, in which a colon and two hex digits replace each character that names of
// leases cannot have. By default gocron names a job after its function, with slashes and parentheses.
// If the result is too long, it uses [simba.NameFor].
func leaseName(job string) string {
	name := "gocron:" + strings.NewReplacer("%", ":", "+", ":20", "~", ":7E").Replace(url.QueryEscape(job))
	if simba.CheckName(name) != nil {
		return simba.NameFor("gocron-job:" + job) // a different prefix, so that no escaped name is the same
	}
	return name
}

// heldLock is a lock that is not released before the minimum time has passed.
type heldLock struct {
	*simba.Lock
	until    time.Time
	recorded bool // the checkpoint has the start of this run
}

// Unlock releases the lock when the minimum time has passed. It does not wait for that, because a
// scheduler with a limit would delay its other jobs until their locks on other replicas are free.
// It waits only if the scheduler is shutting down and the start of the run could not be recorded.
func (l heldLock) Unlock(ctx context.Context) error {
	if !time.Now().Before(l.until) || !l.recorded && ctx.Err() != nil {
		return l.releaseLater(ctx)
	}
	go l.releaseLater(context.WithoutCancel(ctx)) // ends at the latest when the client closes
	return nil
}

func (l heldLock) releaseLater(ctx context.Context) error {
	select {
	case <-time.After(time.Until(l.until)):
	case <-l.Done():
	}
	return l.Release(ctx)
}
