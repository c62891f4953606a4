package week_test

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/schedule/jobs"
)

// play is a story in progress, and the program of its replicas. The judge of the week has no say in
// it. Its fields are guarded by world.mu, except those that the parts have set.
type play struct {
	*world
	jobs     []periodicJob
	workers  *workers
	requests *requests

	intent  intent
	sets    map[*replica]*simba.ScheduleSet
	links   []*link // of the replicas
	looks   []look
	keyRuns map[string]int // of Once
	rounds  int            // of requests
	failed  int            // requests and commands
	waited  time.Duration  // by all requests and commands
	worked  time.Duration  // by all workers, until lastCounted
	closing time.Duration  // of all replicas
}

// look is the list of jobs at one time.
type look struct {
	at        time.Duration
	jobs      []jobs.Job
	isServing bool // a replica is ready, and there has been no fault for a minute
}

// playStory lets a story pass with the default settings. The seed decides the latencies, the jitter,
// and the order in which the replicas start. It must be called in a synctest bubble.
func playStory(parts []part, seed uint64, newStore func(*leaseClock) store) *play {
	w := newWorld(week{Seed: seed, Lease: simba.DefaultLease, Unwatched: 100}, newStore)
	p := &play{world: w, intent: newIntent(), sets: make(map[*replica]*simba.ScheduleSet), keyRuns: make(map[string]int)}
	connect := w.store
	w.program, w.size, w.store = p, 1, func(l *link) (simba.Store, func()) {
		w.do(func() { p.links = append(p.links, l) })
		return connect(l)
	}
	for machine := range w.agenda {
		w.agenda[machine].at = p.anyPhase()
	}
	for _, part := range parts {
		part.addTo(p)
	}
	for at := 50 * time.Second; at < lastCounted && len(p.jobs) > 0; at += time.Minute {
		w.at(at, p.look)
	}
	slices.SortStableFunc(w.agenda, func(a, b action) int { return cmp.Compare(a.at, b.at) })
	for _, a := range w.agenda {
		time.Sleep(a.at - p.now())
		w.begin(a.do)
	}
	time.Sleep(storyEnd - p.now())
	w.shutDown()
	return p
}

func (p *play) now() time.Duration { return time.Since(p.start) }

// anyPhase draws a delay of up to a renew interval. Without it, an action would meet the same phase
// of the renewals in each variation, and a harmless shift of that phase would count as worse.
func (p *play) anyPhase() time.Duration {
	return time.Duration(1+p.random(int(p.renewInterval().Milliseconds()))) * time.Millisecond
}

// serve implements [program].
func (p *play) serve(r *replica, client *simba.Client) (*service, error) {
	p.goroutines.Go(func() {
		<-r.exited
		r.do(func() {
			if !r.terminated.IsZero() {
				p.closing += time.Since(r.terminated)
			}
		})
	})
	return &service{client: client}, errors.Join(p.startJobs(r, client), p.startWorkers(r, client))
}

func (p *play) startJobs(r *replica, client *simba.Client) (err error) {
	for _, j := range p.jobs {
		switch e := j.entry(r); j.Kind {
		case setEntry:
			return p.startSet(r, client) // the jobs of a story have one kind
		case partitioned:
			_, err = client.Share(j.Name, 2, func(ctx context.Context, _ int, t *simba.Term) error {
				return e.Func(ctx, t)
			}, simba.OnSchedule(e.When, e.Options...))
		default:
			_, err = client.Schedule(j.Name, e.When, e.Func, e.Options...)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func (p *play) startSet(r *replica, client *simba.Client) error {
	set, err := client.ScheduleSet(setName)
	if err != nil {
		return err
	}
	p.do(func() { p.sets[r] = set })
	return set.Update(p.entries(r))
}

func (p *play) entries(r *replica) (entries []simba.ScheduleEntry) {
	for _, j := range p.jobs {
		if e := j.entry(r); j.existsAt(p.now()) {
			e.Name = strings.TrimPrefix(e.Name, setName+".")
			entries = append(entries, e)
		}
	}
	return entries
}

// editSet gives all replicas the list to which j has just come, or from which it has gone.
func (p *play) editSet(j periodicJob) {
	p.do(func() {
		p.tell("customer", "EDITS %s", j.Name)
		p.intent.edit(j, p.now())
		for r, set := range p.sets {
			p.goroutines.Go(func() { set.Update(p.entries(r)) }) // fails if r has ended
		}
	})
}

func (p *play) startWorkers(r *replica, client *simba.Client) (err error) {
	work := func(ctx context.Context, _ *simba.Term) error {
		began := min(p.now(), lastCounted)
		err := r.spend(ctx, day)
		p.do(func() { p.worked += min(p.now(), lastCounted) - began })
		return cmp.Or(err, errCrashed)
	}
	switch {
	case p.workers == nil:
	case p.workers.Partitions == 0:
		_, err = client.Run("relay", work)
	default:
		_, err = client.Share("shards", p.workers.Partitions, func(ctx context.Context, _ int, t *simba.Term) error {
			return work(ctx, t)
		})
	}
	return err
}

// traffic implements [program]. The replicas take turns, and each key of Once comes in two rounds.
func (p *play) traffic() {
	p.do(func() {
		ready := p.readyReplicas()
		if p.rounds++; p.requests == nil || len(ready) == 0 {
			return
		}
		for caller := range p.requests.Callers {
			r, key := ready[(p.rounds+caller)%len(ready)], fmt.Sprint(p.rounds/2)
			p.goroutines.Go(func() { p.requests.send(p, r, key) })
		}
	})
}

// request makes a call, and counts its time and its failure.
func (p *play) request(ctx context.Context, timeout time.Duration, call func(context.Context) error) error {
	began := time.Now()
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	err := call(ctx)
	p.do(func() {
		if p.waited += time.Since(began); err != nil {
			p.failed++
		}
		if err != nil || time.Since(began) > time.Second {
			p.tell("caller", "has waited for %v: %v", time.Since(began), err)
		}
	})
	return err
}

func (p *play) look() {
	list, _ := p.dashboard.List(context.Background()) // without a list, no job needs attention
	p.do(func() {
		since := time.Now().Add(-time.Minute)
		isServing := len(p.readyReplicas()) > 0 && !p.hadTrouble(since, time.Now())
		p.looks = append(p.looks, look{p.now(), list, isServing})
		for _, j := range filter(list, jobs.Job.NeedsAttention) {
			p.tell("dashboard", "%s needs attention: %s", j.Name, j.State)
		}
	})
}
