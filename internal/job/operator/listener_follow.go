package operator

import (
	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/internal/job"
	"github.com/simba-go/simba/term"
)

// Follow returns the message that makes a listener send the control of a job to an actor without a
// [Gate]: after a read that begins now, and after each announced change. See [Followed].
func Follow(name string, t *term.Term, to actor.Ref) actor.Message {
	return listen{job.ControlName(name), t, to}
}

// Unfollow returns the message that undoes an equal [Follow].
func Unfollow(name string, t *term.Term, to actor.Ref) actor.Message {
	return unlisten{job.ControlName(name), t, to}
}

// Followed returns the lease and the content of a control, if msg answers a [Follow] with t.
func Followed(msg actor.Message, t *term.Term) (lease string, c job.Control, ok bool) {
	m, ok := msg.(controlRead)
	if !ok || m.term != t {
		return "", job.Control{}, false
	}
	return m.control, job.ParseControl(m.text), true
}
