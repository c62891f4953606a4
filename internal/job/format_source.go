package job

import (
	"encoding/json"
	"fmt"

	"github.com/simba-go/simba/backend"
)

// SourceName returns the lease whose note has the [Source] of a job.
func SourceName(name string) string { return derive(name, "source") }

// Source is the line of a crontab that defines a job. It lacks the command, because any argument
// may be a password. As an [notestore.Edit], it replaces the note.
type Source struct {
	File string `json:"file"` // may be shortened
	Line int    `json:"line"` // counts from 1
}

// ParseSource reads the note of [SourceName].
func ParseSource(text string) (s Source, ok bool) {
	err := json.Unmarshal([]byte(text), &s)
	return s, err == nil && s.Line > 0
}

// Apply implements [notestore.Edit].
func (s Source) Apply(old string) (text string, write bool) {
	text = EncodeWithin(backend.MaxNote, &s, &s.File)
	return text, text != old
}

// String returns FILE:LINE.
func (s Source) String() string { return fmt.Sprintf("%s:%d", s.File, s.Line) }
