package recovery

import (
	"sync/atomic"

	"github.com/simba-go/simba/term"
)

// Intake tells the schedules of a set which new terms to keep. The set and its schedules share it,
// so that a term begins without a round trip. The zero value accepts all terms.
type Intake struct {
	phase atomic.Uint32
	trial atomic.Pointer[term.Term] // of the job that the replica tries, or nil
}

// Set makes the intake accept as much as a replica in the phase p takes.
func (i *Intake) Set(p Phase) {
	if i.phase.Swap(uint32(p)) != uint32(p) && p != OnTrial {
		i.trial.Store(nil)
	}
}

// Accept reports whether the replica keeps the job that it has won with t. unfinished says that a
// retry or a request waits.
func (i *Intake) Accept(t *term.Term, unfinished bool) bool {
	if p := Phase(i.phase.Load()); p != OnTrial {
		return p == Healthy
	}
	last := i.trial.Load()
	return !unfinished && !isUnderWay(last) && i.trial.CompareAndSwap(last, t)
}

// HasTrial reports whether the replica leads the job of its trial.
func (i *Intake) HasTrial() bool { return isUnderWay(i.trial.Load()) }

func isUnderWay(t *term.Term) bool { return t != nil && t.Reason() == term.None }
