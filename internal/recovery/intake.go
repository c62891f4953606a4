package recovery

import (
	"sync/atomic"

	"github.com/simba-go/simba/term"
)

// Intake tells the schedules of a set which new terms to keep. The set and its schedules share it,
// so that a term begins without a round trip. The zero value accepts all terms.
type Intake struct {
	phase   atomic.Uint32
	onePeer atomic.Bool
	trial   atomic.Pointer[term.Term] // of the job that the replica tries, or nil
}

// Set makes the intake accept as much as a replica in the phase p takes, beside this many healthy ones.
func (i *Intake) Set(p Phase, peers int) {
	if peers == 0 { // all keep trying
		p = Healthy
	}
	i.onePeer.Store(peers == 1)
	if i.phase.Swap(uint32(p)) != uint32(p) && p != OnTrial {
		i.trial.Store(nil)
	}
}

// Job describes the work that comes with a new term.
type Job struct {
	Unfinished bool // a retry or a request waits
	Failed     bool // a retry follows a failed run
}

// Accept reports whether the replica keeps the job that it has won with t.
func (i *Intake) Accept(t *term.Term, job Job) bool {
	switch p := Phase(i.phase.Load()); {
	case p == Healthy:
		return true
	case job.Failed && i.onePeer.Load(): // or all attempts would run where the first has failed (R57a)
		return true
	case p == Resting, job.Unfinished:
		return false
	case p == Unproven:
		return true
	}
	last := i.trial.Load()
	return !isUnderWay(last) && i.trial.CompareAndSwap(last, t)
}

// HasTrial reports whether the replica leads the job of its trial.
func (i *Intake) HasTrial() bool { return isUnderWay(i.trial.Load()) }

func isUnderWay(t *term.Term) bool { return t != nil && t.Reason() == term.None }
