package swarm

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/election"
	"github.com/simba-go/simba/internal/job"
	"github.com/simba-go/simba/internal/schedule"
	"github.com/simba-go/simba/observe"
	"github.com/simba-go/simba/sim"
	"github.com/simba-go/simba/term"
)

// jobs is the state of a simulation of Once, checkpoints and a schedule with retries.
type jobs struct {
	keys        []*work
	ticks       map[schedule.Moment]*work
	lastTick    schedule.Moment            // of the last run
	checkpoints map[string]*sim.Checkpoint // by position(token, 0) and name
	confirmed   map[string]string          // the newest confirmed checkpoint of each name
	saves       int
}

// work is a key or a tick.
type work struct {
	key                 string
	keep                time.Duration // with which most callers ask for the key, or 0
	ranPlain            bool          // a call without keep has run the key, so its record may be permanent
	keyName, bucketName string
	skipped             int // earlier ticks that a tick makes up for
	runs                int
	succeeded           bool // a run has returned nil, or will
	recorded            bool // the store has a note of that
	wasListed           bool // its bucket has listed the key, which is final because no bucket fills up
}

const (
	retriedName  = "a" // has the schedule with retries
	onceName     = "invoice"
	tickInterval = 2 * time.Second
	maxJobRun    = time.Second
)

// drawJobs may make this a simulation of jobs. Their guarantees assume that the store keeps its data
// and its leases.
func (s *Simulation) drawJobs() {
	if f := s.faults; f.dataLosses || f.otherServers || f.clockJumps || !slices.Equal(s.names, []string{retriedName, "b"}) || !s.OneIn("jobs", 3) {
		return
	}
	s.jobs = &jobs{ticks: map[schedule.Moment]*work{}, checkpoints: map[string]*sim.Checkpoint{}, confirmed: map[string]string{}}
	for i := 0; len(s.jobs.keys) < 4; i++ {
		if key := fmt.Sprint(i); i == 1 || job.BucketName(onceName, key) == job.BucketName(onceName, "0") {
			s.jobs.keys = append(s.jobs.keys, &work{key: key, keyName: job.KeyName(onceName, key), bucketName: job.BucketName(onceName, key)}) // three share a bucket
		}
	}
	if s.StoreFaults.BasicNotes = s.OneIn("basic notes", 4); !s.StoreFaults.BasicNotes {
		s.jobs.keys[1].keep, s.jobs.keys[2].keep = time.Hour, s.drawDuration("time to keep a key", lease)+job.MinKeep
	}
	s.OnSend(func(_, _ actor.Ref, msg actor.Message) {
		switch m := msg.(type) {
		case *backend.NoteAnswer, *backend.WriteNotesAnswer, *backend.ReleaseAnswer, *backend.ReadNotesAnswer, *backend.AcquireAnswer:
			for _, w := range s.jobs.keys {
				if w.wasListed && !s.isListed(w) {
					s.Violate(sim.SuccessIsFinal, "the bucket of %q has dropped it, although it is not full", w.key)
				}
				w.wasListed = s.isListed(w)
				w.recorded = w.recorded || w.wasListed || s.isKept(w) || s.Monitor.HadLifetime(w.keyName)
			}
		case *backend.ReleaseRequest:
			s.checkLifetimes(m.Notes)
		}
	})
	s.OnDeliver(s.onRunRecord)
}

func (s *Simulation) isListed(w *work) bool { return job.ListsKey(s.Monitor.Note(w.bucketName), w.key) }

func (s *Simulation) isKept(w *work) bool {
	_, kept := job.ParseCompletion(s.Monitor.Note(w.keyName))
	return kept
}

// checkLifetimes checks that each key is recorded for the time that its caller has asked for.
func (s *Simulation) checkLifetimes(writes []backend.NoteWrite) {
	for _, write := range writes {
		for _, w := range s.jobs.keys {
			isAskedFor := write.Lifetime == w.keep || write.Lifetime == 0 && w.ranPlain
			if write.Lease.Name == w.keyName && !write.Delete && !isAskedFor {
				s.Violate(sim.KeptForItsTime, "key %q is recorded for %v, want %v", w.key, write.Lifetime, w.keep)
			}
		}
	}
}

// onRunRecord follows the records that the store has confirmed to the schedule with retries.
func (s *Simulation) onRunRecord(to actor.Ref, msg actor.Message) {
	var r schedule.Record
	a, ok := msg.(*backend.NoteAnswer)
	isConfirmed := ok && a.Err == nil && a.Held && strings.HasSuffix(to.String(), "schedule "+retriedName)
	if !isConfirmed || json.Unmarshal([]byte(a.Note.Text), &r) != nil {
		return
	}
	w := s.jobs.tick(r.Tick)
	w.skipped, w.recorded = r.Skipped, w.recorded || r.Unfinished == 0
}

func (j *jobs) tick(m schedule.Moment) *work {
	if j.ticks[m] == nil {
		j.ticks[m] = &work{key: fmt.Sprint("tick ", m)}
	}
	return j.ticks[m]
}

// drawJobCode draws a task that uses its checkpoint. The second name is a durable schedule in some
// processes only, so that its checkpoint has to move.
func (s *Simulation) drawJobCode(cl *sim.Client, name string) sim.UserCode {
	code := sim.UserCode{AfterReturn: election.PolicyStepDown, AfterFailure: election.PolicyRestart, Task: func(t *term.Term) sim.TaskRun {
		s.useCheckpoint(cl, t)
		return s.drawWatchdog(s.drawJobRun())
	}}
	options := schedule.Options{Durable: true}
	if name == retriedName {
		options.Attempts, options.Backoff = 1000, 50*time.Millisecond
	} else if !s.OneIn("durable", 4) {
		return code
	}
	if s.yes("drain") {
		options.Drain = time.Millisecond + s.upTo("time to drain", maxJobRun)
	}
	var err error
	if code.Plan, err = schedule.NewPlan(name, schedule.Rate(tickInterval), options); err != nil {
		panic(err)
	}
	return code
}

func (s *Simulation) drawJobRun() sim.TaskRun {
	if s.recovering {
		return sim.TaskRun{Duration: maxJobRun, Cleanup: cleanup}
	}
	run := sim.TaskRun{Duration: s.drawDuration("task duration", maxJobRun), Cleanup: s.upTo("task cleanup", maxCleanup)}
	if s.yes("task fails") {
		run.Err = errTask
	}
	return run
}

// position returns a checkpoint that sorts after those of earlier terms and saves.
func position(token uint64, save int) string { return fmt.Sprintf("%020d/%06d", token, save) }

// useCheckpoint loads and saves a few times. The first save of a term may come before any load.
func (s *Simulation) useCheckpoint(cl *sim.Client, t *term.Term) {
	if !t.Valid() {
		return
	}
	j, name := s.jobs, t.Name()
	id := position(t.Token(), 0) + name
	if j.checkpoints[id] == nil {
		j.checkpoints[id] = cl.Checkpoint(t)
	}
	for range 2 {
		if s.yes("save") {
			j.saves++
			value := position(t.Token(), j.saves)
			j.checkpoints[id].Save(value, func() { j.confirmed[name] = max(j.confirmed[name], value) })
			continue
		}
		least := j.confirmed[name]
		j.checkpoints[id].Load(func(value string) {
			if value < least {
				s.Violate(sim.FreshCheckpoint, "%s loads the checkpoint %q of %q after %q was confirmed", cl, value, name, least)
			}
		})
	}
}

// jobSink returns the receiver of a process's events.
func (s *Simulation) jobSink(cl *sim.Client) observe.Sink {
	var running *work
	return func(event observe.Event) {
		switch e := event.(type) {
		case observe.Revoked:
			if c := s.jobs.checkpoints[position(e.Token, 0)+e.Name]; c != nil {
				c.Close()
			}
		case observe.RunStarted:
			if e.Name == retriedName {
				running = s.startTick(cl, schedule.Moment(e.Tick))
			}
		case observe.RunEnded:
			if e.Name == retriedName && e.Err == nil {
				running.succeeded = true
			}
		}
	}
}

// startTick checks that a run repeats the last tick, or follows its success without a gap.
func (s *Simulation) startTick(cl *sim.Client, tick schedule.Moment) *work {
	j := s.jobs
	w, last := j.tick(tick), j.tick(j.lastTick)
	s.startWork(cl, w)
	follows := tick == j.lastTick+schedule.Moment(w.skipped+1)*schedule.Moment(tickInterval)
	if j.lastTick != 0 && w != last && !(last.succeeded && follows) {
		s.Violate(sim.WorkFinishes, "%s runs %+v after %+v, so a tick has no successful run", cl, *w, *last)
	}
	j.lastTick = tick
	return w
}

func (s *Simulation) startWork(cl *sim.Client, w *work) {
	if w.runs++; w.recorded {
		s.Violate(sim.SuccessIsFinal, "%s runs %q after its success was recorded", cl, w.key)
	}
}

// useKeys makes some clients call Once with the same key.
func (s *Simulation) useKeys() {
	if s.jobs == nil || !s.OneIn("once", 3) {
		return
	}
	w := s.jobs.keys[s.Choose("key", int64(len(s.jobs.keys)))]
	for _, cl := range s.Clients {
		switch {
		case cl.Elections == nil || cl.Closing() || !s.yes("calls once"):
		case w.keep > 0 && s.OneIn("forgets the key", 5):
			cl.DeleteNote(w.keyName)
		default:
			s.callOnce(cl, w)
		}
	}
}

func (s *Simulation) callOnce(cl *sim.Client, w *work) *sim.Reply {
	keep := w.keep
	if v := cl.Snapshot(); v == nil || !v.ExtendedNotes || keep > 0 && !s.recovering && s.OneIn("plain call of a kept key", 8) {
		keep = 0
	}
	reply := cl.OnceKept(onceName, w.key, keep, func(*term.Term) sim.TaskRun {
		switch {
		case w.wasListed, w.keep == 0 && w.recorded:
			s.Violate(sim.SuccessIsFinal, "%s runs %q after its success was recorded", cl, w.key)
		case s.isKept(w):
			s.Violate(sim.KeptForItsTime, "%s runs %q while the store keeps its success", cl, w.key)
		}
		run := s.drawJobRun()
		w.succeeded = w.succeeded || run.Err == nil
		w.ranPlain = w.ranPlain || keep == 0
		return run
	})
	reply.Then(func(actor.Message) {
		if reply.Err() == nil && !(w.succeeded && w.recorded) {
			s.Violate(sim.NoFalseSuccess, "Once on %s returns nil for %+v", cl, *w)
		}
	})
	return reply
}

// checkKeysFinish makes all clients ask for each key at the same time.
func (s *Simulation) checkKeysFinish() {
	s.RunFor(maxMessageDelay + lease) // until the effects of earlier faults have appeared
	for _, w := range s.jobs.keys {
		var replies []*sim.Reply
		for _, cl := range s.Clients {
			replies = append(replies, s.callOnce(cl, w))
		}
		for _, r := range replies {
			if !s.within(4*lease, func() bool { return r.Done() && r.Err() == nil }, sim.WorkFinishes, "Once of key %q does not succeed without faults", w.key) {
				return
			}
		}
	}
	s.checkGoneNotesLeave()
}

// checkGoneNotesLeave checks that a client that completes a kept key sweeps within a minute.
func (s *Simulation) checkGoneNotesLeave() {
	w := s.jobs.keys[2]
	if w.keep == 0 || s.StoreData() != sim.StoreData(s.Model) || !s.OneIn("waits for a sweep", 4) {
		return
	}
	s.Clients[0].OnceKept(onceName, "last", time.Hour, func(*term.Term) sim.TaskRun { return sim.TaskRun{} })
	isSweptOrPermanent := func() bool {
		entry := s.Model.ReadNotes(s.Store.Now(), []string{w.keyName})[0]
		isPermanent := w.ranPlain && entry.Note.Text != "" && entry.Remaining == 0
		return entry.Note.Version == 0 || isPermanent
	}
	s.within(time.Minute+2*lease, isSweptOrPermanent, sim.GoneStaysGone, "the expired record of key %q stays in the store", w.key)
}

// checkTicksFinish waits for a new tick, which shows that all earlier ones are finished. A handover
// during its run must record the success.
func (s *Simulation) checkTicksFinish() {
	j := s.jobs
	awaitNewTick := func() bool {
		last := j.lastTick
		return s.within(maxRunDelay, func() bool { return j.lastTick > last }, sim.WorkFinishes, "no tick follows tick %d", last)
	}
	if !awaitNewTick() {
		return
	}
	w := j.tick(j.lastTick)
	s.Leader(retriedName).Elections[retriedName].StepDown(0)
	if awaitNewTick() && w.runs > 1 {
		s.Violate(sim.SuccessIsFinal, "%s has succeeded in a handover without faults, and runs again", w.key)
	}
	for _, cl := range s.Clients {
		cl.Sink = nil // later checks replace the sinks one by one, which would hide some runs
	}
}
