package permit

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/lock"
)

const ms = time.Millisecond

var reader, writer = Request{Name: "x", Kind: Read}, Request{Name: "x", Kind: Write}

func permits(limit int) Request  { return Request{Name: "x", Kind: Slot, Limit: limit} }
func changing(limit int) Request { return Request{Name: "x", Kind: Slot, Limit: limit, Change: true} }

// TestManagerSurvivesAnyOrder mixes callers, other clients and faults. When the faults are over, each
// waiter must get an answer, and the stage checks that nothing is left.
func TestManagerSurvivesAnyOrder(t *testing.T) {
	names := []string{"x", "x", "queue", "0", "1", "alone", "up1"}
	for seed := range uint64(225) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			r, s := rand.New(rand.NewPCG(seed, 0)), newStage(t)
			requests := [][]Request{{reader, reader, writer}, {permits(2), permits(2), changing(1), changing(3)}}[seed%2]
			if seed >= 150 { // begin at a standstill
				requests = []Request{permits(4), permits(4), permits(4), changing(3)}
				s.setNote(1, "limit 4").hold("S", "queue").Stall("peek")
				s.ask("0", lock.Acquire{}, permits(4)).wait(2 * time.Second)
			}
			for range 60 {
				name, caller := names[r.IntN(len(names))], fmt.Sprint(len(s.tickets)-1-r.IntN(3))
				call := []string{"read", "note", "take " + name, "release " + name}[r.IntN(4)]
				if call == "note" && seed >= 150 && r.IntN(2) == 0 {
					call = "peek"
				}
				switch n := r.IntN(12); {
				case n < 3:
					s.ask(fmt.Sprint(len(s.tickets)), lock.Acquire{Once: n == 0}, requests[r.IntN(len(requests))])
				case n < 5 && s.tickets[caller] != nil:
					s.ask(caller, []actor.Message{lock.Release{}, lock.Abandon{}}[n%2])
				case n < 8 && s.holders[name].Session != "me":
					if s.free(name); n < 7 && !s.holders[name].Held {
						s.hold([]string{"P", "Q"}[n%2], name)
					}
				case n == 7 && len(s.joins[name]) > 0 && s.joins[name][0].term != nil:
					s.lose(name)
				case n == 8:
					s.Stall(call)
				case n == 9:
					s.Fail(call, errDown)
					s.Resume(call)
					s.wait(0)
				case n == 10:
					s.heal()
				default:
					s.wait(ms << r.IntN(14))
				}
			}
			s.heal()
			for _, name := range names {
				if s.holders[name].Session != "me" {
					s.free(name)
				}
			}
			for range len(s.tickets) {
				s.wait(3 * time.Second)
				for i := range len(s.tickets) {
					if ticket := s.tickets[fmt.Sprint(i)]; ticket.lease != nil && !ticket.ended {
						s.ask(fmt.Sprint(i), lock.Release{})
					}
				}
			}
			for caller, ticket := range s.tickets {
				if !ticket.ended {
					t.Errorf("caller %s still waits after\n%s", caller, s.Events())
				}
			}
		})
	}
}

func TestStoredNamesAndErrors(t *testing.T) {
	long := strings.Repeat("x", MaxName)
	if got := Stem(long + "y"); Stem(long) != long || got != long[:MaxName-34]+"--2bd8de9f2ec56d74d2474b298b7937cd" {
		t.Errorf("the stem is %s", got)
	}
	if _, ok := ParseName(":slot.0"); ok || permits(1).Check() != nil || permits(MaxSlots).Check() != nil {
		t.Error("want no slot without a name, and limits from 1 to 500")
	}
	for _, err := range []error{&LimitError{}, &ReadersError{}} {
		if !errors.Is(err, lock.ErrNotAcquired) || errors.Is(err, errDown) {
			t.Errorf("%T must match only ErrNotAcquired", err)
		}
	}
}
