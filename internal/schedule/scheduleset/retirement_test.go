package scheduleset

import (
	"errors"
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/internal/job"
	"github.com/simba-go/simba/internal/job/notestore"
	"github.com/simba-go/simba/observe"
	"github.com/simba-go/simba/session"
)

const ofThisSet = `{"set":"set"}`

func startRetirement(t *testing.T, r *retirement) *recorder {
	s := &recorder{t: t, actor: r}
	r.Config = s.config()
	r.set = ref("set")
	s.tell(actor.Started{})
	return s
}

// answerReads lets the jobs that the retirement asks for have a holder, or else a record.
func (s *recorder) answerReads(held bool, record string) {
	s.t.Helper()
	holders, records := new(backend.InspectAnswer), new(backend.ReadNotesAnswer)
	for _, name := range wantSent[session.Inspect](s, "session")[0].Names {
		holders.Holders = append(holders.Holders, backend.Holder{Name: name, Held: held})
		records.Entries = append(records.Entries, backend.NoteEntry{Note: backend.Note{Text: record}})
	}
	if s.tell(holders); !held {
		records.ID = wantSent[*backend.ReadNotesRequest](s, "store")[0].ID
		s.tell(records)
	}
}

// answerRecords answers the read of one record.
func (s *recorder) answerRecords(record string) {
	s.t.Helper()
	id := wantSent[*backend.ReadNotesRequest](s, "store")[0].ID
	s.tell(&backend.ReadNotesAnswer{ID: id, Entries: []backend.NoteEntry{{Note: backend.Note{Text: record}}}})
}

func TestWhichJobsAreMarked(t *testing.T) {
	failure := errors.New("the store is down")
	amended := func(err error) func(*recorder) {
		return func(s *recorder) {
			s.tell(notestore.Amended{From: ref("retire j"), Result: notestore.Result{Err: err}})
		}
	}
	staysLocked := func(s *recorder) {
		for !s.stopped {
			s.fireNext()
		}
		wantSent[notestore.Close](s, "retire j")
	}
	for _, tt := range []struct {
		name             string
		held             bool
		record           string
		write            func(*recorder) // nil if none is expected
		isOpen, isLogged bool
		err              error
	}{
		{name: "it is vacant", record: ofThisSet, write: amended(nil), isLogged: true},
		{name: "it has a leader", held: true, isOpen: true},
		{name: "it has no record"},
		{name: "it belongs to a different set", record: `{"set":"other"}`},
		{name: "it has the mark", record: `{"set":"set","retired":1}`},
		{name: "the write fails", record: ofThisSet, write: amended(failure), isOpen: true, err: failure},
		{name: "its record stays locked", record: ofThisSet, write: staysLocked, isOpen: true},
	} {
		t.Run(tt.name, func(t *testing.T) {
			s := startRetirement(t, &retirement{open: map[string]bool{"j": true}})
			s.answerReads(tt.held, tt.record)
			if writes := len(s.spawned) > 0; writes != (tt.write != nil) {
				t.Fatalf("it writes: %v", writes)
			}
			if tt.write != nil {
				tt.write(s)
			}
			got := wantSent[retired](s, "set")[0]
			if got.open["j"] != tt.isOpen || got.err != tt.err || (len(s.events) > 0) != tt.isLogged {
				t.Errorf("got %+v, with the events %v", got, s.events)
			}
		})
	}
}

func TestSearchFindsOnlyUnlistedJobs(t *testing.T) {
	s := startRetirement(t, &retirement{wanted: Update{"set.invalid": nil}, mustScan: true, open: map[string]bool{}})
	for _, page := range []backend.NotePage{
		{Entries: []backend.NoteEntry{{Name: "set.a"}, {Name: job.RunsName("set.a")}}, Next: "more"},
		{Entries: []backend.NoteEntry{{Name: "set.invalid"}, {Name: "set.b"}}},
	} {
		s.tell(&backend.ListNotesAnswer{ID: wantSent[*backend.ListNotesRequest](s, "store")[0].ID, Page: page})
	}
	s.answerReads(true, "")
	got := wantSent[retired](s, "set")[0]
	if !got.scanned || !maps.Equal(got.open, map[string]bool{"set.a": true, "set.b": true}) {
		t.Errorf("got %+v", got)
	}
}

func TestSearchThatFailsIsNotComplete(t *testing.T) {
	s := startRetirement(t, &retirement{mustScan: true, open: map[string]bool{}})
	failure := errors.New("the store is down")
	s.tell(&backend.ListNotesAnswer{ID: wantSent[*backend.ListNotesRequest](s, "store")[0].ID, Err: failure})
	if got := wantSent[retired](s, "set")[0]; got.scanned || got.err != failure {
		t.Errorf("got %+v", got)
	}
}

func TestLaterReadMarksTheJobThatHasBecomeVacant(t *testing.T) {
	s := startRetirement(t, &retirement{open: map[string]bool{"a": true, "b": true}, justLeft: true})
	wantSent[session.Inspect](s, "session")
	s.tell(&backend.InspectAnswer{Holders: []backend.Holder{{Name: "a"}, {Name: "b", Held: true}}})
	s.answerRecords("")
	s.fireNext()
	s.answerReads(false, ofThisSet)
	s.tell(notestore.Amended{From: ref("retire b")})
	if !slices.Equal(s.events, []observe.Event{Retired{Name: "b"}}) {
		t.Errorf("got the events %v, want that b is retired", s.events)
	}
}

func TestHolderOfAJobThatHasJustLeftIsReadAgain(t *testing.T) {
	s := startRetirement(t, &retirement{open: map[string]bool{"j": true}, justLeft: true})
	for range maxRereads {
		s.answerReads(true, "")
		if wait := s.fireNext(); wait != rereadPause {
			t.Errorf("it reads again after %v", wait)
		}
	}
	s.answerReads(true, "")
	if got := wantSent[retired](s, "set")[0]; !got.open["j"] || got.scanned {
		t.Errorf("got %+v", got)
	}
}

func TestRetirementWithoutAnAnswer(t *testing.T) {
	for _, tt := range []struct {
		name           string
		stop, justLeft bool
		after          time.Duration
		err            error
	}{
		{name: "it gives up", after: interval, err: errNoAnswer},
		{name: "the set stops", stop: true},
		{name: "the set stops, and may be the last to know the job", stop: true, justLeft: true, after: interval / 8},
	} {
		s := startRetirement(t, &retirement{open: map[string]bool{"j": true}, justLeft: tt.justLeft})
		if tt.stop {
			s.tell(Stop{})
		}
		for !s.stopped {
			s.fireNext()
		}
		if got := wantSent[retired](s, "set")[0]; got.err != tt.err || s.now.Sub(0) != tt.after {
			t.Errorf("%s: got %+v after %v", tt.name, got, s.now.Sub(0))
		}
	}
}
