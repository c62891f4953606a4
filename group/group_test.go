package group_test

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/group"
	"github.com/simba-go/simba/lock"
	"github.com/simba-go/simba/observe"
	"github.com/simba-go/simba/session"
	"github.com/simba-go/simba/term"
)

const (
	settle  = time.Second
	renew   = lease / 3
	backoff = 100 * time.Millisecond
)

var errStore = errors.New("the store is down")

// harness runs one member of a group with two partitions, message by message. It is the member's context and address, and
// records what the member does. The test plays the locks, the session "a", the store and the host.
type harness struct {
	actor.Context
	t       *testing.T
	member  actor.Behavior
	params  session.Params
	view    viewPointer
	actions []string
	timers  []*fakeTimer
	locks   map[string]*fakeRef // the last one of each name
	owners  map[string]string   // the session that holds each name
	note    *backend.NoteRequest
	reads   []*actor.Request // not answered yet
	aborted bool             // the member answers Leave although its partitions have not stopped
}

type fakeRef struct {
	name    string
	acquire *actor.Request
}

func (*fakeRef) Tell(actor.Message) {}
func (r *fakeRef) String() string   { return r.name }

type fakeTimer struct {
	h     *harness
	delay time.Duration
	msg   actor.Message
	over  bool
}

func (t *fakeTimer) Stop() bool {
	if t.over {
		return false
	}
	t.over = true
	t.h.record("cancel %v", t.delay)
	return true
}

func (h *harness) Tell(msg actor.Message) { h.member.Receive(h, msg) }
func (h *harness) String() string         { return "group" }
func (h *harness) Now() actor.Instant     { return 0 }
func (h *harness) Self() actor.Ref        { return h }
func (h *harness) Stop()                  { h.record("exit") }
func (h *harness) Report(err error)       { h.t.Errorf("the member reports: %v", err) }

func (h *harness) After(d time.Duration, msg actor.Message) actor.Timer {
	h.record("after %v", d)
	h.timers = append(h.timers, &fakeTimer{h: h, delay: d, msg: msg})
	return h.timers[len(h.timers)-1]
}

func (h *harness) Spawn(name string, _ actor.Behavior) actor.Ref {
	ref := &fakeRef{name: strings.TrimPrefix(name, "lock ")}
	h.locks[ref.name] = ref
	return ref
}

func (h *harness) Send(to actor.Ref, msg actor.Message) {
	request, ok := msg.(*actor.Request)
	if ok {
		msg = request.Message
	}
	h.checkPublished(msg)
	switch m := msg.(type) {
	case lock.Acquire:
		if to.(*fakeRef).acquire = request; m.Once {
			h.record("try %v", to)
		} else {
			h.record("acquire %v", to)
		}
	case lock.Release:
		h.record("release %v", to)
	case session.Inspect:
		h.reads = append(h.reads, request)
	case session.Watch:
		h.record("watch %s", m.Name)
	case session.Unwatch:
		h.record("unwatch %s", m.Name)
	case *backend.NoteRequest:
		if h.note = m; m.Timeout != h.params.RenewInterval {
			h.t.Errorf("a call has a timeout of %v, want %v", m.Timeout, h.params.RenewInterval)
		}
		h.record("note %d", m.Note.Version)
	case group.Refused:
		h.record("Refused")
	default:
		_, name, _ := strings.Cut(fmt.Sprintf("%T", m), ".")
		h.record("%s%v", name, m)
	}
}

// checkPublished checks that the snapshot shows what a message says. The receiver may read it before the member's step has ended.
func (h *harness) checkPublished(msg actor.Message) {
	s, shown := h.view.Load(), true
	switch m := msg.(type) {
	case group.Start:
		shown = slices.Contains(s.Partitions, m.Partition)
	case group.Refused:
		shown = s.LastErr == m.Err
	case session.Done:
		shown = s.State == group.Left || h.aborted
	}
	if !shown {
		h.t.Errorf("the member sends %#v while its snapshot is %+v", msg, s)
	}
}

func (h *harness) record(format string, args ...any) {
	h.actions = append(h.actions, fmt.Sprintf(format, args...))
}

// want checks what the member has done since the last check.
func (h *harness) want(want string) {
	h.t.Helper()
	if got := strings.Join(h.actions, ", "); got != want {
		h.t.Fatalf("the member does %q, want %q", got, want)
	}
	h.actions = nil
}

// fire delivers the message of the newest running timer with this delay.
func (h *harness) fire(delay time.Duration) {
	h.t.Helper()
	for _, t := range slices.Backward(h.timers) {
		if !t.over && t.delay == delay {
			t.over = true
			h.Tell(t.msg)
			return
		}
	}
	h.t.Fatalf("no timer of %v runs after %q", delay, h.actions)
}

func (h *harness) grant(name string) {
	h.owners[name] = "a"
	h.locks[name].acquire.Tell(lock.Acquired{Terms: []*term.Term{term.New(name, "a", 1, nil)}})
}

func (h *harness) lose(name string) {
	delete(h.owners, name)
	h.Tell(actor.Exited{Ref: h.locks[name]})
}

func (h *harness) leave() { h.Tell(actor.NewRequest(group.Leave{}, &fakeRef{})) }

func (h *harness) answerNote(text string) {
	h.Tell(&backend.NoteAnswer{ID: h.note.ID, Held: true, Note: backend.Note{Version: 7, Text: text}})
}

// answerReads answers until the member reads no more, and returns the number of names. Later names have older tokens.
func (h *harness) answerReads(err error) (n int) {
	for ; len(h.reads) > 0; h.reads = h.reads[1:] {
		answer := &backend.InspectAnswer{Err: err}
		for _, name := range h.reads[0].Message.(session.Inspect).Names {
			if n++; n > 10_000 {
				h.t.Fatal("the member does not stop reading")
			}
			s := h.owners[name]
			answer.Holders = append(answer.Holders, backend.Holder{Name: name, Held: s != "", Session: s, Token: uint64(20_000 - n)})
		}
		h.reads[0].Tell(answer)
	}
	return n
}

func (h *harness) look(delay time.Duration) (names int) {
	h.t.Helper()
	h.fire(delay)
	return h.answerReads(nil)
}

// takeSeat grants all that the member needs to join.
func (h *harness) takeSeat() {
	h.t.Helper()
	h.grant("g:join")
	h.answerNote("partitions 2")
	h.answerNote("partitions 2")
	h.fire(renew) // the timeout of an answered call has no effect
	h.answerReads(nil)
	h.grant("g:member:0")
	h.want("note 0, after 5s, note 8, after 5s, try g:member:0, Seated{a}, release g:join, after 1s")
}

// newJoining returns a member that waits for the join name.
func newJoining(t *testing.T, most int) *harness {
	h := &harness{t: t, params: session.Defaults(lease), locks: make(map[string]*fakeRef), owners: make(map[string]string)}
	h.member = group.New(group.Config{Name: "g", Partitions: 2, Most: most, Params: h.params, Sink: observe.Discard, View: &h.view})
	if h.view.Load() == nil {
		t.Fatal("a new member has no snapshot")
	}
	h.Tell(actor.Started{})
	h.want("acquire g:join, after 15s")
	return h
}

// newJoined returns a member that runs partition 0, while the member "b" has partition 1.
func newJoined(t *testing.T, most int) *harness {
	h := newJoining(t, most)
	h.takeSeat()
	h.owners["g:0"], h.owners["g:1"], h.owners["g:member:1"] = "a", "b", "b"
	h.look(settle)
	h.want("watch g:join, watch g:member:1, Start{0}, after 5s")
	if v := h.view.Load(); v.Members != 2 || !slices.Equal(v.Partitions, []int{0}) {
		t.Fatalf("the member shows %+v", v)
	}
	return h
}

// newFull returns a member that begins to acquire its full name, because "b" is full without a partition.
func newFull(t *testing.T) *harness {
	h := newJoined(t, 1)
	h.owners["g:1"], h.owners["g:full:1"] = "", "b"
	h.look(renew)
	h.want("acquire g:full:0, after 5s")
	return h
}

const givesUpSeat = "Seated{}, release g:member:0, unwatch g:join, unwatch g:member:1"

// A member of a closed client does not wait for other members, whether it learns of the end from a lock or from the session.
func TestMemberStopsAtOnceWhenClosed(t *testing.T) {
	for _, closed := range []actor.Message{&session.ClosedError{}, actor.Unanswered{}} {
		h := newFull(t)
		h.locks["g:full:0"].acquire.Tell(closed)
		h.want("Seated{}, release g:member:0, release g:full:0, unwatch g:join, unwatch g:member:1, Stop{0}")

		h = newJoined(t, 0)
		h.fire(renew)
		h.reads[0].Tell(closed)
		h.want(givesUpSeat + ", Stop{0}")

		h = newJoined(t, 0)
		h.leave()
		h.Tell(closed)
		h.want(givesUpSeat + ", after 2s, Stop{0}")
	}
}

func TestMemberHandsOverAndAnswersEachCallerOnce(t *testing.T) {
	h := newJoined(t, 0)
	h.fire(renew)
	h.leave()
	h.leave()
	h.answerReads(nil)
	h.Tell(&backend.Freed{})
	h.want(givesUpSeat + ", after 2s")
	h.fire(2 * settle)
	h.want("Stop{0}")
	h.Tell(&session.ClosedError{})
	h.Tell(group.Stopped{})
	h.Tell(actor.Stopping{})
	h.want("Done{}, Done{}, exit")

	h = newJoined(t, 0)
	h.leave()
	h.aborted = true
	h.Tell(actor.Stopping{})
	h.want(givesUpSeat + ", after 2s, Stop{0}, Done{}")
}

func TestMemberHoldsItsFullNameWhileFull(t *testing.T) {
	h := newFull(t)
	h.look(renew)
	h.want("after 5s")
	h.locks["g:full:0"].acquire.Tell(errStore)
	h.lose("g:full:0")
	h.look(renew)
	h.want("acquire g:full:0, after 5s")
	h.grant("g:full:0")
	h.look(renew)
	h.want("after 5s")
	h.lose("g:full:0")
	h.look(renew)
	h.want("acquire g:full:0, after 5s")
	delete(h.owners, "g:0")
	h.look(renew)
	h.want("release g:full:0, after 5s")
}

func TestMemberAtItsLimitKeepsTheOldestPartition(t *testing.T) {
	h := newFull(t)
	h.owners["g:1"] = "a"
	h.look(renew)
	h.want("Start{1}, Stop{0}, after 5s")
}

func TestMemberJoinsAgainAfterLosingItsSeat(t *testing.T) {
	h := newFull(t)
	delete(h.owners, "g:member:0")
	h.look(renew) // a view without the member's seat moves no partition
	h.want("after 5s")
	h.fire(renew)
	h.lose("g:member:0")
	h.answerReads(errStore)
	h.want("Seated{}, release g:full:0, Stop{0}, acquire g:join, after 15s")
	h.lose("g:join")
	h.fire(backoff)
	h.want("after 100ms, acquire g:join, after 15s")
	h.takeSeat()
	h.lose("g:member:0")
	h.lose("g:join") // the back-off begins anew
	h.want("Seated{}, acquire g:join, after 15s, after 100ms")
	h.leave()
	h.fire(backoff)
	h.want("Seated{}, unwatch g:join, unwatch g:member:1")
}

func TestMemberBacksOffWhenJoiningFails(t *testing.T) {
	for _, c := range []struct {
		name, err, actions string
		fail               func(*harness)
	}{
		{"timeout", "in time", "release g:join, ", func(h *harness) { h.fire(renew) }},
		{"note error", "down", "release g:join, ", func(h *harness) { h.Tell(&backend.NoteAnswer{ID: h.note.ID, Err: errStore}) }},
		{"not held", "session ended", "release g:join, ", func(h *harness) { h.Tell(&backend.NoteAnswer{ID: h.note.ID}) }},
		{"lock lost", "session ended", "", func(h *harness) { h.lose("g:join") }},
		{"read error", "down", "release g:join, ", func(h *harness) { h.answerNote(""); h.answerReads(errStore) }},
		{"size lost", "lost the number", "release g:join, ", func(h *harness) {
			h.owners["g:member:999"] = "b"
			h.answerNote("")
			h.answerReads(nil)
		}},
		{"seat error", "down", "note 8, after 5s, try g:member:0, release g:join, release g:member:0, ", func(h *harness) {
			h.answerNote("partitions 2")
			h.answerNote("partitions 2")
			h.answerReads(nil)
			h.locks["g:member:0"].acquire.Tell(errStore)
		}},
	} {
		t.Run(c.name, func(t *testing.T) {
			h := newJoining(t, 0)
			for _, pause := range []time.Duration{backoff, 2 * backoff} {
				earlier := h.note
				if h.grant("g:join"); earlier != nil {
					h.Tell(&backend.NoteAnswer{ID: earlier.ID})
				}
				h.want("note 0, after 5s")
				c.fail(h)
				h.answerNote("partitions 2") // late answers have no effect
				h.grant("g:join")
				h.want(fmt.Sprint(c.actions, "after ", pause))
				if err := h.view.Load().LastErr; !strings.Contains(fmt.Sprint(err), c.err) {
					t.Errorf("the member shows the error %v, want %q", err, c.err)
				}
				h.fire(pause)
				h.want("acquire g:join, after 15s")
			}
			h.takeSeat()
		})
	}
}

func TestMemberIsRefused(t *testing.T) {
	for name, cause := range map[string]func(*harness){
		"no notes":                 func(h *harness) { h.Tell(&backend.NoteAnswer{ID: h.note.ID, Err: backend.ErrNoNotes}) },
		"an old partition is held": func(h *harness) { h.owners["g:2"] = "b" },
		"all seats are held": func(h *harness) {
			for i := range 1000 {
				h.owners[fmt.Sprint("g:member:", i)] = "b"
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			h := newJoining(t, 0)
			h.grant("g:join")
			cause(h)
			h.answerNote("partitions 3")
			h.answerReads(nil)
			h.want("note 0, after 5s, Refused, Seated{}, release g:join, exit")
			if v := h.view.Load(); v.State != group.Left || v.LastErr == nil {
				t.Errorf("the member shows %+v", v)
			}
		})
	}
}

func TestMemberSchedulesOneLook(t *testing.T) {
	h := newJoined(t, 0)
	h.Tell(&backend.Freed{})
	h.Tell(&backend.Freed{})
	h.want("cancel 5s, after 1s")
	h.fire(settle)
	h.Tell(&backend.Freed{})
	h.answerReads(nil)
	h.want("after 1s")
	h.fire(settle)
	h.Tell(&backend.Freed{})
	h.look(settle) // due during another look, so it is repeated
	h.want("after 1s, after 1s")
	h.fire(settle)
	h.answerReads(errStore)
	h.look(renew)
	h.want("after 5s, after 5s")

	h.fire(renew)
	h.Tell(&backend.Freed{})
	h.fire(settle)
	h.lose("g:member:0") // the member forgets that it has to repeat the look
	h.want("after 1s, Seated{}, Stop{0}, acquire g:join, after 15s")
	h.takeSeat()
	h.look(settle)
	h.want("after 5s")
}

func TestMemberReadsSeatsInProportionToTheGroup(t *testing.T) {
	h := newJoined(t, 0)
	for _, c := range []struct{ held, read int }{{2, 12}, {1000, 1000}, {0, 8}} {
		clear(h.owners)
		for i := range c.held {
			h.owners[fmt.Sprint("g:member:", i)] = "a"
		}
		h.look(renew)
		// The seats, three flags of the one member, and the partitions.
		if got, want := h.look(renew), c.read+3+2; got != want {
			t.Errorf("with %d seats, the member reads %d names, want %d", c.held, got, want)
		}
	}
}

func TestMemberStillSeesAHighSeatWhenLowerOnesAreFree(t *testing.T) {
	h := newJoined(t, 0)
	for _, seat := range []string{"g:member:11", "g:member:30"} {
		h.owners[seat] = "c"
		h.look(renew)
	}
	delete(h.owners, "g:member:11")
	h.look(renew)
	h.look(renew)
	if got := h.view.Load().Members; got != 3 {
		t.Errorf("the member sees %d members, want 3", got)
	}
}

func TestMemberSnapshotsAreIndependent(t *testing.T) {
	h := newJoined(t, 0)
	h.view.Load().Partitions[0] = 9
	if h.Tell(&backend.Freed{}); h.view.Load().Partitions[0] != 0 {
		t.Error("two snapshots share their partitions")
	}
}

func TestMemberWithAShortLeaseLooksAfterHalfARenewInterval(t *testing.T) {
	h := newJoining(t, 0)
	h.params = session.Defaults(3 * time.Second)
	h.member = group.New(group.Config{Name: "g", Partitions: 2, Params: h.params})
	h.Tell(actor.Started{})
	h.grant("g:join")
	h.answerNote("partitions 2")
	h.answerNote("partitions 2")
	h.answerReads(nil)
	h.actions = nil
	h.grant("g:member:0")
	h.want("Seated{a}, release g:join, after 500ms")
}
