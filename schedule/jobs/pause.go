package jobs

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/internal/job"
	"github.com/simba-go/simba/internal/redact/hide"
)

// MaxReason is the greatest length of the reason for a pause, in characters.
const MaxReason = 150

// Pause says who has paused a job, and why. The zero value is no pause.
type Pause struct {
	By     string    `json:"by"`             // the label of the operator's client
	Reason string    `json:"reason"`         // may be empty
	Since  time.Time `json:"since"`          // when it was requested
	Until  time.Time `json:"until,omitzero"` // zero if it lasts until Resume
	Group  string    `json:"group"`          // the paused group, if the pause is that of the job's group
	Set    string    `json:"set,omitempty"`  // the paused set or crontab, if the pause is that of the job's set
	// Confirmed says that the leader obeys the pause, or that no process leads.
	Confirmed bool `json:"confirmed"`
	// Doubtful says that a new line of a crontab has the pause of a removed one, with different times
	// or a different program. The job needs attention until an operator pauses or resumes it.
	Doubtful bool `json:"doubtful,omitempty"`
}

// PauseOptions are the options of [Operator.Pause].
type PauseOptions struct {
	For time.Duration // ends the pause by itself, by the wall clocks; zero means no limit
	// Reason is one line of up to [MaxReason] characters. Passwords and URLs in it are hidden, except
	// for links with http or https. If requested runs leave too little room, its end is cut off.
	Reason string
}

func (p PauseOptions) check() error {
	switch {
	case p.For < 0:
		return errorf(ErrInvalid, "invalid length %v of a pause: want more than zero", p.For)
	case utf8.RuneCountInString(p.Reason) > MaxReason:
		return errorf(ErrInvalid, "invalid reason of %d characters: want up to %d",
			utf8.RuneCountInString(p.Reason), MaxReason)
	case !utf8.ValidString(p.Reason), strings.ContainsFunc(p.Reason, unicode.IsControl):
		return errorf(ErrInvalid, "invalid reason: want one line of UTF-8 without control characters")
	}
	return nil
}

// Pause keeps the runs of a job from starting, on all processes and across restarts, until
// [Operator.Resume]. name is a schedule, a task of Run, a group, a partition or a name of Once. It
// need not exist yet. A second pause replaces the first. The pause of the job's set stays as it is.
//
// A scheduled run that is under way goes on. After the pause, one run makes up for the ticks in
// between, unless [ResumeOptions.SkipMissed] is set. A task without a schedule is handed over, and
// the next leader keeps the lease without starting it. Once returns an error that matches
// [simba.ErrPaused], unless its key is complete.
//
// Pause returns when each leader has confirmed it. After a [*NotConfirmedError] the pause stays
// stored, for later leaders.
func (o *Operator) Pause(ctx context.Context, name string, opts PauseOptions) (pause Pause, err error) {
	if err := opts.check(); err != nil {
		return Pause{}, err
	}
	err = o.write(ctx, name, func(s *session) error {
		n, err := s.jobNotes(ctx, name)
		if err != nil {
			return err
		}
		unannounced, err := s.hasKeysWithoutSummary(ctx, n, name)
		if err != nil {
			return err
		}
		p := s.newPause(opts)
		ofSet := n.switches(name, n.setOf(name)).PauseOfSet(p.Since)
		c, err := s.change(ctx, name, func(c *job.Control) {
			if c.Pause = p; ofSet.ID == 0 || c.Resumed < ofSet.Since { // otherwise the job stays exempt
				c.Resumed = 0
			}
		})
		if err != nil {
			return err
		}
		pause = pauseOf(c.Pause)
		if err = s.awaitPause(ctx, name, n.leases(name), p.ID); err == nil && unannounced {
			err = s.awaitSummary(ctx, name)
		}
		if pause.Confirmed = err == nil; err != nil {
			return fmt.Errorf("%w; the pause is stored, but runs may still start", err)
		}
		return nil
	})
	return pause, err
}

func (s *session) newPause(opts PauseOptions) job.Pause {
	now := time.Now()
	p := job.Pause{ID: newID(), By: s.by(), Reason: hide.ExceptLinks(opts.Reason), Since: now.UnixMilli()}
	if opts.For > 0 {
		p.Until = now.Add(opts.For).UnixMilli()
	}
	return p
}

// hasKeysWithoutSummary reports whether name has keys of Once, but neither a summary nor a record
// of runs. A caller that can obey a pause writes a summary; without one, the pause may be ignored.
func (r reader) hasKeysWithoutSummary(ctx context.Context, n notes, name string) (bool, error) {
	if n[job.SummaryName(name)].Text != "" || n[job.RunsName(name)].Text != "" {
		return false, nil
	}
	buckets, err := r.notes(ctx, job.BucketNames(name)...)
	for _, bucket := range buckets {
		if bucket.Text != "" {
			return true, nil
		}
	}
	return false, err
}

// awaitPause waits until the leaders of leases have confirmed the pause of name that has an id.
func (s *session) awaitPause(ctx context.Context, name string, leases []string, id uint64) error {
	waits := patienceFor(leases)
	names := func() []string { return slices.Compact(append([]string{name}, leases...)) }
	return s.poll(ctx, names, func(n notes, holders map[string]backend.Holder) (_ bool, err error) {
		if n.control(name).Pause.ID != id {
			return false, errorf(ErrBusy, "a different operator has changed the pause of %q meanwhile", name)
		}
		leases = slices.DeleteFunc(leases, func(lease string) bool {
			h, c := holders[lease], n.control(lease).Confirmed
			if obeys(h, c, id) {
				waits[lease].saw(h)
				return !c.Stopping
			}
			if err == nil {
				err = waits[lease].check(h)
			}
			return waits[lease].isVacant(h)
		})
		return len(leases) == 0, err
	})
}

// awaitSummary waits for a sign that a caller of Once can obey a pause. Its first summary comes a
// little after its first key.
func (s *session) awaitSummary(ctx context.Context, name string) error {
	for end := time.Now().Add(callTimeout); time.Now().Before(end); {
		if n, err := s.notes(ctx, job.SummaryName(name)); err != nil || n[job.SummaryName(name)].Text != "" {
			return err
		}
		select {
		case <-ctx.Done():
			return context.Cause(ctx)
		case <-time.After(250 * time.Millisecond):
		}
	}
	return &NotConfirmedError{Name: name}
}

// obeys reports whether a holder has confirmed the pause with an id.
func obeys(h backend.Holder, c job.Confirmation, id uint64) bool {
	return id != 0 && h.Held && c.Token == h.Token && (c.Own == id || c.Group == id)
}

// obeysAny is like obeys, for both pauses of a job.
func obeysAny(h backend.Holder, c job.Confirmation, p job.Pauses) bool {
	return obeys(h, c, p.Own.ID) || obeys(h, c, p.Shared.ID)
}

func pauseOf(p job.Pause) Pause {
	return Pause{By: p.By, Reason: p.Reason, Since: fromMilli(p.Since), Until: fromMilli(p.Until)}
}

// String says who has paused the job, until when, and why.
func (p Pause) String() string {
	text := "paused by " + hide.Quote(p.By)
	switch {
	case p.Group != "":
		text = "its group is " + text
	case p.Set != "":
		text = "the set is " + text
	}
	if !p.Until.IsZero() {
		text += " until " + p.Until.Local().Format("2006-01-02 15:04:05 MST")
	}
	if p.Reason != "" {
		text += ": " + hide.Quote(p.Reason)
	}
	if !p.Confirmed {
		text += " (the leader has not confirmed it)"
	}
	return text
}
