package simba

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/election"
	"github.com/simba-go/simba/internal/eventlog"
	"github.com/simba-go/simba/internal/job"
	"github.com/simba-go/simba/observe"
	"github.com/simba-go/simba/schedule"
)

// ScheduleEntry is one schedule in the list of a [ScheduleSet].
type ScheduleEntry struct {
	// Name identifies the entry in its set. The job is named SET.NAME, which must pass [CheckName].
	Name string
	// When is a [Cron] or a [Rate]. [Every] is refused, because it cannot be durable.
	When When
	// Options are those of [Client.Schedule]. [Durable] is always added.
	Options []ScheduleOption
	// Func runs at each tick.
	Func TaskFunc
}

// FieldName is the name of a [ScheduleEntry], in a [ScheduleError].
const FieldName ScheduleField = "name"

// ScheduleSet runs a list of schedules that changes while the program runs, such as one for each
// customer. Processes that use the same name for their sets share the schedules evenly. All
// methods are safe for concurrent use.
type ScheduleSet struct {
	client *Client
	name   string
	active context.Context // done once the set or its client stops
	cancel context.CancelFunc
	work   sync.WaitGroup // the goroutines that maintain the set and wait for its schedules
	done   chan struct{}

	mu       sync.Mutex
	started  bool                    // Update was called
	wanted   map[string]*setVersion  // the last valid version of each entry, by job name
	running  map[string]*setSchedule // the schedules that have not ended, by job name
	refused  map[string]string       // the errors of the invalid entries in the last list
	unlisted map[string]struct{}     // jobs that may need to be marked as removed; see retire
}

// setSettings are the parts of an entry that a running schedule cannot change.
type setSettings struct {
	when    When
	options scheduleOptions
}

// setVersion is a valid entry. An edit of its settings makes a new version.
type setVersion struct {
	setSettings
	plan *schedule.Plan
	fn   atomic.Pointer[TaskFunc]
}

func (v *setVersion) run(ctx context.Context, t *Term) error { return (*v.fn.Load())(ctx, t) }

// setSchedule is the schedule that runs one version. A job has at most one in each set.
type setSchedule struct {
	*Schedule
	version *setVersion
	ending  bool // it stops after its current run
	offers  offers
}

// ScheduleSet returns an empty set of schedules; [ScheduleSet.Update] fills it. All processes that
// use this name must arrive at the same list, because the set marks the jobs that no live process
// lists as removed.
//
// The error is a [*NameError], a [*ScheduleError] if the store keeps no notes, or [ErrClosed].
func (c *Client) ScheduleSet(name string) (*ScheduleSet, error) {
	if err := CheckName(name); err != nil {
		return nil, err
	}
	if c.life.Closing.Err() != nil {
		return nil, ErrClosed
	}
	if !c.storeKeepsNotes() {
		const problem = "this store cannot keep notes, which a set of schedules needs; use a different store"
		return nil, &ScheduleError{Name: name, Field: FieldDurable, Problem: problem}
	}
	s := &ScheduleSet{
		client: c, name: name, done: make(chan struct{}),
		running: make(map[string]*setSchedule), unlisted: make(map[string]struct{}),
	}
	s.active, s.cancel = context.WithCancel(c.life.Closing)
	context.AfterFunc(s.active, s.awaitEnd)
	return s, nil
}

// Name returns the name of the set.
func (s *ScheduleSet) Name() string { return s.name }

// Update starts, edits and stops schedules so that they match entries, which is the whole list. It
// does not wait for the store, and an unchanged list causes no call to it.
//
// An entry with the same times and options is not touched, but its next run uses the new Func. If
// an entry is edited or removed during a run, that run finishes first, without a time limit. While
// processes have different lists, the version of the job's leader applies.
//
// An invalid entry does not affect the others, and its last valid version continues. The error
// holds a [*ScheduleError] for each problem, and the log has each new one. After Stop, the error is
// a [*StoppedError], and after Close it is [ErrClosed].
func (s *ScheduleSet) Update(entries []ScheduleEntry) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case s.client.life.Closing.Err() != nil:
		return ErrClosed
	case s.active.Err() != nil:
		return &StoppedError{Name: s.name}
	}
	before := s.wanted
	err := s.read(entries)
	for _, name := range slices.Sorted(maps.Keys(before)) {
		if _, listed := s.wanted[name]; !listed && CheckName(name) == nil {
			s.unlisted[name] = struct{}{}
			s.match(name)
		}
	}
	for _, e := range entries {
		name := s.jobName(e)
		delete(s.unlisted, name)
		s.match(name)
	}
	if !s.started {
		s.started = true
		s.work.Go(s.maintain)
	}
	return err
}

func (s *ScheduleSet) jobName(e ScheduleEntry) string { return job.InSet(s.name, e.Name) }

// read replaces s.wanted and s.refused. An entry that never had a valid version is wanted as nil,
// so that its job is not taken for a removed one. The caller holds s.mu.
func (s *ScheduleSet) read(entries []ScheduleEntry) error {
	wanted, refused := make(map[string]*setVersion, len(entries)), make(map[string]string)
	var problems []error
	for _, e := range entries {
		name := s.jobName(e)
		var err error
		if _, twice := wanted[name]; twice {
			err = &ScheduleError{Name: name, Field: FieldName, Problem: "the list has it twice; the first entry applies"}
		} else {
			wanted[name], err = s.version(name, e)
		}
		if err == nil {
			continue
		}
		problems = append(problems, err)
		refused[name] = err.Error()
		if s.refused[name] != refused[name] {
			s.log(eventlog.EntryRefused{Name: name, Err: err})
		}
	}
	s.wanted, s.refused = wanted, refused
	return joinErrors(problems...)
}

// version returns the version for an entry. That is the previous one, or nil, if the settings are
// the same or the entry is invalid. The caller holds s.mu.
func (s *ScheduleSet) version(name string, e ScheduleEntry) (*setVersion, error) {
	previous := s.wanted[name]
	options, optionsErr := applyScheduleOptions(name, e.Options)
	options.Durable, options.Set = true, s.name
	next := &setVersion{setSettings: setSettings{e.When, options}}
	var planErr error
	if previous != nil && previous.setSettings == next.setSettings {
		next = previous
	} else {
		next.plan, planErr = schedule.NewPlan(name, schedule.When(e.When), options)
	}
	if err := joinErrors(checkEntryName(name, e), optionsErr, planErr, checkScheduleFunc(name, e.Func)); err != nil {
		return previous, err
	}
	if s.started && next != previous {
		next.plan.EditedAt = previous.editedAt(e.When)
	}
	next.fn.Store(&e.Func)
	return next, nil
}

// editedAt returns since when the times of the version that replaces v have been wanted. v is nil
// if the entry was missing from the last list.
func (v *setVersion) editedAt(when When) schedule.Moment {
	if v != nil && when == v.when {
		return v.plan.EditedAt
	}
	return schedule.WallClock()
}

func checkEntryName(name string, e ScheduleEntry) error {
	if e.Name == "" {
		return &ScheduleError{Name: name, Field: FieldName, Problem: "the entry has none"}
	}
	if err := CheckName(name); err != nil {
		return &ScheduleError{Name: name, Field: FieldName, Problem: err.Error()}
	}
	return nil
}

// match takes the next step towards the wanted version of a job. The caller holds s.mu.
func (s *ScheduleSet) match(name string) {
	current, wanted := s.running[name], s.wanted[name]
	switch {
	case current == nil && wanted != nil:
		s.start(name, wanted)
	case current != nil && current.version != wanted && !current.ending:
		current.ending = true
		current.tell(election.Stop{Finish: true})
	}
}

// start starts the schedule of a version. When it has ended, the next version starts.
func (s *ScheduleSet) start(name string, v *setVersion) {
	started, err := s.client.startSchedule(name, v.plan, v.run)
	if err != nil {
		return // the client is closing
	}
	s.running[name] = &setSchedule{Schedule: started, version: v}
	s.work.Go(func() {
		<-started.Done()
		s.mu.Lock()
		defer s.mu.Unlock()
		requested := s.running[name].ending
		delete(s.running, name)
		// After a panic of the engine, the next Update starts the schedule again.
		if requested && s.active.Err() == nil {
			s.match(name)
		}
	})
}

// tell sends the election a request, and does not wait for the answer.
func (s *setSchedule) tell(request actor.Message) {
	s.election.ref.Tell(actor.NewRequest(request, discardReply{}))
}

// Stop ends all schedules of this process like [Schedule.Stop], and the other processes continue
// them. It does not remove the jobs. [Client.Close] also stops the set.
func (s *ScheduleSet) Stop(ctx context.Context) error {
	s.mu.Lock()
	s.cancel()
	var drain time.Duration
	for _, name := range slices.Sorted(maps.Keys(s.running)) {
		e := s.running[name].election
		drain = max(drain, e.drain)
		e.requestStop()
	}
	s.mu.Unlock()
	if s.client.callers.InCallback(ctx) {
		return nil
	}
	if _, ok := await(ctx, s.done, drain+s.client.params.RenewInterval); !ok {
		return inProgress(ctx, fmt.Sprintf("stopping the set %q", s.name))
	}
	return nil
}

// Done returns a channel that is closed once the set has stopped and its last run has returned.
func (s *ScheduleSet) Done() <-chan struct{} { return s.done }

// awaitEnd closes s.done when the goroutines of a stopped set have ended.
func (s *ScheduleSet) awaitEnd() {
	s.mu.Lock()
	s.wanted = nil // under the mutex, so that an Update which is under way has started all its work
	s.mu.Unlock()
	s.work.Wait()
	close(s.done)
}

func (s *ScheduleSet) log(event observe.Event) {
	s.client.events.Log(&eventlog.AboutClient, event)
}
