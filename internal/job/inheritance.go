package job

import "math"

// AllName returns the name whose [Control] has the last pause of a whole set or crontab. It stands
// for the jobs that the set gets later. A resume leaves the pause there, and sets its end.
func AllName(set string) string { return derive(set, "all") }

// IsAllName reports whether name is the [AllName] of a set.
func IsAllName(name string) bool { return HasRole(name, AllName("")) }

// Inheritance has the pauses that a job of a set or crontab takes over, although no operator has
// written them into its control. Its leader does that, so operators then see and end them as usual.
type Inheritance struct {
	Name, Set string  // of the job, and of its set; Set is empty if it has none
	All       Control // of [AllName]
	// Replaced has the controls of the lines that an edit may have replaced by this job.
	Replaced []Control
}

// ApplyTo changes the control of the job, at a time in milliseconds since 1970.
func (h Inheritance) ApplyTo(c *Control, now int64) {
	if h.Set == "" {
		return
	}
	h.followReplaced(c, now)
	switch {
	case h.All.Resumed == 0 && c.Pause.At(now).ID == 0:
		h.inherit(c, h.All.Pause.At(now))
	case h.All.Resumed != 0 && c.Pause.IsOfSet(h.Set) && c.Pause.Since <= h.All.Pause.Since:
		// The job has inherited the pause after the operator had listed the jobs to resume.
		c.Pause, c.Resumed, c.Skip = Pause{}, max(h.All.Resumed, c.Pause.Since), max(c.Skip, h.All.Skip)
	}
}

// followReplaced gives the job the state of the line that it replaces. If a paused line is edited,
// resumed and rolled back, its first job returns with the old pause, which must end.
func (h Inheritance) followReplaced(c *Control, now int64) {
	resumed := int64(math.MaxInt64)
	for _, old := range h.Replaced {
		if c.Pause.At(now).ID == 0 {
			h.inherit(c, old.Pause.At(now))
		}
		resumed = min(resumed, old.Resumed) // it is zero during a pause
	}
	if len(h.Replaced) > 0 && c.Pause.ID != 0 && resumed >= c.Pause.Since {
		c.Pause, c.Resumed = Pause{}, resumed
	}
}

// inherit pauses the job with p, unless an operator has paused or resumed the job since p began.
func (h Inheritance) inherit(c *Control, p Pause) {
	if p.ID != 0 && max(c.Resumed, c.Pause.Since) < p.Since {
		c.Name, c.Pause, c.Resumed = HiddenName(h.Name, ControlName(h.Name)), p, 0
		c.MakeRoom()
	}
}
