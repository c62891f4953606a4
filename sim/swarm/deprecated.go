package swarm

import "github.com/simba-go/simba/sim"

// Found is a former name.
//
// Deprecated: Use [Result].
type Found = Result

// World is a former name.
//
// Deprecated: Use [Simulation].
type World = Simulation

// Tell is a former name.
//
// Deprecated: Use [NewWithLog].
func Tell(c sim.Chooser, log func(sim.Entry)) *Simulation { return NewWithLog(c, log) }
