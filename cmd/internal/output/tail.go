// Package output passes on the output of a command, and keeps its end for the record of a failure.
package output

import (
	"bytes"
	"regexp"
	"strings"
	"sync"
	"unicode"

	"github.com/simba-go/simba/internal/redact/hide"
)

// tailSize is how many bytes a Tail keeps. It is far more than a record takes, because a secret is
// recognized by the text before it.
const tailSize = 16 << 10

// ellipsis marks a text whose beginning is missing.
const ellipsis = "..."

// A Tail is a writer that keeps the end of its input. It is safe for concurrent use.
type Tail struct {
	hide func(string) string

	mu  sync.Mutex
	end []byte
	cut bool // end lacks the beginning of the input
}

// NewTail returns an empty Tail. hide removes the secrets that the caller knows from a text.
func NewTail(hide func(string) string) *Tail { return &Tail{hide: hide} }

// Write implements [io.Writer]. It never fails.
func (t *Tail) Write(p []byte) (int, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.end = append(t.end, p...)
	if extra := len(t.end) - tailSize; extra > 0 {
		t.end, t.cut = t.end[extra:], true
	}
	return len(p), nil
}

// escapeSequence matches the colours, cursor movements and titles of terminals.
var escapeSequence = regexp.MustCompile(`\x1b(?:\[[0-?]*[ -/]*[@-~]|\][^\a\x1b\n]*(?:\a|\x1b\\)|[ -/]*[0-~])`)

// Text returns the end of the input as one line of at most limit bytes, without control characters,
// URLs and anything that looks like a password. " | " separates the lines of the input.
func (t *Tail) Text(limit int) string {
	text := t.hide(t.wholeWords())
	text = strings.Map(printable, escapeSequence.ReplaceAllString(text, ""))
	text = hide.Text(t.hide(text)) // again, because a control character may have split a secret
	var lines []string
	for line := range strings.Lines(text) {
		if words := strings.Fields(line); len(words) > 0 {
			lines = append(lines, strings.Join(words, " "))
		}
	}
	text = strings.Join(lines, " | ")
	switch {
	case len(text) <= limit:
		return text
	case limit <= len(ellipsis):
		return ""
	}
	return ellipsis + strings.ToValidUTF8(text[len(text)-limit+len(ellipsis):], "")
}

// wholeWords returns the kept input without a first word that was cut, which may be the rest of a secret.
func (t *Tail) wholeWords() string {
	t.mu.Lock()
	defer t.mu.Unlock()
	if !t.cut {
		return string(t.end)
	}
	if i := bytes.IndexFunc(t.end, unicode.IsSpace); i >= 0 {
		return string(t.end[i:])
	}
	return ""
}

// printable is the mapping of [strings.Map] that keeps only visible characters, spaces and line ends.
func printable(r rune) rune {
	switch {
	case r == '\n', r == '\r':
		return '\n'
	case unicode.IsSpace(r):
		return ' '
	case unicode.IsControl(r), unicode.Is(unicode.Bidi_Control, r):
		return -1
	}
	return r
}
