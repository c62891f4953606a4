package job

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/session"
)

// newBatcherStage has the notes a, b and c, whose texts are their names. Its caller logs each
// answer as the ID and the texts.
func newBatcherStage(t *testing.T, extended bool) *stage {
	s := newStage(t).set("a", 1, "a").set("b", 1, "b").set("c", 1, "c")
	s.caller = s.Fake(func(msg actor.Message) {
		var texts []string
		switch m := msg.(type) {
		case *backend.NoteAnswer:
			s.logf("%d: %s %t %v", m.ID, m.Note.Text, m.Held, m.Err)
		case *backend.WriteNotesAnswer:
			for _, r := range m.Results {
				texts = append(texts, r.Note.Text)
			}
			s.logf("%d: [%s] %v", m.ID, listOf(texts), m.Err)
		case *backend.ReadNotesAnswer:
			for _, e := range m.Entries {
				texts = append(texts, e.Note.Text)
			}
			s.logf("%d: [%s] %v", m.ID, listOf(texts), m.Err)
		default:
			s.logf("%s", describe(msg))
		}
	})
	return s.start(NewBatcher(BatcherConfig{
		Store: s.Store, Timeout: s.Timeout, Sink: s.event,
		Session: func() *session.Snapshot { return &session.Snapshot{ExtendedNotes: extended} },
	}))
}

func (s *stage) reads(id uint64, names ...string) actor.Message {
	return &backend.ReadNotesRequest{Call: backend.Call{ID: id, ReplyTo: s.caller}, Names: names}
}

func (s *stage) puts(id uint64, name string) actor.Message {
	return &backend.NoteRequest{Call: backend.Call{ID: id, ReplyTo: s.caller}, Session: "me", Lease: backend.Lease{Name: name}, Note: backend.Note{Version: 2, Text: strings.ToUpper(name)}}
}

func (s *stage) writes(id uint64, session string, names ...string) actor.Message {
	r := &backend.WriteNotesRequest{Call: backend.Call{ID: id, ReplyTo: s.caller}, Session: session}
	for _, name := range names {
		r.Writes = append(r.Writes, backend.NoteWrite{Lease: backend.Lease{Name: name}, Note: backend.Note{Version: 2, Text: strings.ToUpper(name)}})
	}
	return r
}

func numbers(n int) (names []string) {
	for i := range n {
		names = append(names, fmt.Sprint(i))
	}
	return names
}

func repeat(n int, msg actor.Message) []actor.Message { return slices.Repeat([]actor.Message{msg}, n) }

func TestBatchesHaveOneSessionAndNoNameTwice(t *testing.T) {
	s, most := newBatcherStage(t, true), backend.MaxBatch
	s.send(s.reads(1, "a", "b"), s.reads(2, "c", "a")).want("read a b c; 1: [a b] <nil>; 2: [c a] <nil>")
	s.send(s.puts(1, "a"), s.writes(2, "me", "b", "c"), s.puts(3, "d"), s.puts(4, "a"), s.writes(5, "old", "e")).want("write a b c d as me; put a v2 A; write e as old; 1: A true <nil>; 2: [B C] <nil>; 3: D true <nil>; 4: A true <nil>; 5: [E] <nil>")
	s.send(s.reads(1, numbers(most-1)...), s.reads(2, "a"), s.reads(3, "b"), s.reads(4, numbers(most+1)...)).want("read 1000 names; read b; read 1001 names; 1: [999 names] <nil>; 2: [A] <nil>; 3: [b] <nil>; 4: [1001 names] <nil>")
	s.send(s.writes(1, "me", numbers(most-1)...), s.puts(2, "a"), s.puts(3, "b"), s.writes(4, "me", numbers(most+1)...)).want("write 1000 names as me; put b v2 B; write 1001 names as me; 1: [999 names] <nil>; 2: A true <nil>; 3: B true <nil>; 4: [1001 names] <nil>")
	s.send(&backend.ListNotesRequest{Call: backend.Call{ID: 1, ReplyTo: s.caller}}).want("ListNotesRequest{Call:Call{ID:1}}")

	s = newBatcherStage(t, true).stall("read")
	s.send(s.reads(1, "a", "b")).send(&backend.ReadNotesAnswer{ID: 1, Entries: s.entries([]string{"a"})}).resume("read").want("read a b; 1: [] simba: the store answered for 1 of 2 notes")

	s = newBatcherStage(t, false)
	s.send(s.reads(1, "a"), s.writes(2, "me", "a"), &backend.ListNotesRequest{Call: backend.Call{ID: 3, ReplyTo: s.caller}}).want("1: [] simba: this store does not have extended notes (backend.ExtendedNoteStore); 2: [] simba: this store does not have extended notes (backend.ExtendedNoteStore); ListNotesAnswer{ID:3 Err:simba: this store does not have extended notes (backend.ExtendedNoteStore)}")
	s.stall("put").send(s.puts(1, "a"), s.puts(2, "b")).send(s.puts(3, "c")).want("put a v2 A; put b v2 B; put c v2 C")
	s.send(repeat(70, s.puts(4, "d"))...).want("put d v2 D (61 times)")
	s.next("put").want("1: A true <nil>; put d v2 D")
}

func TestRequestsWaitBrieflyForTheCallUnderWay(t *testing.T) {
	s := newBatcherStage(t, true).stall("read")
	s.send(s.reads(1, "a")).send(s.reads(2, "b")).wait(time.Millisecond).send(s.reads(3, "c")).wait(time.Second).want("read a; +2ms read b c")
	s.send(s.reads(4, "a")).next("read").want("1: [a] <nil>; read a")
	s.wait(time.Millisecond).send(s.reads(5, "b")).wait(time.Second).want("+3ms read b")
	s.resume("read").send(s.reads(6, "c")).wait(time.Minute).want("2: [b] <nil>; 3: [c] <nil>; 4: [a] <nil>; 5: [b] <nil>; read c; 6: [c] <nil>")
}

func TestWaitingRequestsFailOnlyBehindAFailedCall(t *testing.T) {
	// Four calls are under way, three requests have waited for a timeout, and one is new.
	behind := func() *stage {
		s := newBatcherStage(t, true).stall("put")
		s.send(repeat(11, s.puts(1, "a"))...).wait(4 * time.Second).next("put").next("put").next("put").next("put")
		return s.wait(time.Second).send(s.puts(2, "a"))
	}
	behind().want("put a v2 A (4 times); +4s 1: A true <nil>; put a v2 A; 1: A true <nil>; put a v2 A; 1: A true <nil>; put a v2 A; 1: A true <nil>; put a v2 A")
	behind().skip().next("put").want("1: A true <nil>; put a v2 A")
	behind().skip().fail("put", errDown).next("put").want("1:  false down (4 times); put a v2 A")
	behind().skip().fail("put", backend.ErrExpired).next("put").want("1:  false simba: the session has expired at the store; put a v2 A")
	behind().skip().fail("put", backend.ErrNoExtendedNotes).next("put").want("1:  false simba: this store does not have extended notes (backend.ExtendedNoteStore); put a v2 A")
	behind().skip().wait(time.Minute).resume("put").want("+4s 1:  false simba: the store did not answer in time; 1:  false simba: the store did not answer in time (6 times); put a v2 A; +5s 2:  false simba: the store did not answer in time")
}

func TestRefusedBatchIsWrittenOneByOneForAMinute(t *testing.T) {
	s := newBatcherStage(t, true).fail("read", backend.ErrNoExtendedNotes).fail("put", errDown)
	s.send(s.reads(1, "a"), s.reads(2, "b"), s.puts(3, "a"), s.writes(4, "me", "b")).want("read a b; write a b as me; 1: [] simba: this store does not have extended notes (backend.ExtendedNoteStore); 2: [] simba: this store does not have extended notes (backend.ExtendedNoteStore); 3:  false down; 4: [] down")
	s.fail("put", backend.ErrNoExtendedNotes).stall("put").send(s.puts(1, "a"), s.puts(2, "b")).send(s.puts(3, "c")).next("put").want("write a b as me; put a v2 A; put b v2 B; put c v2 C")
	s.fail("put", nil).fail("read", nil).resume("put").wait(59 * time.Second).skip()
	s.send(s.puts(1, "a"), s.puts(2, "b"), s.reads(3, "a")).want("put a v2 A; put b v2 B; read a; 1: A true <nil>; 2: B true <nil>; 3: [A] <nil>")
	s.wait(time.Second).send(s.puts(1, "a"), s.puts(2, "b")).want("+1s write a b as me; 1: A true <nil>; 2: B true <nil>")
}

func TestSweepsFollowTheLifetimesOfNotes(t *testing.T) {
	newBatcherStage(t, false).wait(3 * time.Hour).want("")
	s := newBatcherStage(t, true)
	s.wait(150 * time.Minute).want("+1h0m0s sweep (2 times)")
	s.send(WillExpire{time.Minute}).send(WillExpire{3 * time.Minute}, WillExpire{time.Second}).wait(90 * time.Minute).want("sweep; +1m0s sweep (4 times); +1h0m0s sweep")
	s.fail("sweep", errMore).send(WillExpire{time.Minute}).wait(25*time.Millisecond).fail("sweep", nil).wait(time.Second).want("sweep; +10ms sweep (3 times)")
	s.send(repeat(backend.MaxBatch-1, WillExpire{})...).want("")
	s.stall("sweep").send(WillExpire{}).want("sweep")
	s.send(repeat(backend.MaxBatch, WillExpire{})...).wait(6*time.Second).fail("sweep", errMore).next("sweep").wait(time.Minute).want("+5s CallFailed{Operation:sweep Err:simba: the store did not answer in time}; +1m0s sweep")
}
