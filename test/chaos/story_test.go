package main

import (
	"errors"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/simba-go/simba/internal/testkit/servers"
	"github.com/simba-go/simba/internal/testkit/testtier"
	"github.com/simba-go/simba/schedule/jobs"
	"github.com/simba-go/simba/test/chaos/deployment"
)

var (
	storyAll      = flag.Bool("story.all", false, "run all rows of TestStory, and not only those with the most risk")
	storyParallel = flag.Int("story.parallel", min(6*runtime.NumCPU(), 24), "how many rows of TestStory run at a time")
)

// TestStory lets jobs and a lock live through an event on their store. README.md explains it.
func TestStory(t *testing.T) {
	testtier.Alone(t)
	program := filepath.Join(t.TempDir(), "simba")
	if out, err := exec.Command("go", "-C", "../..", "build", "-buildvcs=false", "-o", program, "./cmd/simba").CombinedOutput(); err != nil {
		t.Fatalf("building the command: %v: %s", err, out)
	}
	table := readPromises(t)
	// The rows mostly wait, so more of them run than t.Parallel would allow.
	places := make(chan struct{}, max(*storyParallel, 1))
	var running sync.WaitGroup
	for _, row := range storyRows() {
		if !*storyAll && !slices.Contains(riskyRows, row.String()) {
			continue
		}
		places <- struct{}{}
		running.Go(func() {
			defer func() { <-places }()
			t.Run(row.String(), func(t *testing.T) { playRow(t, row, table.of(row), program) })
		})
	}
	running.Wait()
}

// errOutOfOrder means that the machine was too slow for the order of the tick and the event.
var errOutOfOrder = errors.New("the tick came too early for this row")

func playRow(t *testing.T, row storyRow, p promise, program string) {
	const slowest = 4
	for pace := 1; ; pace *= 2 {
		s := &story{T: t, row: row, promise: p, program: program, dir: t.TempDir()}
		err := s.play(pace)
		if !errors.Is(err, errOutOfOrder) || pace == slowest || t.Failed() {
			must(t, err)
			return
		}
		t.Logf("beginning again with longer pauses: %v", err)
	}
}

// story is the state of a row.
type story struct {
	*testing.T
	row     storyRow
	promise promise
	program string // the command simba
	dir     string // of the journals, the runs and the crontabs

	d         *deployment.Deployment
	tick      time.Time
	replicas  []*storyReplica // those that run
	connected int             // counts the replicas
	dying     sync.WaitGroup  // the goroutines of killed replicas
	log       output
	facts     storyFacts
}

// startingServers has a place for each row that may start its servers, which needs the processors.
var startingServers = make(chan struct{}, runtime.NumCPU())

// play runs the row, and reports the judge's verdict to the test. pace stretches the time until the
// tick.
func (s *story) play(pace int) (err error) {
	startingServers <- struct{}{}
	s.d, err = deployment.StartWithDefaults(s.Context(), s.row.topology())
	<-startingServers
	servers.Check(s, err)
	defer func() {
		s.endReplicas((*storyReplica).kill)
		s.dying.Wait()
		if err = errors.Join(err, s.d.Stop()); s.Failed() || err != nil && !errors.Is(err, errOutOfOrder) {
			s.Logf("the replicas logged:\n%s", s.log.String())
		}
	}()
	must(s, os.WriteFile(s.runsPath(), nil, 0o600))
	s.facts.waits = make(map[string]time.Duration)
	s.tick = rareTick(time.Now().Add(time.Duration(pace) * s.timeUntilTick()))
	s.note("the tick is due at %s", s.tick.Format(time.TimeOnly))

	s.startReplicas()
	if s.row.replicas == longLease {
		defer s.holdLongLease()()
	}
	if err := s.awaitJobs("the jobs have begun", func(j jobs.Job) bool { return s.isLed(j) && !j.Next.IsZero() }); err != nil {
		return err
	}
	if s.row.tick != tickAfter {
		time.Sleep(time.Until(s.tick) - 15*time.Second) // Sentinel promotes no replica that lags by 30 s
	}
	steps := deployment.Steps{Exposed: s.beforeOutage, Lease: storyLease}
	if s.row.tick == tickDuring || s.row.tick.isWaiting() {
		steps.Down = s.duringOutage
	}
	if err := s.row.event.outage(s.d, s.Context(), steps); err != nil {
		return err
	}
	s.note("the store serves again")
	if err := s.afterOutage(); err != nil {
		// The rules that do not depend on the tick apply in any case.
		s.observe()
		s.report(errors.Join(check(s.facts.terms), judgeGrants(s.row, s.promise, s.facts)))
		return err
	}
	s.awaitOutcome()
	s.report(judgeStory(s.row, s.promise, s.facts))
	s.Logf("waits for grants: %v", s.facts.waits)
	return nil
}

func (s *story) report(verdict error) {
	if verdict != nil {
		s.Errorf("verdict:\n%v", verdict)
	}
}

// note adds a step of the story to the replicas' log.
func (s *story) note(format string, args ...any) {
	fmt.Fprintf(&s.log, "%s story: %s\n", time.Now().Format("15:04:05.000"), fmt.Sprintf(format, args...))
}

// timeUntilTick returns the time that the steps before the tick need.
func (s *story) timeUntilTick() time.Duration {
	const beginning, shutdown, outage = 5 * time.Second, 4 * time.Second, 7 * time.Second
	switch {
	case s.row.tick == tickBefore, s.row.tick.isWaiting():
		return beginning
	case s.row.tick == tickDuring:
		return beginning + shutdown
	case s.row.event.restores || s.row.event.promotes && s.row.event.sudden:
		return beginning + storyLease + outage + storyLease // clients are kept away, or the failure must be noticed
	}
	return beginning + outage + storyLease
}

// aheadOfTick returns errOutOfOrder unless the tick is at least d away.
func (s *story) aheadOfTick(d time.Duration, step string) error {
	if left := time.Until(s.tick); left < d {
		return fmt.Errorf("%w: %s %v too late", errOutOfOrder, step, (d - left).Round(time.Millisecond))
	}
	return nil
}

// beforeOutage makes the writes that the event may lose: a grant of the lock, and perhaps the
// tick's records.
func (s *story) beforeOutage() error {
	if s.row.tick == tickForPermit {
		// The outage ends this permit, like all other terms.
		if _, err := s.replicas[0].client.Semaphore(storyLimit, 1).Acquire(s.replicas[0].ctx); err != nil {
			return err
		}
	}
	if err := s.aheadOfTick(200*time.Millisecond, "the event was prepared"); err != nil {
		return err
	}
	if s.row.tick == tickBefore {
		time.Sleep(time.Until(s.tick))
		if err := s.awaitJobs("the tick has run", func(j jobs.Job) bool { return !j.LastSuccess.IsZero() }); err != nil {
			return err
		}
	}
	s.contend()
	if _, ok := s.awaitTerm(func(t term) bool { return t.name == storyLock }); !ok {
		return errors.New("no replica gets the lock before the event")
	}
	if s.row.tick.isWaiting() {
		time.Sleep(time.Until(s.tick) + time.Second)
	}
	switch {
	case s.row.replicas != newReplicas:
	case s.row.event.sudden:
		s.endReplicas((*storyReplica).kill)
	default:
		s.endReplicas((*storyReplica).stop)
	}
	s.note("the event begins")
	return nil
}

// duringOutage lets the tick pass, and all terms end.
func (s *story) duringOutage() error {
	s.note("the store is down")
	if !s.row.tick.isWaiting() {
		if err := s.aheadOfTick(2*time.Second, "the store was down"); err != nil {
			return err
		}
	}
	time.Sleep(max(time.Until(s.tick), storyLease) + time.Second)
	s.facts.earlyRuns = s.readRuns()
	return nil
}

// afterOutage starts new replicas if the row has them, and measures the time until grants resume.
func (s *story) afterOutage() error {
	if s.row.replicas == newReplicas {
		if err := s.beforeNewReplicas(); err != nil {
			return err
		}
	}
	since := now()
	if s.row.replicas == newReplicas {
		s.note("new replicas start")
		s.startReplicas()
		s.contend()
	}
	s.timeGrants(since)
	var err error
	if s.row.tick == tickAfter && s.row.replicas == liveReplicas {
		err = s.aheadOfTick(time.Second, "grants resumed")
	}
	s.timeTerms(since)
	return err
}

func (s *story) beforeNewReplicas() error {
	if s.row.tick != tickAfter {
		return nil
	}
	// Some servers cannot tell when they were promoted, so a loss ends with their first client.
	since := now()
	s.connect()
	s.timeGrants(since)
	err := s.aheadOfTick(time.Second, "grants resumed")
	s.endReplicas((*storyReplica).stop)
	time.Sleep(time.Until(s.tick) + time.Second)
	return err
}

// awaitOutcome waits until the jobs have leaders and satisfy the judge, or until it is clear that
// they will not. Then it leaves time for a second run, and for an alarm that does not last.
func (s *story) awaitOutcome() {
	const patience = 20 * time.Second // a reliable job pauses for 10 s before a retry
	time.Sleep(time.Until(s.tick))
	if err := s.awaitJobs("the jobs have leaders again", s.isLed); err != nil {
		s.report(err)
	}
	if s.row.tick.isWaiting() {
		time.Sleep(time.Until(s.tick.Add(storyJitter)))
	}
	for end := time.Now().Add(patience); time.Now().Before(end); time.Sleep(time.Second) {
		if s.observe(); judgeJobs(s.row, s.promise, s.facts) == nil {
			break
		}
	}
	time.Sleep(storyLease)
	s.observe()
	for _, r := range s.replicas {
		if r.cron.HasEnded() {
			s.report(fmt.Errorf("simba cron of %s has ended: %v", r.label, r.cron.Cmd.ProcessState))
		}
	}
}

func (s *story) startReplicas() {
	for range 2 {
		s.connect().startJobs()
	}
}

func (s *story) contend() {
	for _, r := range s.replicas {
		r.contend()
	}
}

func (s *story) endReplicas(end func(*storyReplica)) {
	var ending sync.WaitGroup
	for _, r := range s.replicas {
		ending.Go(func() { end(r) })
	}
	ending.Wait()
	s.replicas = nil
}

// rareTick returns the first whole second after earliest that has a [rareInterval].
func rareTick(earliest time.Time) time.Time {
	tick := earliest.Truncate(time.Second).Add(time.Second)
	for rareInterval(tick) == 0 {
		tick = tick.Add(time.Second)
	}
	return tick
}

// rareInterval returns a number of seconds between an hour and a month that divides the Unix time
// of tick, or 0 if there is none.
func rareInterval(tick time.Time) int64 {
	const hour, month = 3600, 30 * 24 * 3600
	for n, unix := int64(hour+1), tick.Unix(); n < month; n++ {
		if unix%n == 0 {
			return n
		}
	}
	return 0
}
