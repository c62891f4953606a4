//go:build unix

package recipes_test

import (
	"context"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/simbatest"
)

// A kubelet keeps two replicas of a service running, which has a troubled job and a healthy one.
// It restarts a replica immediately, and then after 10 s, doubling up to five minutes.
type kubelet struct {
	t        *testing.T
	cluster  *simbatest.Cluster
	job      troubledJob
	names    []string // of the schedules that run job
	interval time.Duration
	inSet    bool
	began    time.Time
	down     time.Duration // without any replica

	mu                              sync.Mutex
	items, calls, deaths, continued map[string]int
	lastHealthy                     time.Time
	longestGap                      time.Duration // between two successes of the healthy job
}

// A pod is one process of the service.
type pod struct {
	*kubelet
	*simbatest.Process
	isDying atomic.Bool
}

// jobKey is the key under which a run's context has the name of its job.
type jobKey struct{}

func newKubelet(t *testing.T, job troubledJob, interval time.Duration, inSet bool) *kubelet {
	k := &kubelet{
		t: t, cluster: simbatest.New(t), job: job, names: []string{"job"}, interval: interval, inSet: inSet,
		began: time.Now(), lastHealthy: time.Now(),
		items: map[string]int{}, calls: map[string]int{}, deaths: map[string]int{}, continued: map[string]int{},
	}
	for i := 1; inSet && i < job.entries; i++ {
		k.names = append(k.names, fmt.Sprint("job-", i))
	}
	return k
}

func (k *kubelet) count(counts map[string]int, key string) int {
	k.mu.Lock()
	defer k.mu.Unlock()
	counts[key]++
	return counts[key]
}

func (k *kubelet) supervise() {
	const startUp, resetAfter = 5 * time.Second, 10 * time.Minute
	var replicas [2]struct {
		pod      *pod
		startsAt time.Time
		backoff  time.Duration
	}
	for second := 0; time.Since(k.began) < k.job.lasts; second++ {
		for i := range replicas {
			switch r := &replicas[i]; {
			case r.pod == nil && !time.Now().Before(r.startsAt):
				r.pod = k.start(fmt.Sprint(i, "-", second))
			case r.pod == nil:
			case r.pod.isDying.Load():
				r.pod.Crash()
				if time.Since(r.startsAt) > resetAfter {
					r.backoff = 0
				}
				r.pod, r.startsAt = nil, time.Now().Add(r.backoff+startUp)
				r.backoff = min(max(2*r.backoff, 10*time.Second), 5*time.Minute)
			case k.job.deploys && (second == 7 || second == 20):
				old := r.pod
				r.pod = k.start(fmt.Sprint(i, "-", second))
				if took, err := shutDown(old.Process); took > healthyRun+time.Second || err != nil {
					k.t.Errorf("%s has shut down in %v: %v", old.Name(), took, err)
				}
			}
		}
		if replicas[0].pod == nil && replicas[1].pod == nil {
			k.down += time.Second
		}
		time.Sleep(time.Second)
	}
}

func (k *kubelet) start(label string) *pod {
	p := &pod{kubelet: k, Process: k.cluster.Start(label, simba.WithLogger(slog.New(slog.DiscardHandler)))}
	entries := []simba.ScheduleEntry{{Name: "healthy", When: simba.Rate(10 * time.Second), Func: p.runHealthy}}
	for _, name := range k.names {
		entries = append(entries, simba.ScheduleEntry{
			Name: name, When: simba.Rate(k.interval), Func: p.runTroubled, Options: k.job.options,
		})
	}
	if k.inSet {
		set, err := p.ScheduleSetWith("set", simba.Reliable())
		check(k.t, err)
		check(k.t, set.Update(entries))
		return p
	}
	for _, e := range entries {
		_, err := p.Schedule(e.Name, e.When, e.Func, append(e.Options, simba.Reliable())...)
		check(k.t, err)
	}
	return p
}

func (p *pod) runTroubled(ctx context.Context, t *simba.Term) error {
	if isLater := simba.TickOf(ctx).Time.Sub(p.began) >= p.interval; isLater && !p.job.isStuck {
		p.count(p.continued, t.Name())
		return nil
	}
	return p.job.run(context.WithValue(ctx, jobKey{}, t.Name()), p)
}

// healthyRun is long enough for the healthy job to die with a fatal one that starts with it.
const healthyRun = 3 * time.Second

func (p *pod) runHealthy(ctx context.Context, _ *simba.Term) error {
	if err := sleep(ctx, healthyRun); err != nil || p.isDying.Load() {
		return hang(ctx, p)
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.longestGap, p.lastHealthy = max(p.longestGap, time.Since(p.lastHealthy)), time.Now()
	return nil
}
