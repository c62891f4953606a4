package operator

import (
	"slices"

	"github.com/simba-go/simba/internal/job"
)

// controls are the requests of operators that a leader has read during its term.
//
// Invariant: each control comes from a read that began after the term, so it has every request
// that was complete by then. Only areRead may be called before all were read.
type controls struct {
	names      []string     // of the notes to listen to
	own, group *job.Control // nil until they were read
	// sources has the controls from which the job may inherit a pause, by their leases: that of its
	// whole set, and those of the jobs that it replaces. Each is nil until it was read.
	sources map[string]*job.Control
}

// newControls returns the unread controls of a job.
func newControls(g GateConfig) controls {
	c := controls{names: []string{job.ControlName(g.Name)}, group: &job.Control{}}
	if g.Group != "" {
		c.names, c.group = append(c.names, job.ControlName(g.Group)), nil
	}
	if g.Set != "" {
		c.sources = make(map[string]*job.Control)
		for _, name := range append([]string{job.AllName(g.Set)}, g.Replaces...) {
			c.names, c.sources[job.ControlName(name)] = append(c.names, job.ControlName(name)), nil
		}
	}
	return c
}

func (c *controls) areRead() bool {
	return c.own != nil && c.group != nil && !slices.ContainsFunc(c.names, c.isUnreadSource)
}

func (c *controls) isUnreadSource(lease string) bool {
	control, isSource := c.sources[lease]
	return isSource && control == nil
}

// inheritance returns the pauses that the job takes over.
func (c *controls) inheritance(g GateConfig) job.Inheritance {
	if g.Set == "" {
		return job.Inheritance{}
	}
	h := job.Inheritance{Name: g.Name, Set: g.Set, All: *c.sources[job.ControlName(job.AllName(g.Set))]}
	for _, name := range g.Replaces {
		h.Replaced = append(h.Replaced, *c.sources[job.ControlName(name)])
	}
	return h
}

// pausesAt returns the pauses that are in force. Each may be the zero Pause.
func (c *controls) pausesAt(now int64) (own, group job.Pause) {
	return c.own.Pause.At(now), c.group.Pause.At(now)
}

func (c *controls) haveTimedPause() bool { return c.own.Pause.Until != 0 || c.group.Pause.Until != 0 }

func (c *controls) skip() int64 { return max(c.own.Skip, c.group.Skip) }

// resumed returns when the last pause has ended, by an operator or by its time, or 0.
func (c *controls) resumed(now int64) (last int64) {
	for _, control := range []*job.Control{c.own, c.group} {
		last = max(last, control.Resumed)
		if control.Pause.Until <= now {
			last = max(last, control.Pause.Until)
		}
	}
	return last
}

func (c *controls) hasOpenRequest() bool { return c.own.FirstOpen() != nil }

// hasNewRequest reports whether a run was requested that no leader has accepted or refused.
func (c *controls) hasNewRequest() bool {
	return slices.ContainsFunc(c.own.Runs, func(r job.Request) bool { return r.State == job.RequestNew })
}

// cancelledUnder returns the id of the cancelled request that the leader with token runs, or 0.
func (c *controls) cancelledUnder(token uint64) uint64 {
	for _, r := range c.own.Runs {
		if r.Finishing == token {
			return r.ID
		}
	}
	return 0
}
