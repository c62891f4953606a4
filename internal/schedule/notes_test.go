package schedule_test

import (
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/internal/job"
	"github.com/simba-go/simba/internal/schedule"
	"github.com/simba-go/simba/observe"
	"github.com/simba-go/simba/term"
)

// fakeStore is a store that keeps the tick of one schedule. It confirms each write of the record, but
// forgets it, so each term has only the tick to go by.
type fakeStore struct {
	note          backend.Note
	err           error         // returned instead of reading or writing
	errAfterWrite bool          // the call takes effect, but the answer is an error
	noAnswer      bool          // the call takes effect, but there is no answer
	leaseLost     bool          // another client holds the lease
	delay         time.Duration // before the call takes effect
	repeatAfter   time.Duration // if not zero, the network delivers each call again after this time
	h             *harness
}

// Receive implements [actor.Behavior].
func (s *fakeStore) Receive(ctx actor.Context, msg actor.Message) {
	m, ok := msg.(*backend.NoteRequest)
	if !ok {
		return
	}
	if m.Lease.Name == job.RunsName("report") {
		ctx.Send(m.ReplyTo, &backend.NoteAnswer{ID: m.ID, Held: true, Note: m.Note})
		return
	}
	late := *m
	late.Timeout = 0 // marks a call that was delayed already
	if s.delay > 0 && m.Timeout > 0 {
		ctx.After(s.delay, &late)
		return
	}
	if s.repeatAfter > 0 && m.Timeout > 0 {
		ctx.After(s.repeatAfter, &late)
	}
	if m.Session != "s" || m.Lease.Name != "report" || m.Lease.Token > s.h.token {
		s.h.t.Errorf("unexpected request for the note of %+v by session %s", m.Lease, m.Session)
	}
	answer := &backend.NoteAnswer{ID: m.ID, Err: s.err, Held: !s.leaseLost && m.Lease.Token == s.h.token}
	if s.err == nil && answer.Held {
		if m.Note.Version > s.note.Version {
			s.note = m.Note
		}
		answer.Note = s.note
	}
	if s.errAfterWrite {
		answer.Err = errors.New("unknown outcome")
	}
	// The answer to a call that is not pending must have no effect.
	ctx.Send(m.ReplyTo, &backend.NoteAnswer{ID: 1 << 60, Err: errors.New("late")})
	if !s.noAnswer {
		ctx.Send(m.ReplyTo, answer)
	}
}

func newDurable(t *testing.T, w schedule.When, delay time.Duration) (*harness, *fakeStore) {
	s := &fakeStore{}
	h := newHarnessWithStore(t, w, schedule.Options{Delay: delay, Durable: true}, s)
	s.h = h
	return h, s
}

// tickNote returns the text of the note for the tick at d after noon.
func tickNote(d time.Duration) string { return fmt.Sprintf("tick %d", noon.Add(d).UnixNano()) }

func (h *harness) wantNote(s *fakeStore, want time.Duration) {
	h.t.Helper()
	if s.note.Text != tickNote(want) {
		h.t.Errorf("the note is %+v, want the tick at %v", s.note, want)
	}
}

// earlierNote returns a note of an earlier leader.
func earlierNote(text string) backend.Note { return backend.Note{Version: 1, Text: text} }

// TestDurableCron: each tick is written to the store before its run. One run replaces the ticks that
// passed while there was no leader. No tick is repeated.
func TestDurableCron(t *testing.T) {
	h, s := newDurable(t, schedule.Cron("0 * * * *", "UTC"), 0)
	h.sleep(minute)
	h.lead(100 * time.Hour)
	h.wantNote(s, minute-time.Nanosecond) // ticks count from now on
	h.runTakes = minute
	h.sleep(2 * time.Hour)
	h.wantStarts(time.Hour, 2*time.Hour)
	h.wantNote(s, 2*time.Hour)
	h.cancel(term.SteppedDown) // during the run at 14:00
	h.sleep(time.Second)
	h.wantExits(1)
	h.sleep(10 * minute)
	h.lead(100 * time.Hour)
	h.sleep(30 * minute)
	h.wantStarts(time.Hour, 2*time.Hour) // the tick at 14:00 has had its run
	h.cancel(term.SteppedDown)
	h.sleep(3*time.Hour + 10*minute) // past 15:00, 16:00 and 17:00
	h.lead(100 * time.Hour)
	h.sleep(2 * minute)
	if n := len(h.starts); n != 3 {
		t.Errorf("unexpected runs at %v", h.starts)
	}
	h.wantNote(s, 5*time.Hour)
	if v := h.view.Load(); v.Skipped != 2 {
		t.Errorf("%d ticks were skipped, want 2", v.Skipped)
	}
	var ticks []int64
	for _, e := range h.events {
		if e, ok := e.(observe.RunStarted); ok {
			ticks = append(ticks, e.Tick)
		}
	}
	if want := noon.Add(5 * time.Hour).UnixNano(); len(ticks) != 3 || ticks[2] != want {
		t.Errorf("unexpected ticks: %v", ticks)
	}
	h.wantNoReports()
}

// TestDurableCronWithClockBehind: a leader whose wall clock is behind repeats no tick.
func TestDurableCronWithClockBehind(t *testing.T) {
	h, s := newDurable(t, schedule.Cron("0 * * * *", "UTC"), 0)
	s.note = earlierNote(tickNote(time.Hour))
	h.sleep(59 * minute)
	h.lead(100 * time.Hour) // at 12:59; the tick at 13:00 has had its run
	h.sleep(30 * minute)
	h.wantStarts()
	h.sleep(31 * minute)
	h.wantStarts(2 * time.Hour)
	h.wantNoReports()
}

// TestDurableRate: a durable rate keeps its phase from term to term.
func TestDurableRate(t *testing.T) {
	h, s := newDurable(t, schedule.Rate(10*minute), 0)
	h.sleep(3 * minute)
	h.lead(100 * time.Hour)
	h.sleep(12 * minute)
	h.wantStarts(3*minute, 13*minute)
	h.cancel(term.SteppedDown)
	h.lead(100 * time.Hour)
	h.sleep(9 * minute) // 24 minutes past noon
	h.wantStarts(3*minute, 13*minute, 23*minute)
	h.cancel(term.SteppedDown)
	h.sleep(21 * minute) // past the ticks at 33 and 43 minutes
	h.lead(100 * time.Hour)
	h.sleep(9 * minute)
	h.wantStarts(3*minute, 13*minute, 23*minute, 45*minute, 53*minute)
	h.wantNote(s, 53*minute)
	h.wantNoReports()
}

// TestDurableDelay: the initial delay delays a tick, but does not drop it.
func TestDurableDelay(t *testing.T) {
	h, s := newDurable(t, schedule.Cron("0 * * * *", "UTC"), 5*minute)
	s.note = earlierNote(tickNote(0))
	h.sleep(58 * minute)
	h.lead(100 * time.Hour)
	h.sleep(64 * minute)
	h.wantStarts(63*minute+time.Second, 2*time.Hour)
	h.wantNoReports()
}

// TestNoRunBeforeNoteIsWritten: no run starts before the store has confirmed the note.
func TestNoRunBeforeNoteIsWritten(t *testing.T) {
	for what, setFault := range map[string]func(s *fakeStore, faulty bool){
		"error":                 func(s *fakeStore, faulty bool) { s.err = map[bool]error{true: errors.New("no")}[faulty] },
		"error after the write": func(s *fakeStore, faulty bool) { s.errAfterWrite = faulty },
		"no answer":             func(s *fakeStore, faulty bool) { s.noAnswer = faulty },
	} {
		t.Run(what, func(t *testing.T) {
			h, s := newDurable(t, schedule.Rate(10*minute), 0)
			setFault(s, true)
			h.lead(100 * time.Hour)
			h.sleep(5 * minute)
			h.wantStarts()
			setFault(s, false)
			h.sleep(minute)
			if len(h.starts) != 1 {
				t.Fatalf("unexpected runs at %v", h.starts)
			}
			setFault(s, true)
			h.sleep(20 * minute)
			h.wantState(schedule.Noting)
			if len(h.starts) != 1 || h.view.Load().LastErr == nil {
				t.Errorf("unexpected runs at %v", h.starts)
			}
			setFault(s, false)
			h.sleep(minute)
			if len(h.starts) != 3 { // for the tick whose note failed, and for one that passed meanwhile
				t.Errorf("unexpected runs at %v", h.starts)
			}
			failed := 0
			for _, e := range h.events {
				if _, ok := e.(observe.NoteFailed); ok {
					failed++
				}
			}
			if failed < 2 {
				t.Errorf("got %d NoteFailed events, want at least 2", failed)
			}
			h.wantNoReports()
		})
	}
}

// TestNoteRetriesBackOff: the pause between retries doubles up to the timeout.
func TestNoteRetriesBackOff(t *testing.T) {
	h, s := newDurable(t, schedule.Rate(10*minute), 0)
	s.err = errors.New("no")
	failures := func() (n int) {
		for _, e := range h.events {
			if _, ok := e.(observe.NoteFailed); ok {
				n++
			}
		}
		return n
	}
	h.lead(100 * time.Hour)
	h.sleep(minute)
	if n := failures(); n < 20 || n > 23 { // after 1s, 2s, and then each 3s
		t.Errorf("%d failures in a minute, want 20 to 23", n)
	}
	s.err = nil
	h.sleep(10 * second)
	h.wantState(schedule.Waiting)
	s.err = errors.New("no")
	h.sleep(h.starts[0] + 10*minute - second - (minute + 10*second)) // one second before the next tick
	before := failures()
	h.sleep(3 * second)
	if n := failures() - before; n != 2 { // the first retry comes after 1s again
		t.Errorf("%d failures in the first seconds, want 2", n)
	}
}

// TestRepeatedNoteCall: a call that arrives a second time replaces neither the note of a later tick nor a
// note that was reverted.
func TestRepeatedNoteCall(t *testing.T) {
	h, s := newDurable(t, schedule.Rate(10*minute), 0)
	s.repeatAfter = 10*minute + 100*time.Millisecond // after the note of the next tick
	h.lead(100 * time.Hour)
	h.sleep(21 * minute)
	h.wantStarts(0, 10*minute, 20*minute)
	h.wantNote(s, 20*minute)
	h.cancel(term.SteppedDown)
	h.lead(100 * time.Hour)
	h.sleep(5 * minute)
	h.wantStarts(0, 10*minute, 20*minute)
	s.repeatAfter, s.noAnswer = second, true
	h.sleep(4*minute + 100*time.Millisecond)
	h.cancel(term.SteppedDown)
	h.sleep(10 * second)
	h.wantNote(s, 20*minute)
	h.wantNoReports()
}

// TestNoteChangedByHand: the schedule reports a changed note, and replaces it, whatever its version is.
func TestNoteChangedByHand(t *testing.T) {
	h, s := newDurable(t, schedule.Rate(10*minute), 0)
	h.lead(100 * time.Hour)
	h.sleep(minute)
	s.note = backend.Note{Version: 1000, Text: tickNote(7 * time.Hour)}
	h.sleep(10 * minute)
	h.wantStarts(0, 10*minute+second)
	h.wantNote(s, 10*minute)
	if err := h.view.Load().LastErr; err == nil || !strings.Contains(err.Error(), "with version 1000 instead of") {
		t.Errorf("unexpected last error: %v", err)
	}
	h.wantNoReports()
}

// TestNoteAfterLoss: if the store answers that the lease is lost, no run starts. If the term goes on, because the answer came from
// another server at the store's address, or the store has the lease again, then the schedule goes on as well.
func TestNoteAfterLoss(t *testing.T) {
	for what, lose := range map[string]func(s *fakeStore){
		"taken over": func(s *fakeStore) { s.leaseLost = true },
		"expired":    func(s *fakeStore) { s.err = backend.ErrExpired },
	} {
		t.Run(what, func(t *testing.T) {
			h, s := newDurable(t, schedule.Rate(10*minute), 0)
			h.lead(100 * time.Hour)
			h.sleep(minute)
			lose(s)
			h.sleep(20 * minute)
			h.wantStarts(0)
			h.wantState(schedule.Noting)
			s.err, s.leaseLost = nil, false
			h.sleep(time.Minute)
			retried := 21*minute + 3*time.Second // one run for the tick that was being written, and one for the later one
			h.wantStarts(0, retried, retried)
			s.leaseLost = true
			h.sleep(10 * minute)
			h.wantState(schedule.Noting)
			h.cancel(term.TakenOver)
			h.wantExits(1)
			h.wantState(schedule.Idle)
			h.wantNoReports()
		})
	}
}

// TestHandoverRevertsNote: a handover begins while a tick is being written. The schedule reverts the note
// before it reports that the task has exited, and the next leader runs the tick.
func TestHandoverRevertsNote(t *testing.T) {
	for what, set := range map[string]func(s *fakeStore){
		"under way":             func(s *fakeStore) { s.delay = second },
		"error after the write": func(s *fakeStore) { s.errAfterWrite, s.delay = true, second },
		"no answer":             func(s *fakeStore) { s.noAnswer = true },
	} {
		t.Run(what, func(t *testing.T) {
			h, s := newDurable(t, schedule.Rate(10*minute), 0)
			h.lead(100 * time.Hour)
			h.sleep(minute)
			set(s)
			h.sleep(9*minute + 100*time.Millisecond)
			h.wantState(schedule.Noting)
			h.cancel(term.SteppedDown)
			h.wantState(schedule.Leaving)
			h.wantExits(0)
			h.sleep(10 * second)
			h.wantExits(1)
			h.wantStarts(0)
			h.wantNote(s, 0)
			s.delay, s.errAfterWrite, s.noAnswer = 0, false, false
			h.lead(100 * time.Hour)
			h.sleep(second)
			if len(h.starts) != 2 {
				t.Errorf("got runs at %v, want one more by the next leader", h.starts)
			}
			h.wantNote(s, 10*minute)
			h.cancel(term.SteppedDown)
			h.wantRunsInNextTerm(10 * minute)
			h.wantNoReports()
		})
	}
}

// TestLossDuringNote: the term is lost while a tick is being written or reverted. The store accepts no
// more notes under this term, so the task exits at once.
func TestLossDuringNote(t *testing.T) {
	for _, handover := range []bool{false, true} {
		h, s := newDurable(t, schedule.Rate(10*minute), 0)
		h.lead(100 * time.Hour)
		h.sleep(minute)
		s.delay = second
		h.sleep(9*minute + 100*time.Millisecond)
		if handover {
			h.cancel(term.SteppedDown)
		}
		term.End(h.term, term.SessionExpired)
		h.cancel(term.SessionExpired)
		h.wantExits(1)
		h.wantState(schedule.Idle)
		h.sleep(10 * second)
		h.wantExits(1)
		h.wantStarts(0)
		h.wantRunsInNextTerm(10 * minute)
		h.wantNoReports()
	}
}

// TestAbortDuringRevert: the schedule ends while it reverts a note. It reports that the task has exited,
// because no run is left.
func TestAbortDuringRevert(t *testing.T) {
	h, s := newDurable(t, schedule.Rate(10*minute), 0)
	h.lead(100 * time.Hour)
	h.sleep(minute)
	s.delay = second
	h.sleep(9*minute + 100*time.Millisecond)
	h.cancel(term.SteppedDown)
	h.node.Stop(h.ref)
	h.sleep(10 * second)
	if len(h.exits) != 1 || h.exits[0] != error(schedule.ErrAborted) {
		t.Errorf("unexpected exits: %v", h.exits)
	}
}

// TestUnknownNoteIsReplaced: a note that is not the note of a schedule is reported and replaced.
func TestUnknownNoteIsReplaced(t *testing.T) {
	for _, note := range []string{"another text", "tick tock", "17"} {
		h, s := newDurable(t, schedule.Cron("0 * * * *", "UTC"), 0)
		s.note = earlierNote(note)
		h.sleep(minute)
		h.lead(100 * time.Hour)
		if len(h.reported) != 1 || !strings.Contains(h.reported[0].Error(), fmt.Sprintf("replacing the note %q", note)) {
			t.Errorf("reported: %v", h.reported)
		}
		h.wantNote(s, minute-time.Nanosecond)
		h.sleep(time.Hour)
		h.wantStarts(time.Hour)
	}
}

// TestNoteWithGreatestVersion: no note can replace this one, so no run starts. The next leader would
// repeat it.
func TestNoteWithGreatestVersion(t *testing.T) {
	for _, version := range []uint64{math.MaxUint64, 1<<53 - 1} {
		h, s := newDurable(t, schedule.Cron("0 * * * *", "UTC"), 0)
		s.note = backend.Note{Version: version, Text: tickNote(0)}
		h.sleep(minute)
		h.lead(100 * time.Hour)
		h.sleep(2 * time.Hour)
		h.wantStarts()
		if v := h.view.Load(); v.LastErr == nil || !strings.Contains(v.LastErr.Error(), fmt.Sprint(version)) {
			t.Errorf("unexpected error: %v", v.LastErr)
		}
		s.note.Version = 7 // an operator corrects the note
		h.sleep(minute)
		h.wantStarts(2*time.Hour + minute + 3*second)
	}
}

// tickAheadEvents returns the events that say that the last tick is in the future of the wall clock.
func (h *harness) tickAheadEvents() (events []observe.TickAhead) {
	for _, e := range h.events {
		if e, ok := e.(observe.TickAhead); ok {
			events = append(events, e)
		}
	}
	return events
}

// TestLastTickAhead: the clock of the last leader was ahead, so its note has a tick in the future. The new
// leader reports that once. It repeats no tick, unless it would have to skip too many.
func TestLastTickAhead(t *testing.T) {
	minutely, hourly := schedule.Cron("* * * * *", "UTC"), schedule.Cron("0 * * * *", "UTC")
	for _, tt := range []struct {
		name     string
		when     schedule.When
		ahead    time.Duration
		reported bool
		ignored  bool
		first    time.Duration // first run of the new leader, whose term begins at noon
	}{
		{"usual", minutely, 500 * time.Millisecond, false, false, minute},
		{"each minute, by 2 minutes", minutely, 2 * minute, true, false, 3 * minute},
		{"each minute, by 10 minutes", minutely, 10 * minute, true, true, minute},
		{"each 10 minutes, by 10 minutes", schedule.Cron("*/10 * * * *", "UTC"), 10 * minute, true, false, 20 * minute},
		{"a quick rate, by 50 seconds", schedule.Rate(second), 50 * second, true, false, 51 * second},
		{"a rate, by 10 minutes", schedule.Rate(minute), 10*minute + 20*second, true, true, 20 * second},
		{"a rate, by a multiple of it", schedule.Rate(minute), 10 * minute, true, true, minute},
		{"a slow rate, by 4 hours", schedule.Rate(24 * time.Hour), 4 * time.Hour, true, true, 4 * time.Hour},
		{"each hour, by 3 hours", hourly, 3 * time.Hour, true, false, 4 * time.Hour},
		{"each hour, by 4 hours", hourly, 4 * time.Hour, true, true, time.Hour},
		{"times of day, by 10 minutes", schedule.Cron("5,10 12,18 * * *", "UTC"), 10 * minute, true, false, 6*time.Hour + 5*minute},
		{"a time of day, by 4 hours", schedule.Cron("0 16 * * *", "UTC"), 4 * time.Hour, true, true, 4 * time.Hour},
	} {
		t.Run(tt.name, func(t *testing.T) {
			h, s := newDurable(t, tt.when, 0)
			s.note = earlierNote(tickNote(tt.ahead))
			h.lead(1000 * time.Hour)
			h.sleep(tt.first - time.Millisecond)
			h.wantStarts()
			h.sleep(2 * time.Millisecond)
			h.wantStarts(tt.first)
			h.wantNote(s, tt.first)
			var want []observe.TickAhead
			if tt.reported {
				want = []observe.TickAhead{{Name: "report", Token: h.token, Ahead: tt.ahead, Ignored: tt.ignored}}
			}
			if got := h.tickAheadEvents(); !slices.Equal(got, want) {
				t.Errorf("got events %+v, want %+v", got, want)
			}
			h.wantNoReports()
		})
	}
}

// TestWallClockSetBack: the wall clock is set back during a term.
func TestWallClockSetBack(t *testing.T) {
	for _, durable := range []bool{false, true} {
		h := newHarnessWithStore(t, schedule.Cron("* * * * *", "UTC"), schedule.Options{Durable: durable}, nil)
		if durable {
			h, _ = newDurable(t, schedule.Cron("* * * * *", "UTC"), 0)
		}
		h.lead(1000 * time.Hour)
		h.sleep(10*minute + second)
		h.wallOffset = -5 * minute
		before := len(h.starts)
		h.sleep(5 * minute)
		if n := len(h.starts) - before; n != 5 {
			t.Errorf("durable %t: %d runs in 5 minutes, want 5", durable, n)
		}
		if got := h.tickAheadEvents(); len(got) != 1 || !got[0].Ignored {
			t.Errorf("durable %t: got events %+v, want one with Ignored", durable, got)
		}
		h.wantNoReports()
	}
}

// TestDurableDelayWithoutNote: ticks count from the end of the initial delay of the first leader.
func TestDurableDelayWithoutNote(t *testing.T) {
	h, _ := newDurable(t, schedule.Cron("0 * * * *", "UTC"), 40*minute)
	h.lead(100 * time.Hour)
	h.sleep(61 * minute)
	h.wantStarts(time.Hour)
	h.wantNoReports()
}

// TestRevertNeedsHandoverAndValidTerm: otherwise the task exits at once, and the store gets no more calls.
func TestRevertNeedsHandoverAndValidTerm(t *testing.T) {
	for reason, lasts := range map[term.Reason]time.Duration{term.TakenOver: time.Hour, term.SteppedDown: 10*minute + second} {
		h, s := newDurable(t, schedule.Rate(10*minute), 0)
		h.lead(lasts)
		h.sleep(minute)
		s.noAnswer = true
		h.sleep(9*minute + 2*second)
		h.wantState(schedule.Noting)
		events := len(h.events)
		h.cancel(reason)
		h.wantExits(1)
		h.sleep(minute)
		h.wantNote(s, 10*minute)
		if late := h.events[events:]; len(late) > 0 {
			t.Errorf("%v: events after the term: %v", reason, late)
		}
		h.wantNoReports()
	}
}

// TestRevertEndsAtTimeout: a second cancellation neither prolongs nor shortens the wait for the store.
func TestRevertEndsAtTimeout(t *testing.T) {
	h, s := newDurable(t, schedule.Rate(10*minute), 0)
	h.lead(time.Hour)
	h.sleep(minute)
	s.noAnswer = true
	h.sleep(9*minute + second)
	h.cancel(term.SteppedDown)
	h.sleep(second)
	h.cancel(term.Stopped)
	h.sleep(2*second - time.Millisecond)
	h.wantExits(0)
	h.sleep(time.Millisecond)
	h.wantExits(1)
	h.wantNoReports()
}

// TestNoNoteAfterDeadline: a tick after the deadline of the term is left to the next leader.
func TestNoNoteAfterDeadline(t *testing.T) {
	h, s := newDurable(t, schedule.Rate(10*minute), 0)
	h.lead(minute)
	h.sleep(11 * minute)
	h.wantNote(s, 0)
	h.wantNoReports()
}

// TestRetriesEndWithTerm: no retry follows the end of a term, and the next term begins with the shortest pause.
func TestRetriesEndWithTerm(t *testing.T) {
	h, s := newDurable(t, schedule.Rate(10*minute), 0)
	s.err = errors.New("no")
	for range 2 {
		h.events = nil
		h.lead(time.Hour)
		for i, want := range []int{2, 2, 3, 3, 3, 4} {
			if h.sleep(second); len(h.events) != want {
				t.Errorf("%d failures after %ds, want %d", len(h.events), i+1, want)
			}
		}
		h.cancel(term.SteppedDown)
		if h.sleep(minute); len(h.events) != 4 {
			t.Errorf("%d failures after the term, want still 4", len(h.events))
		}
	}
	h.wantNoReports()
}

// TestTickAheadInEachTerm: each term reports a last tick that is more than a second ahead.
func TestTickAheadInEachTerm(t *testing.T) {
	for ahead, want := range map[time.Duration]int{second: 0, second + 1: 2} {
		h, s := newDurable(t, schedule.Rate(minute), 0)
		s.note = earlierNote(tickNote(ahead))
		h.lead(time.Hour)
		h.cancel(term.SteppedDown)
		h.lead(time.Hour)
		if got := h.tickAheadEvents(); len(got) != want {
			t.Errorf("ahead by %v: got events %+v, want %d", ahead, got, want)
		}
	}
}

// TestNoNextTick: if the next tick is beyond the last moment, no run is due.
func TestNoNextTick(t *testing.T) {
	h, s := newDurable(t, schedule.Rate(math.MaxInt64), second)
	s.note = earlierNote(tickNote(0))
	h.lead(time.Hour)
	h.sleep(2 * minute)
	h.wantStarts()
	if v := h.view.Load(); v.State != schedule.Waiting || v.Next != 0 {
		t.Errorf("unexpected snapshot: %+v", v)
	}
	h.wantNoReports()
}

// TestLateNoteAnswer: an answer after the timeout does not count as the answer to the retry.
func TestLateNoteAnswer(t *testing.T) {
	h, s := newDurable(t, schedule.Rate(10*minute), 0)
	s.delay = 5 * second
	h.lead(time.Hour)
	h.sleep(minute)
	if s.note.Version != 0 {
		t.Errorf("the note is %+v, although no read has succeeded", s.note)
	}
}
