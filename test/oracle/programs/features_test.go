package programs_test

import (
	"time"

	"github.com/simba-go/simba"
)

// A feature is a part of a program. Most features set only one field besides their name.
type feature struct {
	name     string
	start    func(*replica)         // starts jobs
	wrap     wrapper                // surrounds the work of each job
	schedule []simba.ScheduleOption // for each schedule
	client   []simba.Option
	latency  time.Duration // is added to each call to the store
	cas      bool          // the driver is that of S3, Kubernetes and NATS, where writes are costly
}

var features = []feature{
	{name: "task", start: startTask},
	{name: "waiter", start: startWaiter},
	{name: "plain", start: startPlain},
	{name: "frequent", start: startFrequent},
	{name: "stopped", start: startStopped},
	{name: "durable", start: startDurable},
	{name: "share", start: startShare},
	{name: "batch", start: startBatch},

	{name: "lock", wrap: withLock},
	{name: "semaphore", wrap: withPermit},
	{name: "once", wrap: withOnce},

	{name: "retry", schedule: []simba.ScheduleOption{simba.Retry(3, 5*time.Second)}},
	{name: "drain", schedule: []simba.ScheduleOption{simba.Drain(time.Minute)}},
	{name: "delay", schedule: []simba.ScheduleOption{simba.InitialDelay(100 * time.Second)}},

	{name: "timing", client: []simba.Option{
		simba.WithLease(3 * time.Minute),
		simba.WithRenewInterval(time.Second),
	}},
	{name: "distant", latency: 400 * time.Millisecond},
	{name: "cas", cas: true},
}

// A program is the sum of its features.
type program struct {
	name     string
	starts   []func(*replica)
	wrappers []wrapper
	schedule []simba.ScheduleOption
	client   []simba.Option
	latency  time.Duration
	cas      bool
}

// pairs returns a program for each pair of features. If neither starts a job, the program has a
// plain schedule.
func pairs() (programs []program) {
	for i, first := range features {
		for _, second := range features[i+1:] {
			p := program{name: first.name + "+" + second.name}
			p.add(first)
			p.add(second)
			if len(p.starts) == 0 {
				p.add(feature{start: startPlain})
			}
			programs = append(programs, p)
		}
	}
	return programs
}

func (p *program) add(f feature) {
	if f.start != nil {
		p.starts = append(p.starts, f.start)
	}
	if f.wrap != nil {
		p.wrappers = append(p.wrappers, f.wrap)
	}
	p.schedule = append(p.schedule, f.schedule...)
	p.client = append(p.client, f.client...)
	p.latency += f.latency
	p.cas = p.cas || f.cas
}
