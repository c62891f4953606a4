package scheduleset

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/election"
	"github.com/simba-go/simba/internal/job/notestore"
	"github.com/simba-go/simba/internal/schedule"
	"github.com/simba-go/simba/observe"
	"github.com/simba-go/simba/session"
	"github.com/simba-go/simba/term"
)

const (
	interval = 5 * time.Second
	lease    = 15 * time.Second
)

// A ref is an actor that exists only by name.
type ref string

func (r ref) Tell(actor.Message) {}
func (r ref) String() string     { return string(r) }

// A recorder is the context of one actor. It records what that actor does, and the test plays all
// others. Unlike a transcript.Mailbox, it does not run the actors that this one spawns.
type recorder struct {
	t       *testing.T
	actor   actor.Behavior
	now     actor.Instant
	sent    []delivery
	timers  []*timer
	spawned []actor.Behavior
	events  []observe.Event
	stopped bool
}

type delivery struct {
	to  actor.Ref
	msg actor.Message // without the envelope of a request
}

type timer struct {
	due     actor.Instant
	msg     actor.Message
	stopped bool
}

func (t *timer) Stop() bool {
	wasPending := !t.stopped
	t.stopped = true
	return wasPending
}

func (s *recorder) Self() actor.Ref    { return ref("self") }
func (s *recorder) Now() actor.Instant { return s.now }
func (s *recorder) Stop()              { s.stopped = true }
func (s *recorder) Random(int64) int64 { return 0 }
func (s *recorder) Go(func(context.Context) actor.Message) {
	s.t.Error("the actor has started a goroutine")
}
func (s *recorder) Report(err error) { s.t.Errorf("reported: %v", err) }

func (s *recorder) Send(to actor.Ref, msg actor.Message) {
	if r, ok := msg.(*actor.Request); ok {
		msg = r.Message
	}
	s.sent = append(s.sent, delivery{to, msg})
}

func (s *recorder) After(d time.Duration, msg actor.Message) actor.Timer {
	t := &timer{due: s.now.Add(d), msg: msg}
	s.timers = append(s.timers, t)
	return t
}

func (s *recorder) Spawn(name string, b actor.Behavior) actor.Ref {
	s.spawned = append(s.spawned, b)
	return ref(name)
}

func (s *recorder) tell(msg actor.Message) { s.actor.Receive(s, msg) }
func (s *recorder) ask(msg actor.Message)  { s.tell(actor.NewRequest(msg, ref("caller"))) }

// fireNext advances the time to the next timer, and returns the wait.
func (s *recorder) fireNext() time.Duration {
	s.t.Helper()
	s.timers = slices.DeleteFunc(s.timers, func(t *timer) bool { return t.stopped })
	if len(s.timers) == 0 {
		s.t.Fatal("the actor has no timer")
	}
	next := slices.MinFunc(s.timers, func(a, b *timer) int { return int(min(max(a.due-b.due, -1), 1)) })
	wait := max(next.due.Sub(s.now), 0)
	next.stopped = true
	s.now = s.now.Add(wait)
	s.tell(next.msg)
	return wait
}

// take removes the messages of the type M from the record, and returns them with their receivers.
func take[M any](s *recorder) (messages []M, receivers []string) {
	s.sent = slices.DeleteFunc(s.sent, func(d delivery) bool {
		m, ok := d.msg.(M)
		if ok {
			messages = append(messages, m)
			receivers = append(receivers, d.to.String())
		}
		return ok
	})
	return messages, receivers
}

// wantSent fails unless exactly these actors have received a message of the type M since the last look.
func wantSent[M any](s *recorder, want ...string) []M {
	s.t.Helper()
	messages, got := take[M](s)
	if !slices.Equal(got, want) {
		s.t.Fatalf("%T went to %q, want %q", *new(M), got, want)
	}
	return messages
}

func (s *recorder) config() Config {
	view := new(atomic.Pointer[session.Snapshot])
	view.Store(&session.Snapshot{Session: "me", State: session.Live, Granted: lease, ExtendedNotes: true})
	return Config{
		Name:    "set",
		Env:     notestore.Env{Session: ref("session"), Timeout: interval},
		Store:   ref("store"),
		Session: view,
		Wall:    func() schedule.Moment { return schedule.Moment(s.now) },
		Log:     func(e observe.Event) { s.events = append(s.events, e) },
	}
}

func (s *recorder) newTerm() *term.Term {
	return term.New("seat", "me", 1, term.NewDeadline(s, actor.MaxInstant))
}

// A version is an entry whose schedule leads, and waits an hour for its next tick.
type version struct {
	plan   *schedule.Plan
	starts int
	job    Job
}

func newVersion(t *testing.T, o schedule.Options) *version {
	plan, err := schedule.NewPlan("job", schedule.Rate(time.Hour), o)
	if err != nil {
		t.Fatal(err)
	}
	return &version{plan: plan}
}

func (v *version) Plan() *schedule.Plan { return v.plan }

func (v *version) Start(name string, _ actor.Ref) (Job, bool) {
	v.starts++
	v.job = Job{
		Election: ref(name),
		Schedule: ref(name),
		Plan:     v.plan,
		Status:   new(atomic.Pointer[election.Snapshot]),
		View:     new(atomic.Pointer[schedule.Snapshot]),
		Progress: new(atomic.Pointer[schedule.Progress]),
	}
	v.job.Status.Store(&election.Snapshot{Status: election.Leader})
	v.job.View.Store(&schedule.Snapshot{Next: actor.Instant(time.Hour)})
	v.job.Progress.Store(&schedule.Progress{Settled: true})
	return v.job, true
}

// A fixture is a set whose censuses and retirements the test answers.
type fixture struct {
	*recorder
	Config
	versions []*version

	holders   []string       // of j0, j1 and so on, as surveys find them
	newcomers map[int]string // the sessions that replace peers
	surveys   int
	surveyErr error
}

// newSet returns a set with the jobs j0, j1 and so on, whose first census is under way.
func newSet(t *testing.T, jobs int) *fixture {
	f := &fixture{recorder: &recorder{t: t, now: 1}}
	f.Config = f.config()
	f.actor = New(f.Config)
	for range jobs {
		f.versions = append(f.versions, newVersion(t, schedule.Options{}))
	}
	f.ask(f.list())
	return f
}

func (f *fixture) list() Update {
	list := Update{}
	for i, v := range f.versions {
		list[fmt.Sprint("j", i)] = v
	}
	return list
}

// step removes the only actor that the set has started since the last look, and returns it.
func step[B actor.Behavior](s *recorder) (b B, ok bool) {
	if len(s.spawned) != 1 {
		return b, false
	}
	if b, ok = s.spawned[0].(B); ok {
		s.spawned = nil
	}
	return b, ok
}

// count answers the census. The process gets a seat if it wants one, after those of its peers.
func (f *fixture) count(peers int) *census {
	f.t.Helper()
	c, ok := step[*census](f.recorder)
	if !ok {
		f.t.Fatalf("the set has started %v, want a census", f.spawned)
	}
	var result counted
	for i := range peers {
		result.members = append(result.members, cmp.Or(f.newcomers[i], fmt.Sprint("peer", i)))
	}
	if !c.onlyReads {
		result.members = append(result.members, "me")
		result.seat = seat{lock: ref("seat"), term: f.newTerm(), number: peers}
	}
	f.tell(result)
	if v, ok := step[*survey](f.recorder); ok {
		f.answerSurvey(v)
	}
	return c
}

func (f *fixture) answerSurvey(v *survey) {
	f.surveys++
	result := surveyed{err: f.surveyErr}
	for i, holder := range f.holders {
		if name := fmt.Sprint("j", i); slices.Contains(v.unread, name) {
			result.holders = append(result.holders, backend.Holder{Name: name, Held: true, Session: holder, Token: uint64(i + 1)})
		}
	}
	f.tell(result)
}

// round completes the current round, begins the next one, and returns the jobs that were offered.
func (f *fixture) round(peers int) (offered []string) {
	f.t.Helper()
	f.count(peers)
	if r, ok := step[*retirement](f.recorder); ok {
		f.tell(retired{open: r.open, scanned: true})
	}
	for len(f.spawned) == 0 {
		f.fireNext()
	}
	_, offered = take[election.StepDown](f.recorder)
	return offered
}
