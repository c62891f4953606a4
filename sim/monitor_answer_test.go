package sim_test

import (
	"testing"
	"time"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/sim"
)

// TestMonitorChecksAnswers: the session "owner" holds x and has written a note, and the session "next" waits for x. Then the store gives one more answer.
func TestMonitorChecksAnswers(t *testing.T) {
	lease, note, older := backend.Lease{Name: "x", Token: 5}, backend.Note{Version: 2}, backend.Note{Version: 1}
	attempt := func(mode backend.Mode) actor.Message {
		return &backend.AcquireRequest{Session: "next", Names: []string{"x"}, Mode: mode}
	}
	held := func(token uint64, remaining time.Duration, queued bool) actor.Message {
		h := backend.Holder{Name: "x", Held: true, Session: "owner", Token: token, Remaining: remaining}
		return &backend.AcquireAnswer{Outcomes: []backend.Outcome{{Name: "x", Holder: h, Queued: queued}}}
	}
	write := func(session string, n backend.Note) actor.Message {
		return &backend.NoteRequest{Session: session, Lease: lease, Note: n}
	}
	for _, tt := range []struct {
		name            string
		request, answer actor.Message
		want            sim.Invariant
	}{
		{"the true holder", attempt(backend.Each), held(5, time.Second, false), sim.Invariant{}},
		{"a wrong token", attempt(backend.Each), held(4, time.Second, false), sim.TrueAnswers},
		{"a wrong remaining time", attempt(backend.Each), held(5, time.Minute, false), sim.TrueAnswers},
		{"an unwanted place in the queue", attempt(backend.Each), held(5, time.Second, true), sim.TrueAnswers},
		{"no list", &backend.RenewRequest{Session: "owner", Full: true}, &backend.RenewAnswer{}, sim.TrueAnswers},
		{"a list with the lease of another session", &backend.RenewRequest{Session: "next"},
			&backend.RenewAnswer{Renewal: backend.Renewal{Complete: true, Leases: []backend.Lease{lease}}}, sim.TrueAnswers},
		{"the newer note", write("owner", older), &backend.NoteAnswer{Held: true, Note: note}, sim.Invariant{}},
		{"the older note", write("owner", older), &backend.NoteAnswer{Held: true, Note: older}, sim.TrueAnswers},
		{"a note without the lease", write("next", note), &backend.NoteAnswer{Held: true, Note: note}, sim.TrueAnswers},
		{"a release without a handover", &backend.ReleaseRequest{Session: "owner", Leases: []backend.Lease{lease}}, &backend.ReleaseAnswer{}, sim.ServedInOrder},
		{"a close without a handover", &backend.CloseRequest{Session: "owner"}, &backend.CloseAnswer{}, sim.ServedInOrder},
	} {
		t.Run(tt.name, func(t *testing.T) {
			s := storeHarness{newHarness()}
			s.open("owner")
			s.open("next")
			s.acquire("owner", "x", 5)
			s.exchange(write("owner", note), &backend.NoteAnswer{Held: true, Note: note})
			s.exchange(attempt(backend.EachOrQueue), held(5, time.Second, true))
			wantViolation(t, s.Err(), sim.Invariant{})
			s.exchange(tt.request, tt.answer)
			wantViolation(t, s.Err(), tt.want)
		})
	}
}
