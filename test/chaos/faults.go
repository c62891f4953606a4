package main

import (
	"context"
	"regexp"
	"slices"
	"syscall"
	"time"
)

// fault is a kind of fault. inject causes it, and ends it before it returns.
type fault struct {
	name   string
	server bool // the store needs a server
	data   bool // the store needs data that can be replaced
	inject func(ctx context.Context, r *runner) error
}

var faults = []fault{
	{name: "process killed", inject: func(_ context.Context, r *runner) error { return r.replace((*process).kill) }},
	{name: "process closed", inject: func(_ context.Context, r *runner) error { return r.replace((*process).stop) }},
	{name: "process suspended", inject: func(ctx context.Context, r *runner) error {
		p := r.someProcess()
		if err := p.Cmd.Process.Signal(syscall.SIGSTOP); err != nil {
			return err
		}
		r.sleep(ctx)
		return p.Cmd.Process.Signal(syscall.SIGCONT)
	}},
	{name: "connections cut", server: true, inject: func(ctx context.Context, r *runner) error {
		for range 1 + random.IntN(5) {
			r.someProcess().proxy.Cut()
			time.Sleep(random.Duration(r.lease / 4))
		}
		return nil
	}},
	{name: "connections stalled", server: true, inject: func(ctx context.Context, r *runner) error {
		p := r.someProcess().proxy
		p.Stall()
		r.sleep(ctx)
		p.Pass()
		return nil
	}},
	{name: "answers lost", server: true, inject: func(ctx context.Context, r *runner) error {
		p := r.someProcess().proxy
		if after := random.IntN(2000); random.IntN(2) == 0 {
			p.DropAnswers(after)
		} else {
			p.CutAnswers(after)
		}
		r.sleep(ctx)
		p.Pass()
		return nil
	}},
	{name: "connections slow", server: true, inject: func(ctx context.Context, r *runner) error {
		p := r.someProcess().proxy
		p.Delay(random.Duration(r.lease / 4))
		r.sleep(ctx)
		p.Delay(0)
		return nil
	}},
	{name: "server suspended", server: true, inject: func(ctx context.Context, r *runner) error {
		if err := r.store.server.Pause(); err != nil {
			return err
		}
		r.sleep(ctx)
		return r.store.server.Resume()
	}},
	{name: "server killed", server: true, inject: func(ctx context.Context, r *runner) error {
		r.store.server.Kill()
		r.sleep(ctx)
		return r.store.server.Start(ctx)
	}},
	{name: "older data restored", data: true, inject: restoreOlderData},
	{name: "all data lost", data: true, inject: loseAllData},
}

// replace ends a random process, and starts a new one.
func (r *runner) replace(end func(*process) error) error {
	i := random.IntN(len(r.processes))
	p := r.processes[i]
	r.processes = slices.Delete(r.processes, i, i+1)
	if err := end(p); err != nil {
		return err
	}
	return r.start()
}

// sleep waits for up to two lease durations.
func (r *runner) sleep(ctx context.Context) {
	select {
	case <-ctx.Done():
	case <-time.After(random.Duration(2 * r.lease)):
	}
}

// faults returns the faults that the store can have, and whose names match a pattern, in a random order.
func (s *store) faults(pattern *regexp.Regexp) []fault {
	chosen := slices.DeleteFunc(slices.Concat(faults, s.failovers), func(f fault) bool {
		return f.server && s.server == nil || f.data && s.data == nil || !pattern.MatchString(f.name)
	})
	random.Shuffle(len(chosen), func(i, j int) { chosen[i], chosen[j] = chosen[j], chosen[i] })
	return chosen
}
