package job

import "cmp"

// AllName returns the name whose [Control] has the last pause of a whole set or crontab. A resume
// leaves the pause there, and sets its end.
func AllName(set string) string { return derive(set, "all") }

// IsAllName reports whether name is the [AllName] of a set.
func IsAllName(name string) bool { return HasRole(name, AllName("")) }

// Switches are the two controls that can pause a job.
type Switches struct {
	Own    Control // of the job
	Shared Control // of the job's group, or of the [AllName] of its set
	Set    string  // empty if the job is in no set
}

// Pauses is the state of a job's [Switches] at one time. Times are milliseconds since 1970.
type Pauses struct {
	Own, Shared Pause // each is zero unless it is in force for the job
	Ended       int64 // when the last pause that has held the job has ended, or 0
	Skip        int64 // the [Control.Skip] that applies to the job
}

// First returns the job's own pause, or else the shared one.
func (p Pauses) First() Pause { return cmp.Or(p.Own, p.Shared) }

// IsPaused reports whether no run may start.
func (p Pauses) IsPaused() bool { return p.First().ID != 0 }

// At is the rule for pauses: a job is paused while its own pause or the shared one is in force. A
// job that was resumed by its name is exempt from the pause that its set had at that time.
func (s Switches) At(now int64) Pauses {
	own, shared := s.separate()
	p := Pauses{Own: own.Pause.At(now), Ended: own.pauseEnd(now), Skip: own.Skip}
	if s.Set == "" {
		p.Shared, p.Ended, p.Skip = shared.Pause.At(now), max(p.Ended, shared.pauseEnd(now)), max(p.Skip, shared.Skip)
		return p
	}
	if isExempt := own.Resumed >= shared.Pause.Since; isExempt {
		return p
	}
	p.Shared, p.Ended = s.PauseOfSet(now), max(p.Ended, shared.pauseEnd(now))
	// The resume of a set skips no tick of a job that has stayed paused.
	if own.Resumed < shared.Skip && own.Pause.At(shared.Skip).ID == 0 {
		p.Skip = max(p.Skip, shared.Skip)
	}
	return p
}

// PauseOfSet returns the pause of the job's set that is in force, even if the job is exempt.
func (s Switches) PauseOfSet(now int64) Pause {
	if _, shared := s.separate(); s.Set != "" && shared.Resumed == 0 {
		return shared.Pause.At(now)
	}
	return Pause{}
}

// EndPauseOfSet returns the change that ends the pause with an id in the control of an [AllName]. skip
// drops the ticks that the pause has held.
func EndPauseOfSet(id uint64, now int64, skip bool) Change {
	return func(c *Control) {
		if c.Pause.ID != id || c.Pause.At(now).ID == 0 || c.Resumed != 0 {
			return
		}
		if skip {
			c.Skip = now
		}
		c.Pause.Until = c.Pause.Since       // leaders still need to know which pause has ended
		c.Resumed = max(now, c.Pause.Since) // this clock may be behind
	}
}

// KeepPauseOfSet returns the change that makes the pause in all a job's own, if it holds that job.
// It is for a removed job whose set's pause is about to end. Such a job may only look removed, while
// the processes that list it restart. It must stay paused until an operator resumes it.
func KeepPauseOfSet(all Control, set string, now int64) Change {
	return func(c *Control) {
		if p := (Switches{*c, all, set}).At(now); p.Own.ID == 0 && p.Shared.ID != 0 {
			c.Pause = p.Shared
			c.Pause.ID = c.Pause.ID%MaxID + 1 // with the id of the set's pause, separate would take it for a copy
			c.MakeRoom()
		}
	}
}

// separate moves a pause that v0.18 or v0.17 has copied from the set back to the set's control.
// The newer of the two counts. v0.17 has stored only the copies.
func (s Switches) separate() (own, shared Control) {
	own, shared = s.Own, s.Shared
	if own.Pause.IsOfSet(s.Set) {
		if own.Pause.Since > shared.Pause.Since {
			shared.Pause, shared.Resumed = own.Pause, 0
		}
		own.Pause = Pause{}
	}
	return own, shared
}

// pauseEnd returns when the last pause has ended, by an operator or by its time, or 0.
func (c Control) pauseEnd(now int64) int64 {
	if c.Pause.Until > now {
		return c.Resumed
	}
	return max(c.Resumed, c.Pause.Until)
}
