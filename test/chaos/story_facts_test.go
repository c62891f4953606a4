package main

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/schedule/jobs"
)

// This file collects the facts for the story's judge.

// command returns a call of the command simba on the story's store.
func (s *story) command(ctx context.Context, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, s.program, args...)
	cmd.Env = append(os.Environ(), "SIMBA_STORE="+s.d.URL, "SIMBA_LEASE="+storyLease.String())
	return cmd
}

// listJobs returns what simba jobs shows.
func (s *story) listJobs(ctx context.Context) (map[string]jobs.Job, error) {
	var stderr bytes.Buffer
	cmd := s.command(ctx, "jobs", "--json")
	cmd.Stderr = &stderr
	out, exit := cmd.Output()
	var list []jobs.Job
	if err := json.Unmarshal(out, &list); err != nil {
		return nil, fmt.Errorf("simba jobs: %w: %s", errors.Join(exit, err), &stderr)
	}
	if attention := slices.ContainsFunc(list, jobs.Job.NeedsAttention); attention != (cmd.ProcessState.ExitCode() == 1) {
		s.Errorf("simba jobs ends with %v after it has printed %s", cmd.ProcessState, out)
	}
	byName := make(map[string]jobs.Job)
	for _, job := range list {
		byName[job.Name] = job
	}
	return byName, nil
}

// awaitJobs waits until simba jobs shows each job as wanted.
func (s *story) awaitJobs(what string, wanted func(jobs.Job) bool) error {
	return persist(s.Context(), stagePatience, func(context.Context) error {
		listed, err := s.listJobs(s.Context())
		for _, name := range storyJobs {
			if err == nil && !wanted(listed[name]) {
				time.Sleep(200 * time.Millisecond) // each look costs a process
				return fmt.Errorf("gave up waiting until %s: simba jobs shows %s as %+v", what, name, listed[name])
			}
		}
		return err
	})
}

// isLed reports whether one of the replicas that run leads a job.
func (s *story) isLed(job jobs.Job) bool {
	return slices.ContainsFunc(s.replicas, func(r *storyReplica) bool { return r.label == job.Leader })
}

// runsPath is that of a file with the job and the tick of each run.
func (s *story) runsPath() string { return filepath.Join(s.dir, "runs") }

func (s *story) noteRun(job string, tick time.Time) error {
	file, err := os.OpenFile(s.runsPath(), os.O_WRONLY|os.O_APPEND, 0)
	if err != nil {
		return err
	}
	_, err = fmt.Fprintln(file, job, tick.Format(time.RFC3339))
	return errors.Join(err, file.Close())
}

// readRuns returns the tick of each run so far, by the job.
func (s *story) readRuns() map[string][]time.Time {
	text, err := os.ReadFile(s.runsPath())
	must(s, err)
	runs := make(map[string][]time.Time)
	for line := range strings.Lines(string(text)) {
		job, stamp, _ := strings.Cut(strings.TrimSpace(line), " ")
		tick, err := time.Parse(time.RFC3339, stamp)
		must(s, err)
		runs[job] = append(runs[job], tick)
	}
	return runs
}

// observe brings the runs, the jobs and the terms in the facts up to date.
func (s *story) observe() {
	must(s, persist(s.Context(), stagePatience, func(ctx context.Context) (err error) {
		s.facts.jobs, err = s.listJobs(ctx)
		return err
	}))
	terms, err := readJournals(s.dir)
	must(s, err)
	s.facts.tick, s.facts.runs, s.facts.terms = s.tick, s.readRuns(), terms
}

// timeGrants notes how long after since each replica gets a free name.
func (s *story) timeGrants(since actor.Instant) {
	var mu sync.Mutex
	var asking sync.WaitGroup
	for _, r := range s.replicas {
		asking.Go(func() {
			withheld := r.awaitGrant()
			mu.Lock()
			defer mu.Unlock()
			s.facts.waits["a free name for "+r.label] = now().Sub(since)
			s.facts.withheld = s.facts.withheld || withheld
		})
	}
	asking.Wait()
}

// timeTerms notes how long after since the lock and the schedules have holders. An earlier term
// counts once it must have been renewed.
func (s *story) timeTerms(since actor.Instant) {
	for _, name := range []string{storyLock, defaultJob, reliableJob} {
		t, ok := s.awaitTerm(func(t term) bool { return t.name == name && (t.first > since || t.last > since.Add(storyLease)) })
		if !ok {
			t.first = now()
		}
		s.facts.waits["a holder of "+name] = max(t.first.Sub(since), 0)
	}
}

// awaitTerm returns the first wanted term, unless its patience ends.
func (s *story) awaitTerm(wanted func(term) bool) (first term, ok bool) {
	for end := time.Now().Add(stagePatience); !ok && time.Now().Before(end); time.Sleep(50 * time.Millisecond) {
		terms, err := readJournals(s.dir)
		must(s, err)
		for _, t := range terms {
			if wanted(t) && (!ok || t.first < first.first) {
				first, ok = t, true
			}
		}
	}
	return first, ok
}
