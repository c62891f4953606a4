package scheduleset

import (
	"errors"
	"slices"
	"testing"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/lock"
	"github.com/simba-go/simba/session"
	"github.com/simba-go/simba/term"
)

// startCensus answers all reads of a census, while peers hold some seats. It returns how many were read.
func startCensus(t *testing.T, c *census, held ...int) (s *recorder, read int) {
	s = &recorder{t: t, actor: c}
	c.Config = s.config()
	c.set = ref("set")
	s.tell(actor.Started{})
	for {
		reads, _ := take[session.Inspect](s)
		if len(reads) == 0 {
			return s, read
		}
		answer := new(backend.InspectAnswer)
		for _, name := range reads[0].Names {
			answer.Holders = append(answer.Holders, backend.Holder{Name: name, Held: slices.Contains(held, read), Session: "peer"})
			read++
		}
		s.tell(answer)
	}
}

func TestHowFarACensusReads(t *testing.T) {
	var all []int
	for i := range maxSeats + 1 {
		all = append(all, i)
	}
	for _, tt := range []struct {
		name          string
		census        census
		held          []int
		read, members int
	}{
		{name: "the second half is free", census: census{onlyReads: true}, held: []int{0, 3, 8}, read: 8, members: 2},
		{name: "more may follow", census: census{onlyReads: true}, held: []int{4, 8}, read: 16, members: 2},
		{name: "up to its own seat", census: census{seat: seat{lock: ref("seat"), number: 16}}, held: []int{16}, read: 24, members: 1},
		{name: "all are taken", held: all, read: maxSeats, members: maxSeats},
	} {
		s, read := startCensus(t, &tt.census, tt.held...)
		result := wantSent[counted](s, "set")[0]
		if read != tt.read || len(result.members) != tt.members || len(s.spawned) > 0 || !s.stopped {
			t.Errorf("%s: has read %d seats, found %d members, and started %v", tt.name, read, len(result.members), s.spawned)
		}
	}
}

func TestTakingASeat(t *testing.T) {
	won := lock.Acquired{Terms: []*term.Term{new(recorder).newTerm()}}
	failure := errors.New("the store is down")
	for _, tt := range []struct {
		name      string
		answers   []actor.Message
		seat      int // or -1
		members   []string
		abandoned int
		err       error
	}{
		{"the first free one", []actor.Message{won}, 1, []string{"peer", "me", "peer"}, 0, nil},
		{"a peer is faster", []actor.Message{&lock.HeldError{}, seatTimeUp{1}, won}, 3, []string{"peer", "peer", "me"}, 1, nil},
		{"no answer", []actor.Message{seatTimeUp{1}}, -1, []string{"peer", "peer"}, 1, errNoAnswer},
		{"an error", []actor.Message{failure}, -1, []string{"peer", "peer"}, 1, failure},
		{"the store grants no leases yet", []actor.Message{&backend.WithheldError{}}, -1, []string{"peer", "peer"}, 1, nil},
		{"the set stops", []actor.Message{Stop{}}, -1, []string{"peer", "peer"}, 1, nil},
	} {
		s, _ := startCensus(t, new(census), 0, 2)
		for _, answer := range tt.answers {
			s.tell(answer)
		}
		got := wantSent[counted](s, "set")[0]
		if !got.seat.isTaken() {
			got.seat.number = -1
		}
		abandoned, _ := take[lock.Abandon](s)
		if got.seat.number != tt.seat || !slices.Equal(got.members, tt.members) || got.err != tt.err || len(abandoned) != tt.abandoned {
			t.Errorf("%s: got %+v, after %d abandoned attempts", tt.name, got, len(abandoned))
		}
	}
}
