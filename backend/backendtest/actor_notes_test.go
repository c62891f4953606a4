package backendtest

import (
	"strings"
	"testing"
	"time"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/backend/memory"
)

func TestForgottenNotesOfAReleaseAreAnError(t *testing.T) {
	store := memory.NewActor(memory.NewModel(memory.Config{}))
	driver := FromActor(t, actor.BehaviorFunc(func(ctx actor.Context, msg actor.Message) {
		if m, ok := msg.(*backend.ReleaseRequest); ok {
			m.Notes = nil
		}
		store.Receive(ctx, msg)
	}))
	if _, err := driver.Open(t.Context(), time.Minute, "a"); err != nil {
		t.Fatal(err)
	}
	lease := backend.Lease{Name: "a", Token: 1}
	_, err := driver.(backend.NoteExchanger).ExchangeNotes(t.Context(), "session", backend.NoteExchange{
		Release: []backend.Lease{lease},
		Writes:  []backend.NoteWrite{{Lease: lease, Note: note(1, "text")}},
	})
	if err == nil || !strings.Contains(err.Error(), "0 results for the 1 Notes") {
		t.Errorf("got %v, want an error that names the field", err)
	}
}
