package operator

import (
	"slices"
	"strings"

	"github.com/simba-go/simba/internal/job"
)

// controls are the requests of operators that a leader has read during its term.
//
// Invariant: each control comes from a read that began after the term, so it has every request
// that was complete by then. Only read and areRead may be called before all were read.
type controls struct {
	job.Switches
	replaced []job.Control // of the lines that the job may be an edit of

	names  []string // of the notes to listen to: Own, then replaced, then Shared if there is one
	unread []string // those of them that the gate has yet to get
}

// newControls returns the unread controls of a job.
func newControls(g GateConfig) controls {
	c := controls{Switches: job.Switches{Set: g.Set}, names: []string{job.ControlName(g.Name)}}
	for name := range strings.FieldsSeq(g.Edit.Replaces) {
		c.names, c.replaced = append(c.names, job.ControlName(name)), append(c.replaced, job.Control{})
	}
	switch {
	case g.Group != "":
		c.names = append(c.names, job.ControlName(g.Group))
	case g.Set != "":
		c.names = append(c.names, job.ControlName(job.AllName(g.Set)))
	}
	c.unread = slices.Clone(c.names)
	return c
}

// read takes the control of a lease in names, and reports whether it is the first one of that lease.
func (c *controls) read(lease string, control job.Control) (isFirst bool) {
	switch i := slices.Index(c.names, lease); {
	case i == 0:
		c.Own = control
	case i <= len(c.replaced):
		c.replaced[i-1] = control
	default:
		c.Shared = control
	}
	before := len(c.unread)
	c.unread = slices.DeleteFunc(c.unread, func(name string) bool { return name == lease })
	return len(c.unread) < before
}

func (c *controls) areRead() bool { return len(c.names) > 0 && len(c.unread) == 0 }

func (c *controls) haveTimedPause() bool { return c.Own.Pause.Until != 0 || c.Shared.Pause.Until != 0 }

func (c *controls) hasOpenRequest() bool { return c.Own.FirstOpen() != nil }

// hasNewRequest reports whether a run was requested that no leader has accepted or refused.
func (c *controls) hasNewRequest() bool {
	return slices.ContainsFunc(c.Own.Runs, func(r job.Request) bool { return r.State == job.RequestNew })
}

// cancelledUnder returns the id of the cancelled request that the leader with token runs, or 0.
func (c *controls) cancelledUnder(token uint64) uint64 {
	for _, r := range c.Own.Runs {
		if r.Finishing == token {
			return r.ID
		}
	}
	return 0
}
