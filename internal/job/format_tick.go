package job

import (
	"strconv"
	"strings"
)

const tickPrefix = "tick "

// TickText returns the note of a durable schedule's name, a stored format. tick is the last one that
// needs no run any more, in nanoseconds since 1970.
func TickText(tick int64) string { return tickPrefix + strconv.FormatInt(tick, 10) }

// ParseTick returns the tick in the text of a note, and whether there is one.
func ParseTick(text string) (tick int64, ok bool) {
	digits, ok := strings.CutPrefix(text, tickPrefix)
	tick, err := strconv.ParseInt(digits, 10, 64)
	return tick, ok && err == nil
}

// TickKey is the key under which the context of a run has its simba.Tick. Package simbatest sets it
// too.
type TickKey struct{}
