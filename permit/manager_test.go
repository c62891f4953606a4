package permit

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/lock"
	"github.com/simba-go/simba/session"
)

const ms = time.Millisecond

var reader, writer = Request{Name: "x", Kind: Read}, Request{Name: "x", Kind: Write}

func permits(limit int) Request  { return Request{Name: "x", Kind: Slot, Limit: limit} }
func changing(limit int) Request { return Request{Name: "x", Kind: Slot, Limit: limit, Change: true} }

func TestReleaseIsAnsweredAfterTheStore(t *testing.T) {
	s := newStage(t, permits(2))
	s.acquire("a").acquire("b").wait(time.Minute).want(`take queue; note v1 "limit 2"; read 2; take 0; take x; a gets 0; release queue; take queue; note v1 "limit 2"; read 2; take 1; b gets 1; release queue`)
	s.stall("release 0").release("a").release("a").reason("a").want("revoked 0 STOPPED; release 0; a is STOPPED")
	s.resume("release 0").release("a").want("a done; a done; a done")
	s.stall("release x").release("b").want("release x; revoked 1 STOPPED; release 1")
	s.resume("release x").release("c").acquire("c").want("b done; c done; c: the client is closed")

	s = newStage(t, writer).stall("release queue").stall("release alone").stall("release x")
	s.acquire("a").try("b", reader).want(`take queue; note v0 ""; read 16; take alone; take x; a gets x; b: lease "x" is in use by another lock or election of this client`)
	s.release("a").resume("release x").resume("release alone").want("revoked x STOPPED; release x; release alone; release queue")
	s.resume("release queue").stall("release alone").acquire("c").skip().release("c").want("revoked x STOPPED; release x; release alone; release queue")
}

func TestTurnServesTheCallersThatAskForTheSame(t *testing.T) {
	s := newStage(t, permits(4)).setNote(1, "limit 4").hold("P", "queue", "1")
	s.acquire("a").acquire("b").acquire("c", permits(3)).acquire("d", permits(3)).acquire("e").acquire("f").wait(time.Minute).want("take queue")
	s.free("queue").want(`note v1 "limit 4"; read 4; take 0; take 2; take x; a gets 0; b gets 2; release queue; take queue; note v1 "limit 3"; read 4; c: semaphore "x" has the limit 4, and this caller wants 3; d: semaphore "x" has the limit 4, and this caller wants 3; release queue; take queue; note v1 "limit 4"; read 4; take 3; e gets 3; release queue; take queue; note v1 "limit 4"; read 4`)
	s.release("a").want("revoked 0 STOPPED; release 0; read 4; a done; take 0; f gets 0; release queue")

	// Callers that give up do not end the turn of the others.
	s = newStage(t, permits(4)).hold("P", "queue").stall("take 2").acquire("a").acquire("b").acquire("c").acquire("d").acquire("e", permits(3))
	s.abandon("a").free("queue").want(`take queue; a: the client is closed; a: P has queue; note v1 "limit 4"; read 4; take 0; take 1; take 2; take x`)
	s.abandon("b").abandon("e").resume("take 2").want("b: the client is closed; b: P has queue; e: the client is closed; e: P has queue; c gets 0; d gets 1; release 2; release queue")
	s.hold("P", "queue").acquire("f").abandon("f").abandon("c").want("take queue; f: the client is closed; f: P has queue; withdraw queue; c done; revoked 0 STOPPED; release 0")
	s.free("queue").stall("note").acquire("g", permits(3)).acquire("h").skip().abandon("g").want(`g: the client is closed; g: P has queue; release queue; take queue; note v1 "limit 4"`)

	s = newStage(t, reader).hold("P", "queue").acquire("a").acquire("b").acquire("c", writer).acquire("d", writer).acquire("e")
	s.free("queue").want(`take queue; read 16; take 0; take x; a gets 0; b gets 0; release queue; take queue; note v0 ""; read 16; take alone`)
	s.release("a").release("b").want("a done; release x; revoked 0 STOPPED; release 0; read 16; b done; take x; c gets x")
	s.abandon("d").release("c").acquire("f").want(`d: the client is closed; d: lease "x" is in use by another lock or election of this client; revoked x STOPPED; release x; release alone; release queue; take queue; c done; read 16; take 0; take x; e gets 0; release queue; take queue; f gets 0; release queue`)
	newStage(t, reader).hold("P", "queue").acquire("a").acquire("b", writer).skip().abandon("a").want("a: the client is closed; a: P has queue")
}

func TestSearchWaitsForASlot(t *testing.T) {
	s := newStage(t, permits(2)).holdSlots(2).die("P", 6*time.Second)
	s.acquire("a").wait(6200 * ms).want(`take queue; note v1 "limit 2"; read 2; +2.5s +2.5s +1s +100ms +100ms read 2`)
	s.die("P", time.Hour).try("b").acquire("c").abandon("c").want("read 2; b: P has 0; c: the client is closed; c: P has 0")
	s.stall("read").free("1").hold("Q", "1").free("0").next("read").want("read 2; take 1; take x; read 2; release x; withdraw 1")
	s.hold("Q", "0").resume("read").want("take 0; take x; read 2; release x; withdraw 0")
	s.fail("read", errDown).try("d").wait(10 * time.Second).want("read 2; d: down; +200ms +400ms +800ms +1.6s +2.5s +2.5s read 2")
	s.fail("read", nil).stall("read").free("0").abandon("a").hold("Q", "0").acquire("e").next("read").want(`read 2; a: the client is closed; a: down; release queue; take queue; note v1 "limit 2"; read 2`)

	// A slot becomes free while a look that has found it held is on its way back.
	newStage(t, permits(1)).holdSlots(1).acquire("a").stall("read").wait(2500 * ms).skip().free("0").resume("read").want("read 1; take 0; take x; a gets 0; release queue")

	// A look reads 16 slots beyond those in use, and all only if it finds no room.
	s = newStage(t, permits(60)).holdSlots(20)
	s.acquire("a").want(`take queue; note v1 "limit 60"; read 16 and 60; take 20; take x; a gets 20; release queue`)
	s.hold("P", "queue").acquire("b").acquire("c").free("queue").want(`take queue; note v1 "limit 60"; read 37; take 21; take 22; b gets 21; c gets 22; release queue`)
}

func TestLimitIsReadAndChanged(t *testing.T) {
	s := newStage(t, permits(2)).stall("note")
	s.acquire("a").wait(5 * time.Second).next("note").want(`take queue; note v1 "limit 2"; +5s note v1 "limit 2"`)
	s.fail("note", errDown).try("b").resume("note").wait(2 * time.Second).want(`b: down; +100ms +100ms +100ms +100ms +100ms +100ms +100ms +128ms +256ms +512ms note v1 "limit 2"`)
	s.fail("note", nil).stall("note").wait(2*time.Second).hold("P", "queue").next("note").abandon("a").want(`+620ms note v1 "limit 2"; +1.38s release queue; take queue; a: the client is closed; a: P has queue; withdraw queue`)
	newStage(t, permits(2)).fail("note", backend.ErrNoNotes).acquire("a").want(`take queue; note v1 "limit 2"; a: this store keeps no notes with its leases; release queue`)
	newStage(t, permits(2)).setNote(3, "damaged").hold("P", "499").acquire("a").want(`take queue; note v1 "limit 2"; read 500; a: semaphore "x" has the limit 0, and this caller wants 2; release queue`)
	newStage(t, permits(2)).setNote(3, "limit 900").acquire("a").want(`take queue; note v1 "limit 2"; read 500; note v4 "limit 2"; read 2; take 0; take x; a gets 0; release queue`)

	s = newStage(t, changing(2)).setNote(3, "limit 40").hold("P", "0", "2", "39")
	s.acquire("a").free("0").want(`take queue; note v1 "limit 2"; read 40; take alone`)
	s.free("2").want("read 40")
	s.free("39").want(`read 40; note v4 "limit 2"; read 2; take 0; take x; a gets 0; release alone; release queue`)
	newStage(t, changing(2)).setNote(3, "limit 40").hold("P", "39").try("a").want(`take queue; note v1 "limit 2"; read 40; a: P has 39; release queue`)

	newStage(t, writer).fail("note", backend.ErrNoNotes).acquire("a").want(`take queue; note v0 ""; read 500; take alone; take x; a gets x`)
	newStage(t, reader).fail("note", backend.ErrNoNotes).hold("P", "queue", "499").acquire("a").acquire("b", writer).stall("note").free("queue").release("a").skip().resume("note").want("read 500; take alone")
	newStage(t, writer).setNote(1, "limit 15").hold("P", "499").try("a").want(`take queue; note v0 ""; read 500; a: P has 499; release queue`)
	newStage(t, writer).setNote(1, "limit 16").acquire("a").want(`take queue; note v0 ""; read 16; take alone; take x; a gets x`)
	newStage(t, reader).holdSlots(32).acquire("a").want(`take queue; read 16; note v1 "limit 32"; read 32; note v2 "limit 64"; read 48; take 32; take x; a gets 32; release queue`)
	newStage(t, reader).holdSlots(500).setNote(5, "limit 256").acquire("a").want(`take queue; read 16; note v1 "limit 32"; read 32 and 256; note v6 "limit 500"; read 272 and 500; a: 500 processes hold the read lock "x", and no more can; release queue`)
}

func TestTryWaitsOnlyForAShortTurn(t *testing.T) {
	s := newStage(t, permits(2)).hold("P", "queue", "0")
	s.try("a").wait(3 * time.Second).want("take queue; read 16; +1ms +2ms +4ms +8ms +16ms +32ms +64ms +128ms +256ms +312.5ms +312.5ms +312.5ms +312.5ms +312.5ms +312.5ms +312.5ms read 17; a: P has queue; withdraw queue")
	s.hold("Q", "queue", "1").try("b").want("take queue; read 16; b: P has 0; withdraw queue")
	s.try("c", permits(3)).wait(3*ms).try("d", permits(4)).wait(ms).want("take queue; read 16; +1ms read 18; +2ms read 18 and 18; +1ms read 18")
	s.hold("P", "alone").wait(2*ms).hold("Q", "alone").wait(4 * ms).want("+2ms +4ms read 18; d: Q has queue; c: Q has queue; withdraw queue")
	newStage(t, permits(40)).holdSlots(40).hold("Q", "queue").try("a").want("take queue; read 16 and 500; a: P has 0; withdraw queue")
	newStage(t, permits(500)).holdSlots(500).hold("Q", "queue").try("a").want("take queue; read 16 and 500; a: P has 0; withdraw queue")
	newStage(t, reader).hold("Q", "queue", "15").try("a").wait(ms).free("15").wait(6 * ms).want("take queue; read 16; +1ms +2ms read 32; +4ms read 16")
	newStage(t, permits(40)).hold("P", "queue", "1").hold("Q", "x").try("a").wait(time.Second).want("take queue; read 16; +1ms +2ms +4ms +8ms +16ms +32ms +64ms read 18 and 500; a: Q has x; withdraw queue")
	newStage(t, reader).holdSlots(500).hold("Q", "queue").try("a").try("b", writer).want("take queue; read 16 and 500 and 500; b: P has 0")
	newStage(t, writer).hold("Q", "queue").try("a").wait(ms).free("queue").want(`take queue; read 16; +1ms read 16; note v0 ""; read 16; take alone; take x; a gets x`)
	newStage(t, reader).hold("Q", "queue", "x").try("a").wait(3 * time.Second).want("take queue; read 16; +1ms +2ms +4ms +8ms +16ms +32ms +64ms +128ms +256ms +312.5ms +312.5ms +312.5ms +312.5ms +312.5ms +312.5ms +312.5ms read 16; a: Q has x; withdraw queue")
	newStage(t, reader).hold("Q", "queue", "x", "alone").try("a").want("take queue; read 16; a: Q has x; withdraw queue")
	newStage(t, reader).fail("take queue", errDown).acquire("a").abandon("a").acquire("b").try("c").tell("queue", session.NotWon{Err: errDown}).want("take queue; a: the client is closed; a: down; withdraw queue; take queue; c: down")
	newStage(t, reader).stall("take queue").try("a").tell("queue", session.NotWon{}).tell("queue", session.NotWon{Holders: []backend.Holder{{}}}).wait(time.Second).abandon("a").want("take queue; +1s a: the client is closed; a done; withdraw queue")
}

func TestAdmissionNeedsTheNameOrAHolderWithASlot(t *testing.T) {
	// The holder is the same as in the search, so no further look is needed.
	s := newStage(t, permits(3)).hold("P", "x", "0")
	s.acquire("a").acquire("b").want(`take queue; note v1 "limit 3"; read 3; take 1; take x; a gets 1; release queue; take queue; note v1 "limit 3"; read 3; take 2; b gets 2; release queue`)
	s = newStage(t, permits(3)).hold("P", "x", "0").stall("take x").acquire("a").skip()
	s.hold("Q", "x", "2").resume("take x").want("read 3; a gets 1; release queue")

	s = newStage(t, permits(3)).hold("L", "x").stall("take 0")
	s.acquire("a").wait(time.Second).want(`take queue; note v1 "limit 3"; read 3; take 0; take x`)
	s.resume("take 0").wait(10 * time.Second).want("read 3; +1ms +2ms +4ms +8ms +16ms +32ms +64ms +128ms +256ms +512ms +1.024s +2.048s +2.5s +2.5s read 3")
	s.try("b").abandon("a").want("read 3; b: L has x; a: the client is closed; a: L has x; leave x; release 0; release queue")
	newStage(t, reader).hold("L", "x").try("a").wait(time.Second).want("take queue; read 16; take 0; take x; read 16 and 500; +1ms +2ms +4ms +8ms +16ms +32ms +64ms read 16 and 500; a: L has x; leave x; release 0; release queue")
	newStage(t, reader).hold("L", "x").acquire("a").hold("L", "20").wait(time.Second).want("take queue; read 16; take 0; take x; read 16 and 500; +1ms read 16 and 500; a gets 0; release queue; +100ms check 20")
	newStage(t, writer).hold("L", "x").acquire("a").wait(time.Minute).try("b").wait(time.Second).free("x").want(`take queue; note v0 ""; read 16; take alone; take x; +1m0s +1ms +2ms +4ms +8ms +16ms +32ms +64ms read 16 and 500; b: L has x; +873ms a gets x`)
	newStage(t, writer).hold("L", "x").stall("take x").acquire("a").free("x").try("b").wait(time.Second).want(`take queue; note v0 ""; read 16; take alone; take x`)
	newStage(t, writer).hold("L", "x").acquire("a").skip().abandon("a").want("a: the client is closed; a: L has x; leave x; release alone; release queue")
	newStage(t, reader).hold("L", "x").acquire("a").wait(time.Second).hold("P", "30", "x").skip().try("b").wait(50 * ms).want("read 16; +1ms read 16 and 500; a gets 0; b gets 0; release queue")

	// A plain lock of the same client has the name.
	s = newStage(t, permits(3)).use().hold("me", "x")
	s.acquire("a").wait(time.Second).try("b").wait(time.Second).want(`take queue; note v1 "limit 3"; read 3; take 0; +1s read 3; b: me has x`)
	delete(s.holders, "x")
	s.abandon("a").want("a: the client is closed; a: me has x; release 0; release queue")
	newStage(t, writer).use().acquire("a").skip().abandon("a").want(`a: the client is closed; a: lease "x" is in use by another lock or election of this client; release alone; release queue`)
}

func TestTurnEndsWithAnyOfItsLeases(t *testing.T) {
	newStage(t, permits(2)).stall("take x").acquire("a").skip().expire("queue").resume("take x").lose("queue").want(`release x; release 0; take queue; note v1 "limit 2"; read 2; take 0; take x; a gets 0; release queue`)
	newStage(t, permits(2)).stall("take x").acquire("a").skip().expire("0").resume("take x").lose("0").want(`release x; release queue; take queue; note v1 "limit 2"; read 2; take 0; take x; a gets 0; release queue`)
	newStage(t, permits(2)).stall("take 0").acquire("a").skip().expire("x").resume("take 0").lose("x").want(`release 0; release queue; take queue; note v1 "limit 2"; read 2; take 0; take x; a gets 0; release queue`)
	newStage(t, permits(2)).acquire("a").stall("take 1").acquire("b").skip().lose("x").want(`withdraw 1; release queue; take x; take queue; note v1 "limit 2"; read 2; take 1`)
	newStage(t, permits(2)).acquire("a").acquire("b").skip().lose("x").lose("0").reason("a").reason("b").want("take x; revoked 0 TAKEN_OVER; a is TAKEN_OVER; b is NONE")
	newStage(t, permits(1)).acquire("a").acquire("b").skip().lose("x").want("take x; read 1")
	newStage(t, reader).acquire("a").acquire("b").skip().lose("0").reason("a").reason("b").want("revoked 0 TAKEN_OVER; release x; a is TAKEN_OVER; b is TAKEN_OVER")
	newStage(t, writer).acquire("a").acquire("b").skip().lose("alone").lose("queue").reason("a").want(`revoked x TAKEN_OVER; release x; take queue; note v0 ""; read 16; take alone; take x; b gets x; a is TAKEN_OVER`)
	newStage(t, writer).hold("P", "0").acquire("a").skip().lose("alone").wait(3 * time.Second).want("+2.5s read 16; take alone")
	newStage(t, permits(1)).acquire("a").acquire("b").acquire("c").skip().stall("take queue").lose("queue").tell("queue", session.NotWon{Err: &session.ClosedError{}}).reason("a").want("take queue; withdraw queue; c: the client is closed; b: the client is closed; release x; revoked 0 STOPPED; release 0; a is STOPPED")
	newStage(t, permits(2)).acquire("a").stall("take 1").acquire("b").skip().tell("1", session.NotWon{Err: &session.ClosedError{}}).want("withdraw 1; b: the client is closed; revoked 0 STOPPED; release 0; release x; release queue")

	// The store has lost the slot, but its holder has not noticed.
	s := newStage(t, permits(2)).acquire("a").skip()
	delete(s.holders, "0")
	s.acquire("b").want(`take queue; note v1 "limit 2"; read 2; take 1; b gets 1; release queue`)

	s = newStage(t, permits(2)).acquire("a").acquire("b").acquire("c").stall("release 0").release("a").skip()
	s.root.Tell(actor.Stopping{})
	s.wait(0).reason("b").want(`c: the lock of ["x"] was aborted by a bug of the engine; a done; release x; release 1; release queue; b is STOPPED`)
	s.open["Revoked of x:slot.1"+fmt.Sprint(s.tickets["b"].term.Token())] = 0 // a stopped manager has no events
}

func TestRaiseOfTheLimitPassesWaiters(t *testing.T) {
	s := newStage(t, changing(4)).setNote(1, "limit 2").hold("P", "queue")
	s.acquire("a").wait(time.Second).want("take queue; read 16; +100ms +200ms +400ms read 16")
	s.holdSlots(2).wait(600 * ms).want("+500ms read 16; take up2")
	s.try("b").wait(4*time.Second).hold("P", "alone").wait(time.Second).abandon("b").free("alone").want("read 18; +1ms +2ms +4ms +8ms +16ms +32ms +64ms +128ms +256ms +312.5ms +312.5ms +312.5ms +312.5ms +312.5ms +312.5ms +312.5ms +312.5ms +312.5ms +312.5ms +312.5ms +312.5ms +312.5ms +312.5ms read 18; +114ms b: the client is closed; b: P has queue")
	s.holdSlots(3).wait(3 * time.Second).want("+198.5ms read 18; release up2; take up3; +625ms +1.25s read 19")
	s.holdSlots(4).wait(3 * time.Second).want("+1.5735s read 19; release up3")
	s.acquire("c", changing(5)).want("read 20; take up4")
	s.stall("note").free("queue").want(`note v1 "limit 4"; release up4`)
	newStage(t, changing(4)).hold("P", "queue", "0").acquire("a").abandon("a").want("take queue; read 16; take up1; a: the client is closed; a: P has queue; release up1; withdraw queue")
	newStage(t, permits(1)).hold("P", "queue", "0").acquire("a").try("b").wait(time.Minute).skip().try("c", changing(2)).want("read 17; take up1")

	// The highest limit goes first, and of those the first caller.
	s = newStage(t, permits(1)).acquire("a").stall("read").acquire("b")
	s.acquire("c", changing(2)).acquire("d", changing(9)).acquire("e", changing(3)).acquire("f", permits(7)).acquire("g", changing(3)).abandon("d").skip()
	s.next("read").next("read").want(`note v2 "limit 3"; read 3; take 1; e gets 1; release queue; take queue; note v1 "limit 1"; read 3`)
	s = newStage(t, permits(1)).acquire("a").stall("read").acquire("b")
	s.acquire("c", changing(3)).acquire("d", changing(2)).acquire("e", changing(3)).abandon("c").skip().next("read").want(`note v2 "limit 3"; read 3`)
	newStage(t, changing(1)).acquire("a").hold("P", "queue").skip().acquire("b").wait(time.Minute).want("take queue")

	// A client queues again, once for each sign.
	s = newStage(t, permits(1)).holdSlots(1).acquire("a").skip()
	s.hold("Q", "up1").wait(6 * time.Second).want(`+2.5s read 1; release queue; take queue; note v1 "limit 1"; read 1; +2.5s read 1`)
	s.hold("Q", "up1").wait(2 * time.Second).want(`+1.5s read 1; release queue; take queue; note v1 "limit 1"; read 1`)
	s.free("up1").wait(3 * time.Second).want("+2s read 1")
	newStage(t, permits(1)).holdSlots(1).hold("Q", "up1").try("a").want(`take queue; note v1 "limit 1"; read 1; a: P has 0; release queue`)
}

// TestManagerSurvivesAnyOrder mixes callers, other clients and faults. When the faults are over, each
// waiter must get an answer, and the stage checks that nothing is left.
func TestManagerSurvivesAnyOrder(t *testing.T) {
	names := []string{"x", "x", "queue", "0", "1", "alone", "up1"}
	for seed := range uint64(150) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			r, s := rand.New(rand.NewPCG(seed, 0)), newStage(t, reader)
			requests := [][]Request{{reader, reader, writer}, {permits(2), permits(2), changing(1), changing(3)}}[seed%2]
			for range 60 {
				name, caller := names[r.IntN(len(names))], fmt.Sprint(len(s.tickets)-1-r.IntN(3))
				call := []string{"read", "note", "take " + name, "release " + name}[r.IntN(4)]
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
				case n == 8 && s.stalled[call] == nil:
					s.stall(call)
				case n == 9:
					s.fail(call, errDown).resume(call)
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
						s.release(fmt.Sprint(i))
					}
				}
			}
			for caller, ticket := range s.tickets {
				if !ticket.ended {
					t.Errorf("caller %s still waits after\n%s", caller, strings.Join(s.log, "; "))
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
