package main

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/test/chaos/deployment"
)

// load is a service whose requests each call Once with a new key.
type load struct {
	stage      *stage
	client     *simba.Client
	disconnect func()
	keep       time.Duration
	name       string
	running    sync.WaitGroup

	requests, recorded atomic.Int64

	mu          sync.Mutex
	unconfirmed []string // keys whose function has run, and whose call has failed
}

// phase has the results of some requests.
type phase struct {
	succeeded, failed, waited atomic.Int64
	lastErr                   atomic.Pointer[error]
}

func (p *phase) meanWait() time.Duration {
	return time.Duration(p.waited.Load() / max(p.succeeded.Load()+p.failed.Load(), 1)).Round(time.Millisecond)
}

// startLoad opens a client, and allows for the records that its keys leave.
func (s *stage) startLoad(open deployment.Opener, keep time.Duration) *load {
	client, disconnect, err := s.connect(open, stagePatience)
	must(s, err)
	l := &load{stage: s, client: client, disconnect: sync.OnceFunc(disconnect), keep: keep, name: fmt.Sprint("load-", now())}
	s.Cleanup(func() {
		l.running.Wait()
		l.disconnect()
		keys := int(l.requests.Load())
		s.records += keys*(1+s.d.LifetimeIndex) + min(keys, s.d.Spare)
	})
	return l
}

func (l *load) once(key string, limit time.Duration) (ran bool, err error) {
	ctx, cancel := context.WithTimeout(l.stage.Context(), limit)
	defer cancel()
	_, err = l.client.OnceWith(ctx, l.name, key, simba.OnceOptions{Keep: l.keep}, func(context.Context, *simba.Term) error {
		ran = true
		return nil
	})
	return ran, err
}

// request makes one request, whose caller gives up after two leases.
func (l *load) request(p *phase) {
	key, began := fmt.Sprint(l.requests.Add(1)), time.Now()
	ran, err := l.once(key, 2*stageLease)
	p.waited.Add(int64(time.Since(began)))
	if err == nil {
		p.succeeded.Add(1)
		l.recorded.Add(1)
		return
	}
	p.failed.Add(1)
	p.lastErr.Store(&err)
	if ran {
		l.mu.Lock()
		defer l.mu.Unlock()
		l.unconfirmed = append(l.unconfirmed, key)
	}
}

// inTurn lets each caller make one request after the other, for a time or until there are limit
// requests. It returns the records per second.
func (l *load) inTurn(callers int, d time.Duration, limit int64) (rate float64, p *phase) {
	began, p := time.Now(), new(phase)
	var running sync.WaitGroup
	for range callers {
		running.Go(func() {
			for time.Since(began) < d && p.succeeded.Load() < limit {
				l.request(p)
			}
		})
	}
	running.Wait()
	return float64(p.succeeded.Load()) / time.Since(began).Seconds(), p
}

// steady starts requests at a fixed rate, however long they take. It returns the records per second
// in that time; p is complete after l.running.Wait.
func (l *load) steady(perSecond float64, d time.Duration) (rate float64, p *phase) {
	began, before, p := time.Now(), l.recorded.Load(), new(phase)
	for i := range int(perSecond * d.Seconds()) {
		time.Sleep(time.Until(began.Add(time.Duration(float64(i+1) / perSecond * float64(time.Second)))))
		l.running.Go(func() { l.request(p) })
	}
	return float64(l.recorded.Load()-before) / time.Since(began).Seconds(), p
}

func (l *load) expectSuccess(when string, p *phase) {
	l.stage.Helper()
	if err := p.lastErr.Load(); err != nil {
		l.stage.Errorf("%s, %d requests have failed and %d succeeded: %v", when, p.failed.Load(), p.succeeded.Load(), *err)
	}
}

// expectRecords checks that no function has run without a record, although its call has failed.
func (l *load) expectRecords() {
	l.running.Wait()
	repeated := 0
	for _, key := range l.unconfirmed {
		ran, err := l.once(key, stagePatience)
		must(l.stage, err)
		if ran {
			repeated++
		}
	}
	l.stage.Logf("%d keys have run, and their callers gave up before the record was confirmed", len(l.unconfirmed))
	if repeated > 0 {
		l.stage.Errorf("%d keys have run without a record", repeated)
	}
}
