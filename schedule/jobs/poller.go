package jobs

import (
	"context"
	"slices"
	"time"

	"github.com/simba-go/simba"
)

// A Poller's budget, as the time that it lets pass for each part of the work.
const (
	minPollInterval = time.Second
	timePerJob      = 6 * time.Millisecond // between two readings of all known jobs
	minSearchPause  = 10 * time.Second
	timePerPage     = 2 * time.Second // between two searches, for each page of notes
)

// Poller returns all jobs to callers that ask again and again, such as a page. However often they
// ask, it puts only a small load on the store. It is safe for concurrent use, and needs no Close.
//
// It reads the known jobs at most once a second, and less often if there are many: every 30 s for
// 5,000. It searches for new jobs every 10 s, and less often in a large store: each 1,000 records
// of jobs take 2 s of that pause.
type Poller struct {
	reader reader
	turn   chan struct{} // has a value while a call uses the fields below

	found    discovery
	searchAt time.Time // when the next search is due
	jobs     []Job
	readAt   time.Time // of jobs
}

// NewPoller returns a poller that reads through an open client.
func NewPoller(c *simba.Client) *Poller {
	return &Poller{reader: readerOf(c), turn: make(chan struct{}, 1)}
}

// Poll returns the jobs as [All] does, and when they were read. It repeats its last answer while
// that is recent. With an error, it returns the last answer that it has. [Job.Source] is as the last
// search has found it.
func (p *Poller) Poll(ctx context.Context) (jobs []Job, at time.Time, err error) {
	select {
	case p.turn <- struct{}{}:
		defer func() { <-p.turn }()
	case <-ctx.Done():
		return nil, time.Time{}, context.Cause(ctx)
	}
	now := time.Now()
	switch {
	case now.Sub(p.readAt) < max(minPollInterval, time.Duration(len(p.found.names))*timePerJob):
	case now.Before(p.searchAt):
		err = p.readKnown(ctx)
	default:
		err = p.search(ctx)
	}
	jobs = slices.Clone(p.jobs)
	for i, j := range jobs {
		if j.Set != "" {
			jobs[i].Source = p.found.sources[j.Name]
		}
	}
	return jobs, p.readAt, err
}

// search reads all jobs, also new ones.
func (p *Poller) search(ctx context.Context) error {
	began := time.Now()
	jobs, found, err := p.reader.allJobs(ctx)
	if err != nil {
		return err
	}
	p.jobs, p.readAt, p.found = sorted(jobs), began, found
	p.searchAt = time.Now().Add(max(minSearchPause, time.Duration(found.pages)*timePerPage))
	return nil
}

// readKnown reads the jobs that the last search has found.
func (p *Poller) readKnown(ctx context.Context) error {
	began := time.Now()
	n, err := p.reader.notesWithPartitions(ctx, p.found.names...)
	if err != nil {
		return err
	}
	for _, name := range p.found.withKeys {
		n.markKeys(name)
	}
	jobs, err := p.reader.describe(ctx, n, p.found.names)
	if err == nil {
		p.jobs, p.readAt = sorted(listed(jobs)), began
	}
	return err
}
