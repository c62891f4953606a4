package job

import (
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"strings"
	"time"

	"github.com/simba-go/simba/internal/redact/hide"
)

// RequestsName is the lease whose note changes before each request of an operator. Its text is the
// [ControlName] that is about to change. ADR 56 has the design.
const RequestsName = "simba.requests"

// ControlName returns the lease whose note has the [Control] of name.
func ControlName(name string) string { return derive(name, "control") }

// Control has the requests of operators for one name, and the answers of its leaders. Both sides
// change it with a compare-and-swap. It is a stored format. Times are milliseconds since 1970.
type Control struct {
	Name      string       `json:"name,omitempty"`     // only if the name of the lease does not show it
	Pause     Pause        `json:"pause,omitzero"`     // the last one, which may have ended
	Confirmed Confirmation `json:"confirmed,omitzero"` // by the last leader that was paused
	StepDown  StepDown     `json:"stepdown,omitzero"`  // the last such request
	Runs      []Request    `json:"runs,omitempty"`     // the oldest first

	// Resumed is when an operator has ended the last pause, or 0. It stays during the next
	// pause only if it exempts the job from the pause of its set.
	Resumed int64 `json:"resumed,omitempty"`
	// Skip is the time of the last resume that has skipped the missed runs, or 0. Ticks and retries
	// of ticks that were due by then get no run.
	Skip int64 `json:"skip,omitempty"`

	Conflict Conflict `json:"conflict,omitzero"` // the last one, which may have ended
}

// Conflict says that a standby of a schedule keeps different times from its leader. That standby
// renews it.
type Conflict struct {
	By    string `json:"by"`    // the label of the standby
	Times string `json:"times"` // its times and zone
	Until int64  `json:"until"` // when it ends without a renewal
}

// NewConflict returns a conflict whose texts fit into a control.
func NewConflict(label, times string, until int64) Conflict {
	const maxTimes = 80
	return Conflict{By: ShortLabel(label), Times: Shorten(times, maxTimes), Until: until}
}

// Pause keeps runs from starting. The zero value is no pause.
type Pause struct {
	ID     uint64 `json:"id"`               // random, and above zero
	By     string `json:"by"`               // the operator
	Reason string `json:"reason,omitempty"` // may be empty
	Since  int64  `json:"since"`            // when it was requested
	Until  int64  `json:"until,omitempty"`  // zero for no end

	// Doubtful says that the pause is that of a removed line, which this job only may be an edit of.
	// A leader of v0.18 drops the field.
	Doubtful bool `json:"doubtful,omitempty"`
}

// At returns p if it is in force at now, and otherwise the zero Pause.
func (p Pause) At(now int64) Pause {
	if p.ID == 0 || p.Until != 0 && now >= p.Until {
		return Pause{}
	}
	return p
}

// IDForSet returns the id that marks p as the pause of a whole set. It is a stored format, by
// which the copies that v0.18 makes of that pause differ from a job's own.
func (p Pause) IDForSet(set string) uint64 {
	return 1 + uint64(crc32.ChecksumIEEE(fmt.Append(nil, set, " ", p.Since)))%MaxID
}

// IsOfSet reports whether p is the pause of a whole set.
func (p Pause) IsOfSet(set string) bool { return set != "" && p.ID != 0 && p.ID == p.IDForSet(set) }

// Confirmation says which pauses the leader with Token obeys: that of its name, and that of its
// group or set.
type Confirmation struct {
	Token uint64 `json:"token"`
	Own   uint64 `json:"own,omitempty"`   // the id of the name's pause, or 0
	Group uint64 `json:"group,omitempty"` // the id of the shared pause, or 0
	// Stopping says that the leader is about to hand over, because its task still runs.
	Stopping bool `json:"stopping,omitempty"`
	// Skips says that the leader is a schedule that obeys [Control.Skip].
	Skips bool `json:"skips,omitempty"`
}

// StepDown asks the leader with Token to hand over. Before Until, it also applies to later leaders.
type StepDown struct {
	Token    uint64        `json:"token"`
	By       string        `json:"by,omitempty"`  // the operator
	Cooldown time.Duration `json:"for,omitempty"` // before the leader contends again
	Until    int64         `json:"until,omitempty"`
	Obeyed   uint64        `json:"obeyed,omitempty"` // the token of the last leader that has confirmed it

	// Now cancels the run without its drain. It may be set after the confirmation.
	Now bool `json:"now,omitempty"`
}

// AppliesTo reports whether the leader with this token must step down.
func (s StepDown) AppliesTo(token uint64, now int64) bool { return s.Token == token || now < s.Until }

// ParseControl returns the control in the text of a note. An invalid text has no requests.
func ParseControl(text string) (c Control) {
	if json.Unmarshal([]byte(text), &c) != nil {
		return Control{}
	}
	return c
}

func halve(text string) string { return strings.ToValidUTF8(text[:len(text)/2], "") }

func encode(v any) string {
	var b strings.Builder
	e := json.NewEncoder(&b)
	e.SetEscapeHTML(false)
	_ = e.Encode(v) // cannot fail for numbers and strings
	return strings.TrimSuffix(b.String(), "\n")
}

// Change is a [notestore.Edit] of a [Control]. It must depend on nothing but its argument, and have no
// further effect on its own result.
type Change func(c *Control)

// Apply implements [notestore.Edit].
func (change Change) Apply(old string) (string, bool) {
	c := ParseControl(old)
	before := c.text()
	change(&c)
	text := c.text()
	return text, text != before
}

// ExitCode returns the exit code of a command that has failed with err, or 0.
func ExitCode(err error) (code int) {
	defer func() { _ = recover() }() // the methods of the user's errors may panic
	var exit interface{ ExitCode() int }
	if errors.As(err, &exit) && exit.ExitCode() > 0 && exit.ExitCode() <= 255 {
		return exit.ExitCode()
	}
	return 0
}

// PausedError says that a run has not started, because an operator has paused its job.
type PausedError struct {
	Name  string // of the job, or of its group
	Pause Pause  // the one in force
}

// ErrPaused is matched by each [*PausedError].
var ErrPaused = errors.New("simba: the job is paused")

// Error names the job, the operator and the reason.
func (e *PausedError) Error() string {
	text := fmt.Sprintf("simba: %q was paused by %q", e.Name, e.Pause.By)
	if e.Pause.Reason != "" {
		text += " (" + hide.Quote(e.Pause.Reason) + ")"
	}
	return text + "; simba jobs resume ends the pause"
}

// Unwrap returns [ErrPaused].
func (e *PausedError) Unwrap() error { return ErrPaused }
