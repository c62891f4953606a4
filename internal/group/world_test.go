package group_test

import (
	"cmp"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"go.uber.org/goleak"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/backend/memory"
	"github.com/simba-go/simba/internal/group"
	"github.com/simba-go/simba/internal/testkit/testclock"
	_ "github.com/simba-go/simba/internal/testkit/testseed/rapidseed"
	"github.com/simba-go/simba/lock"
	"github.com/simba-go/simba/observe"
	"github.com/simba-go/simba/session"
	"github.com/simba-go/simba/sim"
	"github.com/simba-go/simba/term"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

const lease = 15 * time.Second

// world runs members of one group on simulated machines, with real sessions and locks.
type world struct {
	*sim.World
	t       *testing.T
	store   actor.Ref
	model   *memory.Model
	members []*member
	moves   int // times that a partition got an owner
}

// member is a process. As the host of the group, it holds a lock for each partition that it should run.
type member struct {
	w          *world
	node       *sim.Node
	session    actor.Ref
	ref        actor.Ref
	view       viewPointer
	locks      map[int]actor.Ref
	terms      map[int]*term.Term
	left       bool
	events     []string // Elected and Revoked
	partitions int
}

func newWorld(t *testing.T, seed uint64) *world {
	w := &world{World: sim.NewWorld(sim.Random(seed)), t: t, model: memory.NewModel(memory.Config{})}
	w.OnReport = func(from actor.Ref, err error) { t.Errorf("%v reports: %v", from, err) }
	w.store = w.NewNode("store", 0, 1).Spawn("store", memory.NewActor(w.model))
	return w
}

func (w *world) join(c group.Config) *member {
	m := &member{w: w, node: w.NewNode(fmt.Sprint("m", len(w.members)), testclock.Origin(w.t), 1), locks: make(map[int]actor.Ref), terms: make(map[int]*term.Term)}
	w.members = append(w.members, m)
	params := session.Defaults(lease)
	m.session = m.node.Spawn("session", session.New(session.Config{
		Params: params, Label: m.node.String(), Store: w.store, Clock: m.node, Sink: observe.Discard,
	}))
	c.Name, c.Session, c.Store, c.Params, c.Sink, c.View = "g", m.session, w.store, params, m.observe, &m.view
	c.Host = m.node.Spawn("host", m)
	m.partitions = c.Partitions
	m.ref = m.node.Spawn("group", group.New(c))
	return m
}

func (m *member) observe(e observe.Event) {
	switch e := e.(type) {
	case observe.Elected:
		m.events = append(m.events, "+"+e.Name)
	case observe.Revoked:
		m.events = append(m.events, "-"+e.Name)
	}
}

// acquired is the answer of the lock of a partition.
type acquired struct {
	partition int
	answer    any
}

type released struct{ partition int }

type replyAs struct {
	to   actor.Ref
	wrap func(any) any
}

func (r replyAs) Tell(answer actor.Message) { r.to.Tell(r.wrap(answer)) }
func (r replyAs) String() string            { return r.to.String() }

func (m *member) Receive(ctx actor.Context, msg actor.Message) {
	switch msg := msg.(type) {
	case group.Start:
		p := msg.Partition
		m.locks[p] = ctx.Spawn("lock", lock.New(lock.Config{Names: []string{group.PartitionName("g", p)}, Session: m.session, Sink: observe.Discard}))
		ctx.Send(m.locks[p], actor.NewRequest(lock.Acquire{}, replyAs{ctx.Self(), func(a any) any { return acquired{p, a} }}))
	case acquired:
		if a, ok := msg.answer.(lock.Acquired); ok {
			m.terms[msg.partition] = a.Terms[0]
			m.w.moves++
		}
	case group.Stop:
		p := msg.Partition
		ctx.Send(m.locks[p], actor.NewRequest(lock.Release{}, replyAs{ctx.Self(), func(any) any { return released{p} }}))
	case released:
		delete(m.locks, msg.partition)
		delete(m.terms, msg.partition)
		ctx.Send(m.ref, group.Stopped{Partition: msg.partition})
	case actor.Exited: // a lock is over; if its term was lost, contend again
		for p, ref := range m.locks {
			if ref == msg.Ref && m.terms[p] != nil && m.terms[p].Reason() != term.Stopped {
				delete(m.terms, p)
				m.Receive(ctx, group.Start{Partition: p})
			}
		}
	}
}

// leave makes the member leave the group and then ends its process.
func (m *member) leave() {
	m.ref.Tell(actor.NewRequest(group.Leave{}, replyAs{m.ref, func(any) any { m.left = true; return nil }}))
}

// owned returns how many partitions the member owns.
func (m *member) owned() (n int) {
	for _, t := range m.terms {
		if t.Valid() {
			n++
		}
	}
	return n
}

// spread returns how many partitions each member owns, in order, and fails if two own the same one.
func (w *world) spread() (counts []int) {
	owner := make(map[string]*member)
	for _, m := range w.members {
		if m.left {
			continue
		}
		counts = append(counts, m.owned())
		for _, t := range m.terms {
			if !t.Valid() {
				continue
			}
			if owner[t.Name()] != nil {
				w.t.Errorf("both %v and %v own %s", owner[t.Name()].node, m.node, t.Name())
			}
			owner[t.Name()] = m
		}
	}
	slices.Sort(counts)
	return counts
}

// waitFor runs the world until the members own these numbers of partitions, and returns how long that took.
func (w *world) waitFor(within time.Duration, want ...int) time.Duration {
	w.t.Helper()
	began := w.Now()
	for w.Now().Sub(began) < within {
		w.RunFor(10 * time.Millisecond)
		if slices.Equal(w.spread(), want) {
			w.checkErrors()
			return w.Now().Sub(began)
		}
	}
	w.t.Fatalf("after %v, the members own %v partitions, want %v", within, w.spread(), want)
	return 0
}

// checkErrors checks that a member that has joined shows no error of an earlier try.
func (w *world) checkErrors() {
	w.t.Helper()
	for _, m := range w.members {
		if v := m.view.Load(); v.State == group.Joined && v.LastErr != nil {
			w.t.Errorf("%v has joined, and shows the error %v", m.node, v.LastErr)
		}
	}
}

// checkStable checks that nothing moves any more: soon after the members have their shares, all leases stay where they are.
func (w *world) checkStable() {
	w.t.Helper()
	w.RunFor(lease)
	before := w.leases()
	w.RunFor(2 * lease)
	if after := w.leases(); !slices.Equal(before, after) {
		w.t.Errorf("the leases change without a reason from\n%v to\n%v", before, after)
	}
}

// leases returns the names and tokens of all leases but that of the join name, which a member that waits for another number of
// partitions takes again and again.
func (w *world) leases() (leases []backend.Lease) {
	for _, h := range w.model.Inspect(w.Now(), nil) {
		if h.Name != "g:join" {
			leases = append(leases, backend.Lease{Name: h.Name, Token: h.Token})
		}
	}
	return leases
}

func TestMembersJoinLeaveAndCrash(t *testing.T) {
	w := newWorld(t, 1)
	c := group.Config{Partitions: 16}
	for range 3 {
		w.join(c)
	}
	t.Logf("the start took %v", w.waitFor(2*lease, 5, 5, 6))
	w.moves = 0
	w.join(c)
	t.Logf("a new member has its share after %v", w.waitFor(3*time.Second, 4, 4, 4, 4))
	if w.moves != 4 {
		t.Errorf("%d partitions moved for a new member, want 4", w.moves)
	}
	w.moves = 0
	w.members[1].leave()
	t.Logf("the partitions of a member that leaves have moved after %v", w.waitFor(4*time.Second, 5, 5, 6))
	if w.moves != 4 {
		t.Errorf("%d partitions moved when a member left, want 4", w.moves)
	}
	w.moves = 0
	w.members[0].node.Crash()
	w.members[0].left = true
	t.Logf("the partitions of a member that crashed have moved after %v", w.waitFor(lease+4*time.Second, 8, 8))
	if w.moves > 6 {
		t.Errorf("%d partitions moved after a crash, want at most 6", w.moves)
	}
}

// There is no other member that could take the partitions.
func TestLastMemberLeavesAtOnce(t *testing.T) {
	w := newWorld(t, 1)
	m := w.join(group.Config{Partitions: 4})
	w.waitFor(lease, 4)
	m.leave()
	if w.RunFor(100 * time.Millisecond); !m.left {
		t.Errorf("the last member has %d partitions 100ms after it was asked to leave", m.owned())
	}
}

// A member that has lost its seat has no partitions that others could get ready for.
func TestLeaveWithoutASeat(t *testing.T) {
	w := newWorld(t, 1)
	a, b := w.join(group.Config{Partitions: 4}), w.join(group.Config{Partitions: 4})
	w.waitFor(2*lease, 2, 2)
	w.Network = func(arrivals []time.Duration, from, to *sim.Node, _ actor.Message) []time.Duration {
		if from == a.node || to == a.node {
			return arrivals
		}
		return append(arrivals, 0)
	}
	w.RunFor(2 * lease)
	if v := a.view.Load(); v.State != group.Joining || b.owned() != 4 {
		t.Fatalf("a member without a connection shows %+v, and the other one has %d partitions", v, b.owned())
	}
	a.leave()
	if w.RunFor(100 * time.Millisecond); !a.left {
		t.Errorf("100ms after it was asked to leave, the member shows %+v", a.view.Load())
	}
}

// A member leaves while another one reads the owners, which takes longer than the pause after a change.
func TestChangeDuringALook(t *testing.T) {
	for at := time.Duration(0); at < session.Defaults(lease).RenewInterval+3*time.Second; at += 250 * time.Millisecond {
		w := newWorld(t, 1)
		w.Network = func(arrivals []time.Duration, _, _ *sim.Node, msg actor.Message) []time.Duration {
			if _, ok := msg.(*backend.InspectAnswer); ok {
				return append(arrivals, 1500*time.Millisecond)
			}
			return append(arrivals, 0)
		}
		w.join(group.Config{Partitions: 4})
		leaves := w.join(group.Config{Partitions: 4})
		w.waitFor(2*lease, 2, 2)
		w.RunFor(at)
		leaves.leave()
		w.waitFor(5*time.Second, 4)
	}
}

func TestAbortStopsThePartitions(t *testing.T) {
	w := newWorld(t, 1)
	m := w.join(group.Config{Partitions: 4})
	w.waitFor(lease, 4)
	m.node.Stop(m.ref)
	if w.RunFor(time.Second); m.owned() > 0 {
		t.Errorf("the member has %d partitions after the actor of its group has ended", m.owned())
	}
}

// A member that has lost its session takes one seat again, whatever it did before.
func TestOneSeatAfterAPause(t *testing.T) {
	for pause := lease; pause < 2*lease; pause += 250 * time.Millisecond {
		w := newWorld(t, uint64(pause))
		w.Network = func(arrivals []time.Duration, _, _ *sim.Node, _ actor.Message) []time.Duration {
			return append(arrivals, 300*time.Millisecond)
		}
		a := w.join(group.Config{Partitions: 4})
		w.join(group.Config{Partitions: 4})
		w.waitFor(2*lease, 2, 2)
		a.node.Pause()
		w.RunFor(pause)
		a.node.Resume()
		w.RunFor(lease)
		seats := 0
		for _, h := range w.model.Inspect(w.Now(), nil) {
			if strings.Contains(h.Name, ":member:") {
				seats++
			}
		}
		if seats != 2 {
			t.Errorf("after a pause of %v, two members have %d seats", pause, seats)
		}
	}
}

func TestSizeOfAGroup(t *testing.T) {
	w := newWorld(t, 1)
	first := w.join(group.Config{Partitions: 4})
	w.waitFor(lease, 4)
	second := w.join(group.Config{Partitions: 8})
	waiting := w.join(group.Config{Partitions: 8, AwaitSize: true})
	w.RunFor(lease)
	var size *group.SizeError
	if v := second.view.Load(); v.State != group.Joining || !errors.As(v.Refusal, &size) || size.Mine != 8 || size.Size != 4 {
		t.Errorf("a member with a different number of partitions: %+v", v)
	}
	if v := waiting.view.Load(); v.State != group.Joining || !errors.As(v.LastErr, &size) || v.Refusal != nil {
		t.Errorf("a member that waits for the number of partitions: %+v", v)
	}
	first.leave()
	w.waitFor(2*lease, 4, 4)
}

func TestWeightAndLimit(t *testing.T) {
	w := newWorld(t, 1)
	w.join(group.Config{Partitions: 12})
	w.join(group.Config{Partitions: 12, Weight: 2})
	w.waitFor(2*lease, 4, 8)
	w.join(group.Config{Partitions: 12, Most: 1})
	w.waitFor(3*lease, 1, 4, 7)
	w.checkStable()
}

// Members with random weights and limits join, leave and crash, and messages are lost. Soon after that, each partition has an owner if the
// limits allow it, no member owns more than its limit, and nothing moves any more.
func TestRandomMembers(t *testing.T) {
	const partitions = 12
	for seed := range uint64(20) {
		w, r := newWorld(t, seed), rand.New(rand.NewPCG(seed, 0))
		faults := true
		w.Network = func(arrivals []time.Duration, _, _ *sim.Node, _ actor.Message) []time.Duration {
			if faults && r.IntN(10) == 0 {
				return arrivals
			}
			return append(arrivals, time.Millisecond)
		}
		var limits []int // of the members, 0 for none
		for range 8 {
			if i := r.IntN(len(w.members) + 2); i >= len(w.members) {
				limits = append(limits, r.IntN(4)*r.IntN(3))
				w.join(group.Config{Partitions: partitions, Weight: r.IntN(4), Most: limits[len(limits)-1]})
			} else if m := w.members[i]; !m.left && r.IntN(2) == 0 {
				m.leave()
			} else if !m.left {
				m.node.Crash()
				m.left = true
			}
			w.RunFor(time.Duration(r.Int64N(int64(lease))))
		}
		faults = false
		w.RunFor(4 * lease)
		w.checkStable()
		owned, most := 0, 0
		for i, m := range w.members {
			if m.left {
				continue
			}
			limit := cmp.Or(limits[i], partitions)
			if most += limit; m.owned() > limit {
				t.Errorf("seed %d: %v owns %d partitions, want at most %d", seed, m.node, m.owned(), limit)
			}
			owned += m.owned()
		}
		if want := min(most, partitions); owned != want {
			t.Errorf("seed %d: the members own %d partitions, want %d", seed, owned, want)
		}
		for _, m := range w.members {
			if !m.left {
				m.leave()
			}
		}
		w.RunFor(lease)
		if left := w.leases(); len(left) > 0 {
			t.Errorf("seed %d: all members have left, and the store has the leases %v", seed, left)
		}
		for _, m := range w.members {
			if v := m.view.Load(); !m.left || v.State == group.Left && len(v.Partitions) > 0 {
				t.Errorf("seed %d: %v should have left, and shows %+v", seed, m.node, v)
			}
		}
	}
}

// The other members see all seats of a member at once, so that it gets its share without delay.
func TestLargeWeight(t *testing.T) {
	w := newWorld(t, 1)
	w.join(group.Config{Partitions: 200})
	w.waitFor(2*lease, 200)
	w.join(group.Config{Partitions: 200, Weight: 99})
	w.waitFor(3*time.Second, 2, 198)
}

type viewPointer = atomic.Pointer[group.Snapshot]

// A member that finds no seats tells why, and joins when there are some.
func TestNoFreeSeat(t *testing.T) {
	w := newWorld(t, 1)
	first := w.join(group.Config{Partitions: 4, Weight: 999})
	w.waitFor(lease, 4)
	second := w.join(group.Config{Partitions: 4, Weight: 2})
	w.RunFor(lease)
	if v := second.view.Load(); v.State != group.Joining || v.LastErr == nil || !strings.Contains(v.LastErr.Error(), "no free seat") {
		t.Errorf("a member without a seat shows %+v", v)
	}
	first.leave()
	w.waitFor(2*lease, 4)
}

// A member that is cut to its limit shows its partitions in order, also if it has won a later one first.
func TestPartitionsAreInOrderAtTheLimit(t *testing.T) {
	w := newWorld(t, 1)
	first := w.join(group.Config{Partitions: 4, Most: 2})
	w.waitFor(lease, 2)
	m := w.join(group.Config{Partitions: 4, Most: 3})
	w.waitFor(lease, 2, 2)
	first.leave()
	w.waitFor(lease, 3)
	if got := m.view.Load().Partitions; !slices.Equal(got, []int{0, 2, 3}) {
		t.Errorf("the member shows the partitions %v", got)
	}
}

// A member with many seats comes and goes between two looks, so the first member does not read as
// far as the seat of the last one.
func TestMemberThatIsOverlookedTakesALowerSeat(t *testing.T) {
	w := newWorld(t, 1)
	w.join(group.Config{Partitions: 4})
	w.waitFor(lease, 4)
	heavy := w.join(group.Config{Partitions: 4, Weight: 50})
	w.RunFor(time.Millisecond)
	w.join(group.Config{Partitions: 4})
	w.RunFor(time.Millisecond)
	heavy.leave()
	w.waitFor(3*lease, 2, 2)
}

// Other releases read these leases. Only the seats have events.
func TestLeasesOfAMember(t *testing.T) {
	for most, flags := range map[int]string{0: "", 6: "", 5: "g:0.max g:0.max0 g:0.max2 ", 2: "g:0.max g:0.max1 "} {
		w := newWorld(t, 1)
		m := w.join(group.Config{Partitions: 6, Weight: 2, Most: most})
		w.RunFor(lease)
		var names []string
		for _, l := range w.leases() {
			if parsed, _ := group.ParseName(l.Name); parsed.Role != group.RolePartition {
				names = append(names, l.Name)
			}
		}
		slices.Sort(names)
		if got, want := strings.Join(names, " "), flags+"g:0.v2 g:member:0 g:member:1"; got != want {
			t.Errorf("with a limit of %d, the member holds %s, want %s", most, got, want)
		}
		m.leave()
		w.RunFor(lease)
		if got := strings.Join(m.events, " "); got != "+g:member:0 +g:member:1 -g:member:0 -g:member:1" {
			t.Errorf("the member has the events %s", got)
		}
	}
}

// An operator takes away one of the leases that the member has won together.
func TestMemberThatLosesAFlagOrASeatTakesAllAgain(t *testing.T) {
	for _, name := range []string{"g:0.v2", "g:member:1"} {
		w := newWorld(t, 1)
		m := w.join(group.Config{Partitions: 2, Weight: 2})
		w.waitFor(lease, 2)
		h := w.model.Inspect(w.Now(), []string{name})[0]
		w.store.Tell(&backend.ReleaseRequest{
			Call: backend.Call{ReplyTo: m.ref, Timeout: lease}, Session: h.Session, Leases: []backend.Lease{{Name: name, Token: h.Token}},
		})
		w.RunFor(lease)
		if again := w.model.Inspect(w.Now(), []string{name})[0]; again.Token <= h.Token || m.owned() != 2 {
			t.Errorf("the member has %d partitions, and %s is %+v", m.owned(), name, again)
		}
	}
}
