package statemodel

import (
	"testing"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/election"
	"github.com/simba-go/simba/session"
)

// Of all rows that a table could have, the model accepts exactly those that it has.
func TestModelAcceptsOnlyTheRowsOfTheTables(t *testing.T) {
	compare(t, session.Table)
	compare(t, election.Table)
}

func compare[S, E actor.Enum](t *testing.T, table *actor.Table[S, E]) {
	if initial := newMachine(table.Name()).Current(); initial != table.Initial().String() {
		t.Errorf("%s starts in %v, and its model in %s", table.Name(), table.Initial(), initial)
	}
	for _, from := range table.States() {
		for _, event := range table.Events() {
			next, undefined := table.Next(from, event)
			for _, to := range table.States() {
				f := Follower{newMachine(table.Name())}
				f.machine.SetState(from.String())
				err := f.Follow(actor.Transition{Machine: table.Name(), From: from, Event: event, To: to})
				if inTable := undefined == nil && next == to; inTable != (err == nil) {
					t.Errorf("%s, from %v on %q to %v: in the table: %v; the model: %v", table.Name(), from, event, to, inTable, err)
				}
			}
		}
	}
}
