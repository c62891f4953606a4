//deterministic:ignore looplab/fsm uses locks, but its results depend on the events alone

package actor

import "github.com/looplab/fsm"

// FSM returns a machine of looplab/fsm with the same transitions. Sessions and elections run in
// one. An event allocates, so actors on hot paths use a [Machine]. Its Event method needs a
// context that is never cancelled, because v1.0.3 stays locked forever after a cancellation.
func (t *Table[S, E]) FSM() *fsm.FSM {
	var events fsm.Events
	for _, row := range t.rows {
		d := fsm.EventDesc{Name: row.On.String(), Dst: row.To.String()}
		for _, from := range row.From {
			d.Src = append(d.Src, from.String())
		}
		events = append(events, d)
	}
	return fsm.NewFSM(t.initial.String(), events, nil)
}
