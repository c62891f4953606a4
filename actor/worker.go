//deterministic:ignore it is the production runtime

package actor

import "context"

// job is what a goroutine of the system does: it runs an actor, or work.
type job struct {
	actor *process // nil for work
	work  work
}

// work is one call of [Context.Go].
type work struct {
	process *process
	ctx     context.Context
	f       func(context.Context) Message
}

// run calls f and returns its result, or a [*PanicError] if f panics. If f calls runtime.Goexit, run sends the error to the actor, because
// it does not return.
func (w work) run() (answer Message) {
	w.process.system.working.Add(1)
	defer w.process.system.working.Add(-1)
	returned := false
	defer func() {
		if returned {
			return
		}
		v := recover()
		answer = newPanicError(w.process.name, v)
		if v == nil {
			w.deliver(answer)
		}
	}()
	answer = w.f(w.ctx)
	returned = true
	return answer
}

// deliver sends the result of run.
func (w work) deliver(answer Message) {
	switch a := answer.(type) {
	case nil:
	case Reply:
		a.To.Tell(a.Message)
	default:
		w.process.Tell(answer)
	}
}

// runActor runs an actor until it ends or rests, or until another goroutine runs it.
func (p *process) runActor() {
	for stay := true; stay; {
		w, left := p.run()
		if !left || w.f == nil {
			return
		}
		answer := w.run()
		stay = p.mailbox.comeBack() // before the answer is sent, which would start another goroutine
		w.deliver(answer)
	}
}

func (j job) run() {
	if j.actor != nil {
		j.actor.runActor()
	} else {
		j.work.deliver(j.work.run())
	}
}

// maxIdle is how many workers of a system may wait for a job. A worker is used again because calls to
// stores need a large stack, and a new goroutine would have to grow its stack in each call.
const maxIdle = 4

// run does a job on another goroutine.
func (s *System) run(j job) {
	s.mu.Lock()
	defer s.mu.Unlock()
	actor := j.actor
	if actor == nil {
		actor = j.work.process.goroutine()
	}
	if _, ok := s.live[actor]; ok { // otherwise the Context was used after its actor had ended
		s.assign(j)
	}
}

// assign gives a job to an idle worker or a new one. The caller holds the lock.
func (s *System) assign(j job) {
	if n := len(s.idle); n > 0 {
		s.idle[n-1] <- j
		s.idle = s.idle[:n-1]
		return
	}
	s.workers++
	go s.runWorker(j)
}

// runWorker is the goroutine of a worker. It ends after j if enough other workers are idle, and otherwise
// when the system shuts down.
func (s *System) runWorker(j job) {
	defer s.workerDone()
	var next chan job // made late, because many workers stay with their first actor
	for ok := true; ok; j, ok = <-next {
		j.run()
		j = job{} // so that the idle worker does not keep the actor in memory
		if next == nil {
			next = make(chan job, 1)
		}
		if !s.addIdle(next) {
			return
		}
	}
}

func (s *System) addIdle(next chan job) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closed || len(s.idle) >= maxIdle {
		return false
	}
	s.idle = append(s.idle, next)
	return true
}

func (s *System) workerDone() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.workers--
	s.checkDrained()
}
