package status

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/schedule/jobs"
)

// pollTimeout is how long the store may take for the list of all jobs, and how old a list may be
// that stands in for one that is late.
const pollTimeout = 2 * time.Minute

// jobList is what the store says about jobs.
type jobList struct {
	Rows  []jobs.Job `json:"rows"`          // those that need attention first
	Error string     `json:"error"`         // why the rows may be missing or out of date
	Time  time.Time  `json:"time,omitzero"` // when the rows were read

	// These count all jobs, whether they are listed or not.
	Total     int `json:"total"`
	Attention int `json:"attention"`
	Unknown   int `json:"unknown"`
	Paused    int `json:"paused"`

	// PausedSets has the pauses of whole sets, by name. They also hold jobs that come later.
	PausedSets map[string]jobs.Pause `json:"paused_sets,omitempty"`

	heldUp     int             // ticks behind runs that wait for a permit
	behindRuns int             // ticks behind runs that have not ended
	recorded   map[string]bool // the jobs for which the store has a record of runs
}

// jobFacts asks the store about jobs, and keeps the answer. It asks only while the page is viewed.
type jobFacts struct {
	poller *jobs.Poller

	mu      sync.Mutex
	last    jobList // with all rows; never changed, only replaced
	err     error   // of the last poll
	ended   time.Time
	polling chan struct{} // closed when the current poll has ended; nil if there is none
}

func newJobFacts(c *simba.Client) *jobFacts { return &jobFacts{poller: jobs.NewPoller(c)} }

// ask returns the first jobs whose names contain query. It waits only briefly for the store: a slow
// poll goes on, for a later page.
func (f *jobFacts) ask(query string) jobList {
	late := false
	if polled := f.start(); polled != nil {
		select {
		case <-polled:
		case <-time.After(holdersTimeout / 2):
			late = true
		}
	}
	f.mu.Lock()
	list, err := f.last, f.err
	f.mu.Unlock()
	switch {
	case errors.Is(err, backend.ErrNoExtendedNotes):
	case err != nil:
		list.Error = errorText(err)
	case late && time.Since(list.Time) > pollTimeout:
		list.Error = "the store has not listed them yet"
	}
	list.Rows = rows(append([]jobs.Job{}, list.Rows...), query, func(j jobs.Job) string { return j.Name })
	for i, j := range list.Rows {
		list.Rows[i] = printableJob(j)
	}
	return list
}

// start starts a poll if one is due. It returns the channel of the poll under way, or nil.
func (f *jobFacts) start() chan struct{} {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.polling == nil && time.Since(f.ended) > holdersAge {
		f.polling = make(chan struct{})
		go f.poll()
	}
	return f.polling
}

func (f *jobFacts) poll() {
	ctx, cancel := context.WithTimeout(context.Background(), pollTimeout)
	defer cancel()
	all, at, err := f.poller.Poll(ctx)
	list := newJobList(all, at)
	f.mu.Lock()
	defer f.mu.Unlock()
	close(f.polling)
	f.last, f.err, f.ended, f.polling = list, err, time.Now(), nil
}

// newJobList counts jobs, and puts them in the order in which an operator should look at them.
func newJobList(all []jobs.Job, at time.Time) jobList {
	list := jobList{Rows: all, Time: at, Total: len(all), recorded: make(map[string]bool, len(all))}
	list.PausedSets = make(map[string]jobs.Pause)
	for _, j := range all {
		list.recorded[j.Name] = j.Kind != jobs.KindOther
		if !j.SetPause.Since.IsZero() {
			list.PausedSets[printable(j.Set)] = j.SetPause
		}
		switch j.State {
		case jobs.Waiting:
			list.heldUp += j.HeldUp
		case jobs.Running:
			list.behindRuns += j.HeldUp
		}
		switch {
		case j.NeedsAttention():
			list.Attention++
		case j.State == jobs.Unknown:
			list.Unknown++
		case j.State == jobs.Paused:
			list.Paused++
		}
	}
	slices.SortStableFunc(all, func(a, b jobs.Job) int { return cmp.Compare(rank(a), rank(b)) })
	return list
}

// rank is lower for a job that is more urgent. Partitions and overdue jobs come after other failures,
// because one cause can affect very many of them.
func rank(j jobs.Job) int {
	failing := j.State == jobs.Failed || j.NeedsAttention() && (j.Unresolved || j.LastFailure.After(j.LastSuccess))
	switch {
	case failing && j.Kind != jobs.KindPartition:
		return 0
	case failing:
		return 1
	case j.NeedsAttention():
		return 2
	case !j.Pause.Since.IsZero():
		return 3
	case j.State == jobs.Unknown, j.HeldUp > 0:
		return 4
	}
	return 5
}

// printableJob cleans the texts that processes have written. The error keeps its lines.
func printableJob(j jobs.Job) jobs.Job {
	for _, text := range []*string{&j.Leader, &j.Reason, &j.When, &j.Zone, &j.FailedBy, &j.FailedKey, &j.Source} {
		*text = printable(*text)
	}
	j.Error = printableLines(j.Error)
	if key := j.FailedKey; key != "" {
		j.FailedKey = beginningOf(key)
		if len(key) >= minQuotedKey {
			j.Error = strings.ReplaceAll(j.Error, key, j.FailedKey)
		}
	}
	return j
}

// minQuotedKey is the length from which a key in an error is no chance match.
const minQuotedKey = 8

// beginningOf returns at most half of a key of Once. The page has no login, and a whole key may
// fetch a saved answer from the service.
func beginningOf(key string) string {
	const most = 12
	letters := []rune(key)
	return string(letters[:min(len(letters)/2, most)]) + "…"
}
