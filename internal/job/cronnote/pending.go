package cronnote

import (
	"cmp"
	"encoding/json"

	"github.com/simba-go/simba/internal/schedule"
)

// Pending is the last tick of a line that could not start with its claim, or that has replaced such
// a tick. It stays after its start, so that a repeated write cannot make it wait again.
type Pending struct {
	Tick      schedule.Moment `json:"tick"`            // zero if the line has had none
	NotBefore schedule.Moment `json:"at,omitempty"`    // the end of its jitter
	Taker     uint64          `json:"taker,omitempty"` // the process that starts or drops it; 0 while it waits
	First     schedule.Moment `json:"first,omitempty"` // the earliest tick that shares its run, or 0
}

// UnmarshalJSON ignores [schedule.Record.Pending], which is stored under the same name.
func (p *Pending) UnmarshalJSON(data []byte) error {
	if string(data) == "true" {
		return nil
	}
	type fields Pending // without this method
	return json.Unmarshal(data, (*fields)(p))
}

// Waits reports whether there is a tick that no process has taken.
func (p Pending) Waits() bool { return p.Tick != 0 && p.Taker == 0 }

// IsTaken reports whether a process has taken tick.
func (p Pending) IsTaken(tick schedule.Moment, process uint64) bool {
	return p.Tick == tick && p.Taker == process
}

// Advance replaces p by next, if that is about a later tick.
func (p *Pending) Advance(next Pending) {
	if next.Tick > p.Tick {
		*p = next
	}
}

// Take gives tick to a process, if it still waits.
func (p *Pending) Take(tick schedule.Moment, process uint64) {
	if p.Tick == tick && p.Taker == 0 {
		*p = Pending{Tick: tick, Taker: process, First: p.First}
	}
}

// Share says that the waiting tick also makes up for the ticks from first on.
func (p *Pending) Share(first schedule.Moment) {
	if p.Waits() && first < p.FirstTick() {
		p.First = first
	}
}

// FirstTick returns the first tick that the run of p stands for.
func (p Pending) FirstTick() schedule.Moment { return cmp.Or(p.First, p.Tick) }

// Return makes tick wait again, if the process still has it.
func (p *Pending) Return(tick schedule.Moment, process uint64) {
	if p.IsTaken(tick, process) {
		p.Taker = 0
	}
}
