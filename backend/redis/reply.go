package redis

import (
	"cmp"
	"fmt"
	"math"
	"strconv"
	"time"

	"github.com/simba-go/simba/backend"
)

// replyReader parses the answers of scripts. It keeps the first error. Methods return zero values for unexpected input.
type replyReader struct{ err error }

func (r *replyReader) list(v any) []any {
	list, ok := v.([]any)
	if !ok {
		r.unexpected(v, "a list")
	}
	return list
}

func (r *replyReader) text(v any) string {
	text, ok := v.(string)
	if !ok {
		r.unexpected(v, "a string")
	}
	return text
}

// number parses an integer, which scripts return as a number or as text.
func (r *replyReader) number(v any) int64 {
	switch v := v.(type) {
	case int64:
		return v
	case string:
		if n, err := strconv.ParseInt(v, 10, 64); err == nil {
			return n
		}
	}
	r.unexpected(v, "an integer")
	return 0
}

// token parses a token, or the version of a note.
func (r *replyReader) token(v any) uint64 { return uint64(r.upTo(v, backend.MaxToken)) }

// duration parses a number of microseconds.
func (r *replyReader) duration(v any) time.Duration {
	return time.Duration(r.upTo(v, math.MaxInt64/1000)) * time.Microsecond
}

// upTo parses an integer from 0 to limit.
func (r *replyReader) upTo(v any, limit int64) int64 {
	n := r.number(v)
	if n >= 0 && n <= limit {
		return n
	}
	r.err = cmp.Or(r.err, fmt.Errorf("invalid answer of the server: got %d, want 0 to %d", n, limit))
	return 0
}

// texts parses a list of strings.
func (r *replyReader) texts(v any) (texts []string) {
	for _, element := range r.list(v) {
		texts = append(texts, r.text(element))
	}
	return texts
}

// fields reads a list of at least n elements, and returns nil if there was an error.
func (r *replyReader) fields(v any, n int) []any {
	list := r.list(v)
	if r.err == nil && len(list) < n {
		r.unexpected(v, fmt.Sprintf("a list of at least %d elements", n))
	}
	if r.err != nil {
		return nil
	}
	return list
}

func (r *replyReader) unexpected(v any, want string) {
	if r.err == nil {
		r.err = fmt.Errorf("invalid answer of the server: got %T, want %s", v, want)
	}
}
