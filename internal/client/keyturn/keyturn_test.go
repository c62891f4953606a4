package keyturn

import (
	"context"
	"testing"

	"github.com/simba-go/simba/internal/job"
)

func TestTurnStaysWhileItHasCallers(t *testing.T) {
	var table Table
	first := table.Join("name", "key")
	table.Join("name", "key").Leave()
	if table.Join("name", "key") != first {
		t.Error("a later caller has a different turn than the first")
	}
	if other := table.Join("name", "other"); other == first {
		t.Error("two keys share a turn")
	}
	if first.Leave(); table.Len() != 2 {
		t.Errorf("the table has %d keys while both have callers", table.Len())
	}
	if first.Leave(); table.Len() != 1 {
		t.Errorf("the table has %d keys, want only the other one", table.Len())
	}
}

func TestCompletionServesOnlyTheCallersThatWait(t *testing.T) {
	var table Table
	first, waiting := table.Join("name", "key"), table.Join("name", "key")
	first.Await(t.Context(), nil)
	first.Complete(job.Completion{By: "first"})
	if got := waiting.Await(t.Context(), nil); got != Completed || waiting.Record().By != "first" {
		t.Errorf("the waiting caller gets %v and %+v", got, waiting.Record())
	}
	later := table.Join("name", "key")
	if got := later.Await(t.Context(), nil); got != Granted {
		t.Errorf("a later caller gets %v, want the turn", got)
	}
	if waiting.Leave(); table.Join("name", "key") != later {
		t.Error("the waiting caller has removed the later turn")
	}
}

func TestOneCallerHasTheTurn(t *testing.T) {
	var table Table
	turn := table.Join("name", "key")
	turn.Await(t.Context(), nil)
	done, cancel := context.WithCancel(t.Context())
	cancel()
	if got := turn.Await(done, nil); got != Cancelled || !turn.IsTaken() {
		t.Errorf("with a cancelled context: got %v", got)
	}
	if got := turn.Await(t.Context(), done.Done()); got != Interrupted {
		t.Errorf("with a closed channel: got %v", got)
	}
	if turn.Pass(); turn.IsTaken() || turn.Await(t.Context(), nil) != Granted {
		t.Error("the turn was not passed on")
	}
}
