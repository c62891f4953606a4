package crashloop

import (
	"time"

	"github.com/simba-go/simba/internal/job"
	"github.com/simba-go/simba/internal/job/notestore"
)

// A start that is still open may have died with its process, or may only have lost its term. The
// store cannot tell which. So the next owner counts a death, unless it has lost the store too since
// that start, or has made the start itself. It also takes back the death that a different owner has
// counted for its own last start.
//
// As with schedules, a healthy task is still slowed if three owners in a row are each cut off or
// frozen alone, or if a restarted process takes over after each of three outages. Each loss must
// come within the Probation.

// owner is what a process knows at the beginning of its term. Times are milliseconds since 1970.
type owner struct {
	name       string
	token      uint64
	elected    int64
	lastOutage int64
	survived   uint64 // see [Config.Survived]
}

// edit returns an edit that judges the start of the last owner, and then applies change. Each edit
// of a term does both, because the store may not have received the earlier ones.
func (o owner) edit(change func(*job.Starts)) notestore.Edit {
	return job.ChangeStarts(func(s *job.Starts) {
		if s.Token != o.token {
			o.takeOver(s)
		}
		change(s)
	})
}

// staleAfter is the age from which an open start is no part of a crash loop. The service was off
// meanwhile, or a replica without the option had the task. It exceeds the back-off of supervisors.
const staleAfter = time.Hour

func (o owner) takeOver(s *job.Starts) {
	if s.Began != 0 && o.elected-s.Began > staleAfter.Milliseconds() {
		*s = job.Starts{}
	}
	if s.Deaths > 0 && s.First <= o.survived && o.survived < s.Token {
		s.Deaths--
	}
	if s.Began != 0 && s.Token != o.survived && o.lastOutage < s.Began {
		if s.Deaths == 0 {
			s.First = s.Token
		}
		s.Deaths++
		s.Until = o.pauseEnd(s.Deaths)
	}
	s.Until = min(s.Until, o.pauseEnd(s.Deaths)) // the last owner's clock may be ahead
	s.Token, s.Began = o.token, 0
}

func (o owner) pauseEnd(deaths int) int64 {
	return o.elected + job.Deaths{InRow: deaths}.Pause(o.name).Milliseconds()
}

// pauseLeft returns for how long the task must wait, from the beginning of the term.
func (o owner) pauseLeft(s job.Starts) time.Duration {
	if s.Until <= o.elected {
		return 0
	}
	return time.Duration(s.Until-o.elected) * time.Millisecond
}

// startUnlessPaused is the first change of a term.
func (o owner) startUnlessPaused(s *job.Starts) {
	if o.pauseLeft(*s) == 0 {
		startAt(o.elected)(s)
	}
}

// startAt returns the change that opens a start.
func startAt(now int64) func(*job.Starts) {
	return func(s *job.Starts) { s.Began, s.Until = now, 0 }
}

// acquit clears the count, because the task has returned by itself or has passed its probation.
func acquit(s *job.Starts) { *s = job.Starts{Token: s.Token} }

// withdraw closes a start that proves nothing, and keeps the count. Partitions move whenever a dead
// replica returns, so a handover that cleared the count would hide a task that is slow to die.
func withdraw(s *job.Starts) { s.Began = 0 }

// endPause is like withdraw, and lets the next owner start immediately.
func endPause(s *job.Starts) { s.Began, s.Until = 0, 0 }
