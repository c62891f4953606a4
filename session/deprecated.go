package session

import "github.com/simba-go/simba/term"

// Ended is a former name.
//
// Deprecated: Use [TermLost].
type Ended = TermLost

// Lost is a former name.
//
// Deprecated: Use [NotWon].
type Lost = NotWon

// Settled is a former name.
//
// Deprecated: Use [Released].
type Settled = Released

// Bound is a former name.
//
// Deprecated: Use [Params.ClockBound].
func (p Params) Bound() term.ClockBound { return p.ClockBound() }
