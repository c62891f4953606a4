package week_test

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/schedule/jobs"
)

// part is a piece of a story. A story makes sense without any of its parts, so that it can shrink.
type part interface{ addTo(p *play) }

// replicaCount is the number of replicas. A story without it has one.
type replicaCount int

func (n replicaCount) addTo(p *play) { p.size = int(n) }

// incident is an event of the week.
type incident struct{ Event event }

func (i incident) addTo(p *play) { i.Event.plan(p.world) }

// downtime stops all replicas. With WakesFor, one lives for that long every four minutes meanwhile,
// like a service that scales to zero.
type downtime struct{ At, For, WakesFor time.Duration }

func (d downtime) addTo(p *play) {
	const interval = 4 * time.Minute
	p.at(d.At, p.stopAll)
	for at := d.At + interval; d.WakesFor > 0 && at+d.WakesFor < d.At+d.For; at += interval {
		p.at(at, func() { p.supervise(0) })
		p.at(at+d.WakesFor, p.stopAll)
	}
	for machine := range machines {
		p.at(d.At+d.For+time.Second, func() { p.supervise(machine) })
	}
}

type jobKind string

const (
	setEntry    jobKind = "entry"
	partitioned jobKind = "partitioned" // a group of two, with OnSchedule

	setName = "set"
)

// periodicJob is a job with the cron expression From-59/Every.
type periodicJob struct {
	Name        string
	Kind        jobKind
	From, Every int // minutes
	Takes       time.Duration
	Option      string
	Comes, Goes time.Duration // when an entry is added to its set and removed; 0 for no edit
}

func (j periodicJob) addTo(p *play) {
	p.jobs = append(p.jobs, j)
	for _, at := range []time.Duration{j.Comes, j.Goes} {
		if at > 0 {
			p.at(at, func() { p.editSet(j) })
		}
	}
}

func (j periodicJob) period() time.Duration { return time.Duration(j.Every) * time.Minute }

func (j periodicJob) existsAt(at time.Duration) bool {
	return j.Comes <= at && (j.Goes == 0 || at < j.Goes)
}

// names returns the names under which the job runs and is listed.
func (j periodicJob) names() []string {
	if j.Kind == partitioned {
		return []string{j.Name + ":0", j.Name + ":1"}
	}
	return []string{j.Name}
}

func (j periodicJob) entry(r *replica) simba.ScheduleEntry {
	options := map[string][]simba.ScheduleOption{
		"Reliable": {simba.Reliable()}, "Jitter": {simba.Jitter(j.period() / 3)},
		"LimitRuns": {simba.LimitRuns("vendor", 1)}, "Drain": {simba.Drain(time.Minute)},
	}
	return simba.ScheduleEntry{
		Name: j.Name, When: simba.Cron(fmt.Sprintf("%d-59/%d * * * *", j.From, j.Every), "UTC"), Options: options[j.Option],
		Func: func(ctx context.Context, t *simba.Term) error {
			return r.recorded(t.Name(), func(ctx context.Context, _ *simba.Term) error {
				return r.work(ctx, tickPiece(t.Name(), simba.TickOf(ctx).Time), j.Takes)
			})(ctx, t)
		},
	}
}

// command pauses or resumes a job, or the set. The operator repeats it a few times if it fails.
type command struct {
	At     time.Duration
	Pauses bool
	Name   string
}

func (c command) addTo(p *play) {
	p.at(c.At+p.anyPhase(), func() {
		p.operator.command(fmt.Sprintf("%+v", c), func(ctx context.Context) (err error) {
			if !c.Pauses { // a late run may begin before the response
				p.do(func() { p.intent.resume(c.Name, p.now()) })
			}
			for range 12 {
				err = p.request(ctx, time.Minute, func(ctx context.Context) error { return c.send(ctx, p.operator.Operator) })
				if err == nil || errors.Is(err, jobs.ErrNotFound) {
					break
				}
				time.Sleep(backoff)
			}
			if c.Pauses && err == nil {
				p.do(func() { p.intent.pause(c.Name, p.jobs, p.now()) })
			}
			return err
		})
	})
}

func (c command) send(ctx context.Context, o *jobs.Operator) (err error) {
	switch {
	case c.Pauses && c.Name == setName:
		_, err = o.PauseSet(ctx, c.Name, jobs.PauseOptions{})
	case c.Pauses:
		_, err = o.Pause(ctx, c.Name, jobs.PauseOptions{})
	case c.Name == setName:
		_, err = o.ResumeSet(ctx, c.Name, jobs.ResumeOptions{})
	default:
		_, err = o.Resume(ctx, c.Name, jobs.ResumeOptions{})
	}
	return err
}

// workers is continuous work: that of a group, or of Run if it has no partitions.
type workers struct{ Partitions int }

func (w workers) addTo(p *play) { p.workers = &w }

type callKind string

const (
	callOnce   callKind = "Once"
	callLock   callKind = "WithLock"
	callPermit callKind = "WithPermit"
	callAllow  callKind = "Allow"
	callWait   callKind = "Wait"
)

// requests lets callers compete for one name or key, every 20 s and around each incident.
type requests struct {
	Call    callKind
	Callers int
	Timeout time.Duration // 0 for 30 s
}

func (q requests) addTo(p *play) {
	p.requests = &q
	for at := 10*time.Second + p.anyPhase(); at < lastCounted; at += 20 * time.Second {
		p.at(at, p.traffic)
	}
}

func (q requests) send(p *play, r *replica, key string) {
	client := r.service.client
	work := func(ctx context.Context, _ *simba.Term) error { return r.spend(ctx, 100*time.Millisecond) }
	p.request(r.alive, cmp.Or(q.Timeout, 30*time.Second), func(ctx context.Context) error {
		switch q.Call {
		case callLock:
			return client.WithLock(ctx, "customer", work)
		case callPermit:
			return client.Semaphore("vendor", 2).WithPermit(ctx, func(ctx context.Context, _ int, t *simba.Term) error {
				return work(ctx, t)
			})
		case callAllow:
			return newLimiter(client, "api", 1, time.Second, 3).Allow(ctx, "user")
		case callWait:
			return newLimiter(client, "api", 5, time.Second, 1).Wait(ctx, "user")
		}
		_, err := client.Once(ctx, "payments", key, func(ctx context.Context, t *simba.Term) error {
			r.do(func() { p.keyRuns[key]++ })
			return work(ctx, t)
		})
		return err
	})
}
