package job

import "encoding/json"

// StartsName returns the lease whose note has the [Starts] of a task.
func StartsName(name string) string { return derive(name, "starts") }

// Starts counts the starts of a task that have died with their process. Only a task with
// simba.CrashBackoff has it. It is a stored format. Times are milliseconds since 1970.
type Starts struct {
	Token  uint64 `json:"token"`            // of the term that has written it
	Began  int64  `json:"began,omitempty"`  // when that term has started the task; 0 once it has survived
	Deaths int    `json:"deaths,omitempty"` // in a row, before that term
	First  uint64 `json:"first,omitempty"`  // the token of the first of those
	Until  int64  `json:"until,omitempty"`  // the end of the pause after the last one, or 0
}

// ParseStarts returns the starts in the text of a note, and whether that is valid.
func ParseStarts(text string) (s Starts, ok bool) {
	if json.Unmarshal([]byte(text), &s) != nil || s.Deaths < 0 {
		return Starts{}, false
	}
	return s, true
}

// ChangeStarts is an [notestore.Edit] of [Starts], with the rules of [Change]. It replaces a damaged note, but
// keeps the checkpoint or tick of a program that uses the reserved name.
type ChangeStarts func(s *Starts)

// Apply implements [notestore.Edit].
func (change ChangeStarts) Apply(old string) (string, bool) {
	s, ok := ParseStarts(old)
	if !ok && old != "" && !HasUnknownFormat(old) {
		return old, false
	}
	change(&s)
	text := encode(s)
	return text, text != old
}
