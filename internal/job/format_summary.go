package job

import (
	"cmp"
	"encoding/json"
	"strings"

	"github.com/simba-go/simba/backend"
)

// SummaryName returns the lease whose note has the [Summary] of a name.
func SummaryName(name string) string { return derive(name, "summary") }

// IsSummaryName reports whether lease is the [SummaryName] of some name.
func IsSummaryName(lease string) bool { return strings.Contains(lease, SummaryName("")) }

// Summary has the last results of a name of Once, or of a task, for operators. It is
// a stored format. Times are milliseconds since 1970.
// Sent to the actor from [summary.NewSummarizer], it adds a result.
type Summary struct {
	Name    string `json:"name"`              // the argument of Once, the task, the partition or the group
	Success int64  `json:"success,omitempty"` // when a key last succeeded, or 0
	Failure int64  `json:"failure,omitempty"` // when a run last failed, or 0
	Error   string `json:"error,omitempty"`   // its error, shortened to fit

	FailedBy  string `json:"failed_by,omitempty"`  // the label of the process of that failure
	FailedKey string `json:"failed_key,omitempty"` // the key of that failure, shortened to fit
	// FailedLast decides between a success and a failure in the same millisecond.
	FailedLast bool `json:"failed_last,omitempty"`

	// Token is that of the last term with a result, for a task. It is 0 for Once.
	Token uint64 `json:"token,omitempty"`
	// Expires is when the last kept key of the name expires. It is 0 if some key has no end.
	Expires int64 `json:"expires,omitempty"`

	Members Members `json:"members,omitempty"` // of a group without a schedule

	// Previous is when a task failed before Failure, or 0.
	Previous int64 `json:"previous,omitempty"`
	// Lasted is for how many milliseconds the task had run at Failure, or 0.
	Lasted int64 `json:"lasted,omitempty"`
	// Restarted is since when a failed task runs again under Token, while it is on probation.
	Restarted int64 `json:"restarted,omitempty"`
	// Next is when the task starts, if Failure is the beginning of its pause after deaths.
	Next int64 `json:"next,omitempty"`
	// Runs says that the task was running at its last result. It is not stored.
	Runs bool `json:"-"`
}

// maxFailedKey is the size of [Summary.FailedKey], in bytes.
const maxFailedKey = 100

// ParseSummary returns the summary in the text of a note, and whether there is one.
func ParseSummary(text string) (s Summary, ok bool) {
	if json.Unmarshal([]byte(text), &s) != nil {
		return Summary{}, false
	}
	return s, true
}

// IsFailing reports whether the last result is a failure.
func (s Summary) IsFailing() bool {
	return s.Failure > s.Success || s.Failure == s.Success && s.FailedLast
}

// IsFailingTask reports whether the last result is the failure of a task, and not that of a key.
func (s Summary) IsFailingTask() bool { return s.IsFailing() && s.Token != 0 && s.FailedKey == "" }

// IsObsolete reports whether the name has neither a kept key nor an unresolved failure at now.
func (s Summary) IsObsolete(now int64) bool {
	return s.Expires != 0 && now >= s.Expires && !s.IsFailing() && s.Members != MembersWork
}

// With returns s with the results of next, unless they are older. The same results may be added
// twice, after a write whose answer was lost.
func (s Summary) With(next Summary) Summary {
	failing := s.IsFailing()
	if next.continuesPause(s) {
		next.Failure, next.FailedLast = s.Failure, s.FailedLast
	}
	if max(next.Success, next.Failure) >= max(s.Success, s.Failure) {
		failing = next.IsFailing()
	}
	switch {
	case next.Success == 0: // a failure completes no key
	case s.Success == 0:
		s.Expires = next.Expires
	case s.Expires == 0 || next.Expires == 0:
		s.Expires = 0
	default:
		s.Expires = max(s.Expires, next.Expires)
	}
	s.Name, s.Success, s.Token = next.Name, max(s.Success, next.Success), max(s.Token, next.Token)
	s.Previous = max(s.Previous, next.Previous)
	if next.Token != 0 && next.Failure > s.Failure {
		s.Previous = max(s.Previous, s.Failure)
	}
	if next.Failure >= s.Failure {
		s.Failure, s.Error, s.Next, s.Lasted = next.Failure, next.Error, next.Next, next.Lasted
		s.FailedBy, s.FailedKey = ShortLabel(next.FailedBy), Shorten(next.FailedKey, maxFailedKey)
	}
	s.Restarted = max(s.Restarted, next.Restarted)
	if s.Restarted < max(s.Success, s.Failure) {
		s.Restarted = 0
	}
	s.Runs = next.Runs
	s.Members = cmp.Or(next.Members, s.Members)
	s.FailedLast = failing && s.Failure == s.Success
	return s
}

// continuesPause reports whether s comes from a new owner of a task that still waits for the same
// deaths as in old. The error has their number.
func (s Summary) continuesPause(old Summary) bool {
	return s.Next != 0 && s.Error == old.Error && old.IsFailing() && old.Restarted == 0
}

// ShowsRecovery reports whether s is the first to say that a task runs after its last failure.
// old is the text that s has replaced.
func (s Summary) ShowsRecovery(old string) bool {
	if !s.Runs {
		return false
	}
	stored, _ := ParseSummary(old)
	return s.Failure != 0 || stored.IsFailingTask() && stored.Restarted == 0
}

// Apply implements [notestore.Edit].
func (s Summary) Apply(old string) (string, bool) {
	stored, _ := ParseSummary(old)
	isOnlyRestart := s.Restarted != 0 && s.Success == 0 && s.Failure == 0
	if isOnlyRestart && !stored.IsFailing() {
		return old, false
	}
	s = stored.With(s)
	text := EncodeWithin(backend.MaxNote, &s, &s.Error, &s.FailedKey, &s.FailedBy)
	return text, text != old
}
