package job

import (
	"strings"
	"unicode/utf8"

	"github.com/simba-go/simba/internal/redact/hide"
)

// Limits of texts in notes, in bytes.
const (
	// MaxError is the largest size of an [ErrorText]. A note with less room shortens it further.
	MaxError = 700
	maxLabel = 64
)

// ErrorText returns the text of an error for a note: without secrets, and shortened.
func ErrorText(err error) string { return Shorten(hide.ErrorText(err), MaxError) }

// ShortLabel returns the label of a process for a note that also has an error.
func ShortLabel(label string) string { return Shorten(label, maxLabel) }

// Shorten returns valid UTF-8 of at most size bytes. It replaces the middle of a longer text by
// " ... ", because an error begins with what has failed, and ends with the cause or with the last
// output of a command.
func Shorten(text string, size int) string {
	const gap = " ... "
	text = strings.ToValidUTF8(text, string(utf8.RuneError))
	switch {
	case len(text) <= size:
		return text
	case size <= 2*len(gap):
		return strings.ToValidUTF8(text[:max(size, 0)], "")
	}
	head := (size - len(gap)) / 3
	tail := size - len(gap) - head
	return strings.ToValidUTF8(text[:head]+gap+text[len(text)-tail:], "")
}

// EncodeWithin returns *value as JSON of at most size bytes. texts point to fields of *value, the
// least important first, which it shortens as far as needed. The other fields must fit.
func EncodeWithin(size int, value any, texts ...*string) string {
	data := encode(value)
	for _, text := range texts {
		for len(data) > size && *text != "" {
			// Escapes make a text longer in JSON, so a large excess may be more than must go.
			excess := min(len(data)-size, (len(*text)+3)/4)
			*text = Shorten(*text, len(*text)-excess)
			data = encode(value)
		}
	}
	return data
}

// InDelay begins the reason of a job whose leader waits for its initial delay. A time follows.
const InDelay = "its leader is in its initial delay until "

// MayWait is the reason of a job whose due run has not started, and is not overdue yet.
const MayWait = "a run is due, and may be waiting for the late runs of earlier ticks"
