package job

import (
	"encoding/base64"
	"strconv"
	"strings"
	"time"

	"github.com/simba-go/simba/backend"
)

// Completion is the record of a complete key: the note of its [KeyName]. Its text is a stored
// format: "done", the milliseconds since 1970, and the label.
//
// A result follows the milliseconds: ":" and the value in base64, or ":!" and the size of a value
// that was too large.
type Completion struct {
	AtMilli int64   // by the wall clock of the process
	By      string  // the label of its client
	Outcome Outcome // of the function
}

// Outcome is the result that a function has returned for later callers. The zero value is none.
type Outcome struct {
	Value   string // any bytes
	Saved   bool   // Value is the result, even if it is empty
	Dropped int    // the size of a result that was larger than [MaxResult], or 0
}

// MaxResult is the largest size of a result, in bytes. In base64 it leaves room for a label.
const MaxResult = 700

// OutcomeOf returns what a record keeps of a function's result.
func OutcomeOf(value string) Outcome {
	if len(value) > MaxResult {
		return Outcome{Dropped: len(value)}
	}
	return Outcome{Value: value, Saved: true}
}

const (
	completionPrefix = "done "
	maxCompletedBy   = 200
)

// Text returns the text of the note. A long label is cut.
func (c Completion) Text() string {
	text := completionPrefix + strconv.FormatInt(c.AtMilli, 10) + c.Outcome.text() + " "
	room := min(maxCompletedBy, backend.MaxNote-len(text))
	return text + strings.ToValidUTF8(c.By[:min(len(c.By), room)], "")
}

func (o Outcome) text() string {
	switch {
	case o.Saved:
		return ":" + base64.RawStdEncoding.EncodeToString([]byte(o.Value))
	case o.Dropped > 0:
		return ":!" + strconv.Itoa(o.Dropped)
	}
	return ""
}

// ParseCompletion returns the record in the note of a key, and whether the key is complete.
func ParseCompletion(text string) (c Completion, complete bool) {
	rest, complete := strings.CutPrefix(text, completionPrefix)
	if !complete {
		return c, false
	}
	head, by, _ := strings.Cut(rest, " ")
	at, outcome, hasOutcome := strings.Cut(head, ":")
	c.AtMilli, _ = strconv.ParseInt(at, 10, 64)
	c.By = by
	if hasOutcome {
		c.Outcome = parseOutcome(outcome)
	}
	return c, true
}

// parseOutcome returns no result for an invalid text.
func parseOutcome(text string) Outcome {
	if digits, dropped := strings.CutPrefix(text, "!"); dropped {
		size, _ := strconv.Atoi(digits)
		return Outcome{Dropped: max(size, 0)}
	}
	value, err := base64.RawStdEncoding.DecodeString(text)
	if err != nil {
		return Outcome{}
	}
	return OutcomeOf(string(value))
}

// MinKeep is the shortest time for which a key can be kept.
const MinKeep = time.Millisecond

// minCheckpointLifetime lets a key that is kept only briefly continue after a long failure.
const minCheckpointLifetime = 30 * 24 * time.Hour

// CheckpointLifetime returns how long the checkpoint of a key stays after a save, if its record
// would stay for keep. Zero means no limit, for both.
func CheckpointLifetime(keep time.Duration) time.Duration {
	if keep == 0 {
		return 0
	}
	return max(keep, minCheckpointLifetime)
}

// CheckpointVersions exceeds the number of checkpoints that one term can save. A run's checkpoint
// is in the same note as its record, which must replace even a save whose outcome is unknown.
const CheckpointVersions = 1 << 32
