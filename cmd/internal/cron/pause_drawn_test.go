package cron

import (
	"flag"
	"fmt"
	"log/slog"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/backend/memory"
	"github.com/simba-go/simba/internal/testkit/testclock"
	"github.com/simba-go/simba/internal/testkit/teststore"
	"github.com/simba-go/simba/internal/testkit/testtier"
	"github.com/simba-go/simba/schedule/jobs"
)

// pauseModel is the rule for pauses as a user knows it. Lines are named by their programs.
type pauseModel struct {
	setUntil time.Time
	until    map[string]time.Time // has each line
	exempt   map[string]bool
}

func (m *pauseModel) setIsPaused() bool { return time.Now().Before(m.setUntil) }

func (m *pauseModel) isPaused(line string) bool {
	return time.Now().Before(m.until[line]) || m.setIsPaused() && !m.exempt[line]
}

func (m *pauseModel) resume(line string) {
	m.until[line], m.exempt[line] = time.Time{}, true
	m.endUnusedPause()
}

func (m *pauseModel) endUnusedPause() {
	if len(m.exempt) == len(m.until) {
		m.setUntil = time.Time{}
	}
}

// pauseStep is a command, an edit, a deployment or a loss.
type pauseStep struct {
	Kind, Line string
	For        time.Duration
}

// A step takes three minutes, so a timed pause ends well before the last tick of a step.
const pauseStepTime = 3 * time.Minute

func drawPauseStep(random *rand.Rand) pauseStep {
	kinds := []string{
		"pause all", "pause all", "resume", "resume", "pause", "pause", "resume all",
		"edit", "add or remove", "deploy", "back up", "restore", "lose all",
	}
	return pauseStep{
		Kind: kinds[random.IntN(len(kinds))],
		Line: []string{"bill", "remind", "sweep"}[random.IntN(3)],
		For:  []time.Duration{0, 0, 4 * time.Minute, 10 * time.Minute}[random.IntN(4)],
	}
}

var pauseStories = flag.Int("stories", 16, "the number of stories that TestDrawnPauses draws")

// Every second story has the mode --failover.
func TestDrawnPauses(t *testing.T) {
	testtier.NoRace(t)
	for seed := range *pauseStories {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				random, s := rand.New(rand.NewPCG(uint64(seed), 0)), newPauseStory(t, seed%2 == 1)
				for range 12 {
					s.play(drawPauseStep(random))
				}
			})
		})
	}
}

// pauseStory has a crontab on a server that can lose data, and its model.
type pauseStory struct {
	pausing
	pauseModel
	server     *teststore.Server
	isFailover bool
	backup     *memory.Model  // from after the last edit, or nil
	versions   map[string]int // of each line's command
}

func newPauseStory(t *testing.T, isFailover bool) *pauseStory {
	time.Sleep(10 * time.Second)
	clock := testclock.New(t)
	s := &pauseStory{server: teststore.NewServer(clock), isFailover: isFailover, versions: map[string]int{}}
	s.until, s.exempt = map[string]time.Time{"bill": {}, "remind": {}}, map[string]bool{}
	s.T, s.ran = t, new(recording)
	s.store = virtualStore{Store: s.server.Memory, clock: clock, server: s.server}
	s.operator = jobs.New(s.server.Connect(nil), simba.WithClock(clock), simba.WithLogger(slog.New(slog.DiscardHandler)))
	file := newFile(t)
	file.Failover = isFailover
	s.machine = startMachine(t, s.store, s.ran, file, s.text())
	time.Sleep(time.Minute)
	return s
}

func (s *pauseStory) text() (text string) {
	for _, line := range slices.Sorted(maps.Keys(s.until)) {
		if s.isFailover {
			text += "# simba: exclusive\n" // other lines would start real processes
		}
		text += fmt.Sprintf("* * * * * %s %d\n", line, s.versions[line])
	}
	return text
}

// play takes a step, and compares the runs and the list of jobs with the model.
func (s *pauseStory) play(step pauseStep) {
	s.Logf("%s: %+v", time.Now().Format(time.TimeOnly), step)
	end := time.Now().Add(pauseStepTime)
	s.take(step)
	s.ran.take()
	time.Sleep(time.Until(end) - time.Minute)
	early := s.ran.take()
	time.Sleep(time.Minute)
	late := s.ran.take()
	for line := range s.until {
		j, isPaused := s.job(line), s.isPaused(line)
		hasRightRuns := isPaused != strings.Contains(late, line) && !(isPaused && strings.Contains(early, line))
		if !hasRightRuns || isPaused != (j.State == jobs.Paused) || s.setIsPaused() == j.SetPause.Since.IsZero() {
			s.Fatalf("%s should be paused: %v, and its set: %v\nruns:\n%s%sjob: %+v", line, isPaused, s.setIsPaused(), early, late, j)
		}
	}
}

func (s *pauseStory) take(step pauseStep) {
	ctx, line, until := s.Context(), step.Line, time.Now().Add(step.For)
	if step.For == 0 {
		until = until.AddDate(1, 0, 0)
	}
	_, exists := s.until[line]
	switch {
	case step.Kind == "pause all":
		s.check(s.operator.PauseSet(ctx, DefaultName, jobs.PauseOptions{For: step.For}))
		s.setUntil, s.exempt = until, map[string]bool{}
	case step.Kind == "resume all":
		s.check(s.operator.ResumeSet(ctx, DefaultName, jobs.ResumeOptions{}))
		s.setUntil = time.Time{}
	case step.Kind == "pause" && exists:
		s.check(s.operator.Pause(ctx, s.job(line).Name, jobs.PauseOptions{For: step.For}))
		s.until[line] = until
	case step.Kind == "resume" && exists:
		s.check(s.operator.Resume(ctx, s.job(line).Name, jobs.ResumeOptions{}))
		s.resume(line)
	case step.Kind == "edit", step.Kind == "add or remove":
		if !exists {
			s.until[line] = time.Time{}
		} else if step.Kind != "edit" && len(s.until) > 1 {
			delete(s.until, line)
		}
		delete(s.exempt, line) // an edited line is a new job of the set
		s.endUnusedPause()
		s.versions[line]++
		s.backup, s.restarts = nil, step.For == 0
		s.edit(s.text())
	case step.Kind == "deploy":
		s.restarts = true
		s.edit(s.text())
	case step.Kind == "back up":
		s.backup = s.server.Backup()
	case step.Kind == "restore":
		s.outage(s.backup)
	case step.Kind == "lose all":
		s.outage(teststore.NoData())
	}
}

func (s *pauseStory) outage(data *memory.Model) {
	s.server.Stop()
	time.Sleep(20 * time.Second)
	s.server.Start(data, simba.DefaultLease)
}
