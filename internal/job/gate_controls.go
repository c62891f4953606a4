package job

import "slices"

// controls are the requests of operators that a leader has read during its term.
//
// Invariant: each control comes from a read that began after the term, so it has every request
// that was complete by then. Only areRead may be called before both were read.
type controls struct {
	names      []string // of the notes to listen to
	own, group *Control // nil until they were read
}

// newControls returns the unread controls of a job. group may be empty.
func newControls(name, group string) controls {
	if group == "" {
		return controls{names: []string{ControlName(name)}, group: &Control{}}
	}
	return controls{names: []string{ControlName(name), ControlName(group)}}
}

func (c *controls) areRead() bool { return c.own != nil && c.group != nil }

// pausesAt returns the pauses that are in force. Each may be the zero Pause.
func (c *controls) pausesAt(now int64) (own, group Pause) {
	return c.own.Pause.At(now), c.group.Pause.At(now)
}

func (c *controls) haveTimedPause() bool { return c.own.Pause.Until != 0 || c.group.Pause.Until != 0 }

func (c *controls) skip() int64 { return max(c.own.Skip, c.group.Skip) }

// resumed returns when the last pause has ended, by an operator or by its time, or 0.
func (c *controls) resumed(now int64) (last int64) {
	for _, control := range []*Control{c.own, c.group} {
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
	return slices.ContainsFunc(c.own.Runs, func(r Request) bool { return r.State == RequestNew })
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
