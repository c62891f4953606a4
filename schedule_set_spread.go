package simba

import (
	"cmp"
	"context"
	"errors"
	"math"
	"slices"
	"time"

	"github.com/simba-go/simba/election"
	"github.com/simba-go/simba/internal/eventlog"
	"github.com/simba-go/simba/internal/job"
	"github.com/simba-go/simba/session"
)

// Each process contends for each job of its set. To spread them, it holds a seat, counts the seats
// that are held, and offers the jobs above its share to the others. Safety rests on the lease of
// each job, so a wrong count costs only moves or balance. ADR 58 has the design.

const (
	seatsPerRead = 8
	maxSeats     = 256
	// maxOffers is the number of jobs that a process offers in one round.
	maxOffers = 1000
	// maxOfferPause is the largest number of rounds between two offers of one job.
	maxOfferPause = 256
)

// setUpkeep is the state of the goroutine that spreads a set and retires its removed jobs.
type setUpkeep struct {
	*ScheduleSet
	round    int
	seat     *Lock    // nil without one
	seatAt   int      // the number of that seat
	members  []string // the sessions that hold seats, in the order of the seats
	mustScan bool     // the members have changed since the last search for unlisted jobs
}

// offers spaces the offers of a job that keeps coming back, because no other process lists it.
type offers struct {
	pause int // in rounds
	next  int // the first round for another offer
}

// maintain runs a round about once per renew interval, until the set stops.
func (s *ScheduleSet) maintain() {
	u := &setUpkeep{ScheduleSet: s}
	defer u.leaveSeat()
	for ; s.active.Err() == nil; u.round++ {
		err := u.runRound(s.active)
		if err != nil && s.client.life.Closing.Err() == nil && s.active.Err() == nil {
			s.log(eventlog.UpkeepFailed{Set: s.name, Err: err})
		}
		select {
		case <-s.active.Done():
		case <-time.After(u.pause()):
		}
	}
}

// pause returns the time to the next round. It varies, so that the rounds do not always meet the
// runs of a frequent job.
func (u *setUpkeep) pause() time.Duration {
	_, fraction := math.Modf(float64(u.round) * math.Phi)
	return time.Duration(float64(u.client.params.RenewInterval) * (0.5 + fraction))
}

func (u *setUpkeep) runRound(ctx context.Context) error {
	if u.client.view.Load().State != session.Live {
		return nil // the session reports that
	}
	if err := u.countMembers(ctx); err != nil {
		return err
	}
	u.spread()
	return u.retire(ctx)
}

// countMembers reads the seats into u.members, and takes a free one if this process has none.
func (u *setUpkeep) countMembers(ctx context.Context) error {
	if u.seat != nil && !u.seat.Valid() {
		u.leaveSeat()
	}
	seats, err := u.readSeats(ctx)
	if err != nil {
		return err
	}
	if err := u.takeSeat(ctx, seats); err != nil {
		return err
	}
	var members []string
	for _, seat := range seats {
		if seat.Held {
			members = append(members, seat.Session)
		}
	}
	if !slices.Equal(members, u.members) {
		u.members, u.mustScan = members, true
		u.forgetOffers()
	}
	return nil
}

// readSeats returns the seats up to this process's own, and on until a read ends with free ones.
func (u *setUpkeep) readSeats(ctx context.Context) ([]Holder, error) {
	var seats []Holder
	for len(seats) < maxSeats {
		names := make([]string, seatsPerRead)
		for i := range names {
			names[i] = job.SeatName(u.name, len(seats)+i)
		}
		holders, err := u.client.Holders(ctx, names...)
		if err != nil {
			return nil, err
		}
		seats = append(seats, holders...)
		moreFollow := slices.ContainsFunc(holders[seatsPerRead/2:], func(h Holder) bool { return h.Held })
		if !moreFollow && len(seats) > u.seatAt {
			break
		}
	}
	return seats, nil
}

// takeSeat takes the first free seat unless the process has one, and enters it in seats.
func (u *setUpkeep) takeSeat(ctx context.Context, seats []Holder) error {
	for i := 0; u.seat == nil && i < len(seats); i++ {
		if seats[i].Held {
			continue
		}
		seat, err := u.client.TryLock(ctx, seats[i].Name)
		switch {
		case err == nil:
			u.seat, u.seatAt = seat, i
			seats[i].Held, seats[i].Session = true, u.client.view.Load().Session
		case isWithheld(err):
			return nil // the session reports that
		case !isHeld(err):
			return err
		}
	}
	return nil
}

func isHeld(err error) bool {
	_, ok := errors.AsType[*HeldError](err)
	return ok
}

func isWithheld(err error) bool {
	_, ok := errors.AsType[*WithheldError](err)
	return ok
}

func (u *setUpkeep) leaveSeat() {
	if u.seat != nil {
		u.seat.locks.requestRelease()
		u.seat, u.seatAt = nil, 0
	}
}

func (u *setUpkeep) forgetOffers() {
	u.mu.Lock()
	defer u.mu.Unlock()
	for _, s := range u.running {
		s.offers = offers{}
	}
}

// spread offers the other members the jobs that this process leads above its share.
func (u *setUpkeep) spread() {
	if len(u.members) < 2 {
		return
	}
	u.mu.Lock()
	defer u.mu.Unlock()
	var movable []*setSchedule
	excess := -(len(u.running) + len(u.members) - 1) / len(u.members)
	for _, s := range u.running {
		if s.ending || Status(s.election.view.Load().Status) != StatusLeader {
			continue
		}
		excess++
		if u.round >= s.offers.next && s.mayMove() {
			movable = append(movable, s)
		}
	}
	// An even sample of this order gives away the same part of the frequent and the rare jobs.
	slices.SortFunc(movable, func(a, b *setSchedule) int {
		return cmp.Or(cmp.Compare(a.version.when.String(), b.version.when.String()), cmp.Compare(a.Name(), b.Name()))
	})
	count := min(excess, len(movable), maxOffers)
	for i := range count {
		u.offer(movable[i*len(movable)/count])
	}
}

// mayMove is false during a run, and for a job that waits for a retry: it may have just left the
// process that would get it back.
func (s *setSchedule) mayMove() bool {
	return !s.Snapshot().Next.IsZero() && s.progress.Load().RetryAt == 0
}

// offer steps down from a job, and contends again well before its next tick. So no tick is late if
// no other process takes the job. A run that has just begun finishes first.
func (u *setUpkeep) offer(s *setSchedule) {
	s.offers.pause = min(max(2*s.offers.pause, 1), maxOfferPause)
	s.offers.next = u.round + s.offers.pause
	cooldown := min(time.Until(s.Snapshot().Next)/2, u.client.params.RenewInterval)
	s.tell(election.StepDown{Cooldown: max(cooldown, 0), Finish: true})
}
